# SPDX-License-Identifier: GPL-3.0-or-later
"""Seeded sequences of snapshot, restore, rekey, seal migration, restart, grow and shrink.

They run on holdfast and on the server of BAO_BIN. Two steps of each are killed at a random task, and repeated.

The gate `sequences` runs eight seeds for each product, and `make nightly` new ones. A failure prints the steps.
HOLDFAST_SEQUENCES="7 4711" selects other seeds.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import typing as t

import pytest
from framework.oracle import Mismatch
from framework.products import IS_OPENBAO, IS_VAULT, LIVE
from framework.sequence_runner import Product, Sequence
from framework.sequence_steps import READING_HOSTS, Step, covering_seeds, draw, lifecycle
from framework.single_server import HOLDFAST, transit_seal

from tools.live_server import release

CANDIDATES, SEED_COUNT = range(30), 8
SEALS = {"holdfast": ["static"], "live": ["transit"] if IS_VAULT else ["static", "transit"]}
# It restores a snapshot from before a change of keys. For other products, test_stored_keys.py does.
REQUIRED = ("holdfast", 12)
LIVE_SETTINGS = list(READING_HOSTS) if IS_OPENBAO else ["default"]
LIFECYCLES = [pytest.param("holdfast", "default")]
if LIVE:
    LIFECYCLES += [pytest.param("live", setting, marks=pytest.mark.live) for setting in LIVE_SETTINGS]


@pytest.fixture(scope="module")
def product(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Product]:
    if request.param == "holdfast":
        yield Product(HOLDFAST, request.getfixturevalue("archive"), {"static": {}}, is_holdfast=True)
        return
    home = tmp_path_factory.mktemp("product")
    with contextlib.ExitStack() as stack:
        archive = release(LIVE, home)
        stack.callback(archive.unlink)
        static = {} if IS_VAULT else {"static": {}}
        yield Product(
            LIVE, str(archive), {**static, "transit": stack.enter_context(transit_seal(LIVE, home))}, is_holdfast=False
        )


def seeds(product: str) -> list[int]:
    if selected := os.environ.get("HOLDFAST_SEQUENCES"):
        return [int(seed) for seed in selected.split()]
    sequences = {seed: draw(seed, SEALS[product], product == "holdfast") for seed in CANDIDATES}
    return covering_seeds(sequences, SEED_COUNT, required=[seed for seed in CANDIDATES if (product, seed) == REQUIRED])


def case(product: str, seed: int) -> t.Any:
    marks = [pytest.mark.live if product == "live" else pytest.mark.slow, pytest.mark.gate]
    return pytest.param(product, seed, id=f"{product}-{seed:02}", marks=marks)


@pytest.mark.parametrize(
    ("product", "seed"),
    [case(name, seed) for name in ("holdfast", "live") if LIVE or name != "live" for seed in seeds(name)],
    indirect=["product"],
    scope="module",
)
def test_the_operator_can_always_recover(product: Product, seed: int, tmp_path: pathlib.Path) -> None:
    setting = "default" if product.is_holdfast else LIVE_SETTINGS[seed % len(LIVE_SETTINGS)]
    Sequence(product, tmp_path, READING_HOSTS[setting]).run(draw(seed, product.seals, product.is_holdfast))


@pytest.mark.gate
@pytest.mark.parametrize(("product", "setting"), LIFECYCLES, indirect=["product"], scope="module")
def test_every_server_serves_from_the_build_to_the_rebuild(
    product: Product, setting: str, tmp_path: pathlib.Path
) -> None:
    Sequence(product, tmp_path, READING_HOSTS[setting]).run(lifecycle(catches_up=setting != "reads"))


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not IS_OPENBAO, reason="Vault's standbys forward every request")
@pytest.mark.parametrize("product", ["live"], indirect=True, scope="module")
def test_the_oracle_finds_a_standby_that_admits_a_former_member(product: Product, tmp_path: pathlib.Path) -> None:
    """Repeat the step, because the standby is correct if the snapshot arrives before it has loaded its old data."""
    steps = [Step("build", (3, "shamir")), *[Step("catch_up", (True,))] * 3]
    with pytest.raises(Mismatch, match=r"groups: a read by user \d+ gives 200 instead of 403"):
        Sequence(product, tmp_path, READING_HOSTS["reads"]).run(steps)


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not IS_OPENBAO, reason="Vault's standbys forward every request")
@pytest.mark.parametrize("product", ["live"], indirect=True, scope="module")
def test_a_returning_standby_serves_the_current_data(product: Product, tmp_path: pathlib.Path) -> None:
    """Run the part of the fixed sequence that `make test-openbao` has time for."""
    steps = [Step("build", (3, "shamir")), Step("catch_up", (True,))]
    Sequence(product, tmp_path, READING_HOSTS["default"]).run(steps)
