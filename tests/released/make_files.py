# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that records the files which the playbooks of a released version leave on hosts and on the controller.

    BAO_BIN=OPENBAO CHECKOUT/.venv/bin/python make_files.py CHECKOUT VERSION SET …

CHECKOUT is a clone of that version after `make venv`. The sets in scenarios/ need what `make hosts` needs.
The set `plugins` also needs BAO_PLUGINS.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import plugin_mirror
from faults import Fault
from files import FOLDER, RELEASE_FILE, SECRET_PATH, Controller, declared_users, edit_texts
from servers import environment, locked
from sets import pack
from versions import COMMITS

HERE = Path(__file__).resolve().parent
COLLECTION = "ansible_collections/holdfast/raft"
CENTURY = "876000h"


def on_hosts(checkout: Path, folder: Path, name: str) -> None:
    """Run a scenario with the checkout's playbooks. It copies its files to `folder`."""
    command = ["make", "-C", checkout, "hosts", f"SCENARIO={HERE / 'scenarios' / name}.yml"]
    subprocess.run(command, env=environment(RECORDING=str(folder), BAO_BIN=os.environ["BAO_BIN"]), check=True)


def write_inventory(folder: Path, ports: dict[str, int], **variables: Any) -> None:
    """Describe a local cluster with one server for each group in `ports`. Its certificates last for a century."""
    variables |= {"holdfast_pki_valid_days": 36500, "holdfast_pki_ca_valid_days": 36500}
    groups = {
        group: {
            "hosts": {f"{group}1": {"holdfast_node_api_addr": f"https://127.0.0.1:{port}"}},
            "vars": {"holdfast_cluster_name": group, "holdfast_local_dir": str(folder / group), **variables},
        }
        for group, port in ports.items()
    }
    (folder / "inventory.yml").write_text(json.dumps(groups, indent=1))


def copy_collection(checkout: Path, commit: str, place: Path) -> Path:
    """Put the collection of a commit below `place`, and return its folder."""
    (place / COLLECTION).mkdir(parents=True)
    archive = subprocess.check_output(["git", "-C", checkout, "archive", commit])
    subprocess.run(["tar", "-x", "-C", place / COLLECTION], input=archive, check=True)
    return place / COLLECTION


def kill_when(process: subprocess.Popen[str], is_due: Callable[[], object]) -> None:
    """Kill a playbook and all its processes as soon as `is_due` returns a true value."""
    while not is_due():
        if process.poll() is not None:
            raise Fault(f"the playbook has ended before the kill: {process.communicate()[0][-1000:]}")
        time.sleep(0.001)
    family = [process.pid]
    for pid in family:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGSTOP)
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                family += map(int, children.read_text().split())
    for pid in family:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    process.wait()


def remove_programs(folder: Path) -> None:
    """Remove the installations of holdfast, which a later version installs again."""
    for path in folder.glob("*/opt"):
        shutil.rmtree(path)


def unfinished_restore(checkout: Path, folder: Path) -> None:
    """Kill a restore once it has saved the state before it."""
    write_inventory(folder, {"holdfast": 26040})
    snapshots = folder / "holdfast/snapshots"
    variables = {"holdfast_snapshot_dir": str(snapshots), "holdfast_snapshot_file": str(snapshots / "kept.snap")}
    with Controller(checkout, folder).stopping_servers() as controller:
        controller.play("build")
        server = controller.client()
        server.require("POST", "sys/mounts/app", {"type": "kv"})
        server.require("POST", SECRET_PATH, {"value": "in the snapshot"})
        controller.play("snapshot", **variables)
        server.require("POST", SECRET_PATH, {"value": "after the snapshot"})
        restore = controller.start("holdfast.raft.restore", **variables)
        kill_when(restore, lambda: any(snapshots.glob("before-restore*.snap")))
    remove_programs(folder)


def unfinished_migration(checkout: Path, folder: Path) -> None:
    """Kill a migration once the old cluster has stopped."""
    write_inventory(folder, {"old": 26050, "holdfast": 26060}, holdfast_node_settings={"max_lease_ttl": CENTURY})
    record = folder / "holdfast/migration/record.json"
    with (
        tempfile.TemporaryDirectory() as place,
        Controller(checkout, folder, Path(place)).stopping_servers() as controller,
    ):
        # The proof needs the canary token, which would expire after a week.
        canaries = copy_collection(checkout, "HEAD", Path(place)) / "plugins/module_utils/_features/migrate/canaries.py"
        canaries.write_text(canaries.read_text().replace('TOKEN_TTL = "168h"', f'TOKEN_TTL = "{CENTURY}"'))
        controller.play("build", holdfast_group="old")
        controller.play("build")
        server = controller.client("old")
        server.require("POST", "sys/mounts/app", {"type": "kv"})
        server.require("POST", SECRET_PATH, {"value": "in the old cluster"})
        migration = controller.start("holdfast.raft.migrate", holdfast_migrate_from="old", holdfast_confirm="old")
        kill_when(migration, lambda: record.exists() and json.loads(record.read_text())["stage"] == "stopped")
    remove_programs(folder)


def pack_openbao(path: Path) -> None:
    with zipfile.ZipFile(path, "w") as release:
        release.write(os.environ["BAO_BIN"], "bao")


def installed(checkout: Path, folder: Path, first_version: str = "") -> None:
    """Build an OpenBao, and leave out its program. With `first_version`, that version's playbook runs first."""
    write_inventory(folder, {"holdfast": 26070}, holdfast_release=str(folder / RELEASE_FILE))
    pack_openbao(folder / RELEASE_FILE)
    with tempfile.TemporaryDirectory() as place, Controller(checkout, folder).stopping_servers() as controller:
        if first_version:
            copy_collection(checkout, COMMITS[first_version], Path(place))
            Controller(checkout, folder, Path(place)).play("build")
        controller.play("build")
    (folder / RELEASE_FILE).unlink()
    (folder / "holdfast/opt/current/bin/bao").unlink()


def plugins(checkout: Path, folder: Path) -> None:
    """Build an OpenBao with a mount of each plugin, and change both after a snapshot. Leave out all programs."""
    write_inventory(folder, {"holdfast": 26096}, **plugin_mirror.variables(folder))
    pack_openbao(folder / plugin_mirror.RELEASE_FILE)
    with (
        tempfile.TemporaryDirectory() as cache,
        plugin_mirror.publishing(folder, plugin_mirror.real_plugin()),
        Controller(checkout, folder, cache=Path(cache)).stopping_servers() as controller,
    ):
        controller.play("build")
        server = controller.client()
        for mount in plugin_mirror.MOUNTS:
            server.require("POST", f"sys/auth/{mount}", {"type": mount})
            server.require("POST", f"auth/{mount}/groups/staff", {"policies": "in-the-snapshot"})
        controller.play("snapshot", holdfast_snapshot_file=str(folder / plugin_mirror.SNAPSHOT_FILE))
        for mount in plugin_mirror.MOUNTS:
            controller.client().require("POST", f"auth/{mount}/groups/staff", {"policies": "after-the-snapshot"})
    (folder / plugin_mirror.RELEASE_FILE).unlink()
    (folder / "holdfast/opt/current/bin/bao").unlink()
    for path in (folder / "holdfast/opt/plugins").iterdir():
        path.write_bytes(b"")  # The name and the mode stay.


def write_only(checkout: Path, folder: Path, port: int) -> None:
    """Apply the passwords of two users. One of them then changes hers, so a second sending would show."""
    entries = declared_users(ann="first of ann", bob="first of bob")
    write_inventory(folder, {"holdfast": port}, holdfast_config=entries)
    with Controller(checkout, folder).stopping_servers() as controller:
        controller.play("build")
        controller.client().require("POST", "auth/userpass/users/ann/password", {"password": "chosen by ann"})
    remove_programs(folder)


def save(folder: Path, archive: Path) -> None:
    """Pack a set without logs, and without the name of its folder."""
    for path in [*folder.glob("ansible"), *folder.glob("*/log")]:
        shutil.rmtree(path)
    edit_texts(folder, lambda text: text.replace(str(folder), FOLDER))
    archive.parent.mkdir(parents=True, exist_ok=True)
    pack(folder, archive)


def main() -> None:
    checkout, version = (Path(word).resolve() for word in sys.argv[1:3])
    makers: dict[str, Callable[[Path], None]] = {
        "adopted": lambda folder: on_hosts(checkout, folder, "adopted"),
        "snapshot-job": lambda folder: on_hosts(checkout, folder, "snapshot-job"),
        "unfinished-restore": lambda folder: unfinished_restore(checkout, folder),
        "unfinished-migration": lambda folder: unfinished_migration(checkout, folder),
        "installed": lambda folder: installed(checkout, folder),
        "installed-without-record": lambda folder: installed(checkout, folder, "0.5.0"),
        "write-only": lambda folder: write_only(checkout, folder, 26090),
        "secret-hashes": lambda folder: write_only(checkout, folder, 26094),
        "plugins": lambda folder: plugins(checkout, folder),
    }
    for name in sys.argv[3:]:
        with locked(name), tempfile.TemporaryDirectory(prefix="holdfast-files-") as folder:
            makers[name](Path(folder))
            save(Path(folder), version / "files" / f"{name}.tar.xz")


if __name__ == "__main__":
    try:
        main()
    except Fault as fault:
        sys.exit(str(fault))
