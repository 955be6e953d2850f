# SPDX-License-Identifier: GPL-3.0-or-later
"""Seeded sequences of snapshot, restore, rekey, seal migration, restart, grow and shrink, on holdfast and on the server of BAO_BIN.

CI runs one seed for each product, and `make gates` all of them. A failure prints the steps; `-k holdfast-07` repeats them.
"""

from __future__ import annotations

import contextlib
import pathlib
import typing as t

import pytest
from framework.products import LIVE
from framework.sequence_runner import Product, Sequence
from framework.single_server import HOLDFAST, transit_seal

from tools.live_server import release

SEEDS, STEPS = 30, 4
IN_CI = ("holdfast", 12)  # It restores a snapshot from before a change of keys. For other products, test_stored_keys.py does.


@pytest.fixture(scope="module")
def product(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Product]:
    if request.param == "holdfast":
        yield Product(HOLDFAST, request.getfixturevalue("archive"), {"static": {}}, is_holdfast=True)
        return
    home = tmp_path_factory.mktemp("product")
    with contextlib.ExitStack() as stack:
        archive = release(LIVE, home)
        stack.callback(archive.unlink)
        static = {} if archive.name.startswith("vault") else {"static": {}}
        yield Product(LIVE, str(archive), {**static, "transit": stack.enter_context(transit_seal(LIVE, home))}, is_holdfast=False)


def case(product: str, seed: int) -> t.Any:
    marks = [pytest.mark.live if product == "live" else pytest.mark.slow, *([] if (product, seed) == IN_CI else [pytest.mark.gate])]
    return pytest.param(product, seed, id=f"{product}-{seed:02}", marks=marks)


@pytest.mark.parametrize(
    ("product", "seed"),
    [case(name, seed) for name in ("holdfast", "live") if LIVE or name != "live" for seed in range(SEEDS)],
    indirect=["product"],
    scope="module",
)
def test_the_operator_can_always_recover(product: Product, seed: int, tmp_path: pathlib.Path) -> None:
    Sequence(product, seed, tmp_path).run(STEPS)
