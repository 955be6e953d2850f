# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the set `plugins` with OpenBao as BAO_BIN, and its plugins in BAO_PLUGINS."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

import plugin_mirror
from check_files import check, replace_plugins, replace_program
from files import Controller

HERE = Path(__file__).resolve().parent

pytestmark = [
    pytest.mark.gate,
    pytest.mark.skipif(
        not (os.environ.get("BAO_BIN") and plugin_mirror.real_plugin().is_file()),
        reason="it needs OpenBao as BAO_BIN, and its plugins in the directory BAO_PLUGINS",
    ),
]


def lose_host(controller: Controller) -> None:
    """Stop the server, and leave only the controller's files."""
    controller.stop_servers()
    for name in ("etc", "lib", "opt", "run"):
        shutil.rmtree(controller.folder / "holdfast" / name)


def mounts_work(checkout: Path, folder: Path) -> Iterator[str]:
    """Check that the plugins serve their data after a start, a restore, and a rebuild on an empty host."""
    replace_program(folder, Path(os.environ["BAO_BIN"]).read_bytes(), plugin_mirror.RELEASE_FILE)
    replace_plugins(folder, plugin_mirror.real_plugin())
    snapshot = {"holdfast_snapshot_file": str(folder / plugin_mirror.SNAPSHOT_FILE), "holdfast_confirm": "holdfast"}

    def compare(title: str, policy: str) -> Iterator[str]:
        for mount in plugin_mirror.MOUNTS:
            response = controller.client().ask("GET", f"auth/{mount}/groups/staff")
            if response.data != {"policies": [policy]}:
                yield f"{title}, auth/{mount} responds with {response.status} and {response.data}"

    with (
        plugin_mirror.publishing(folder, plugin_mirror.real_plugin()),
        Controller(checkout, folder, cache=folder / "cache").stopping_servers() as controller,
    ):
        controller.play("build")
        yield from compare("after build", "after-the-snapshot")
        controller.play("restore", **snapshot)
        yield from compare("after restore", "in-the-snapshot")
        lose_host(controller)
        controller.play("rebuild", holdfast_take_over=True, **snapshot)
        yield from compare("after rebuild", "in-the-snapshot")


@pytest.mark.parametrize("archive", sorted(HERE.glob("*/files/plugins.tar.xz")), ids=lambda path: path.parts[-3])
def test_the_mounts_of_plugins_work_after_a_start_a_restore_and_a_rebuild(archive: Path) -> None:
    assert check(HERE.parents[1], archive, examine=mounts_work) == []
