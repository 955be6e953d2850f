# SPDX-License-Identifier: GPL-3.0-or-later
"""The make targets that run a playbook on the local cluster: `python -m tools.local_make TARGET [INVENTORY]`.

Without an inventory, a target uses the one for the servers that are installed in the state directory.
"""

from __future__ import annotations

import json
import os
import pathlib
import shlex
import sys
import time
import typing as t

import requests

from plugins.module_utils._base.errors import RaftError
from plugins.module_utils._cluster.backup import choice
from plugins.module_utils._cluster.backup.names import ID_LENGTH, SnapshotName, with_checksums
from plugins.plugin_utils._plan import members

THREE_SERVERS = "inventories/local.yml"
FIVE_SERVERS = "inventories/local-grow.yml"
RETIRED_SERVERS = "inventories/local-shrink.yml"
FIRST_SERVERS = ("n1", "n2", "n3")
ADDED_SERVERS = ("n4", "n5")


class Refused(Exception):
    """The reason why a target does nothing, with the next step."""


def state_directory() -> pathlib.Path:
    return pathlib.Path(os.environ.get("HOLDFAST_STATE_DIR") or ".state/local")


def snapshot_directory() -> pathlib.Path:
    """Return the holdfast_snapshot_dir of the local inventories."""
    if os.environ.get("HOLDFAST_STATE_DIR"):
        return pathlib.Path(f"{state_directory().resolve()}-snapshots")
    return pathlib.Path("snapshots")


def added_servers() -> list[str]:
    """Return the servers of `make grow` that have a configuration or data, even if they are not members."""
    state = state_directory()
    return [name for name in ADDED_SERVERS if (state / "etc" / name).is_dir() or (state / "lib" / name).is_dir()]


def check_built() -> None:
    """Raise Refused if there is no local cluster."""
    state = state_directory()
    if not (state / "etc").is_dir() and not (state / "lib").is_dir():
        raise Refused(f"There is no local cluster in {state}. Build it with: make cluster")


def check_grown() -> None:
    """Raise Refused if `make shrink` has nothing to do. It updates the record of the members last."""
    if added_servers():
        return
    try:
        record = members.read(str(state_directory() / "cluster.json"))
    except (OSError, ValueError):
        return  # The playbook asks the servers.
    if record is None or len(record.servers) <= len(FIRST_SERVERS):
        raise Refused("The local cluster has three servers. make shrink removes only the two that make grow adds.")


def base_port() -> int:
    """Return the API port of n1. Like the inventories, read anything but a number as 0."""
    port = os.environ.get("HOLDFAST_BASE_PORT") or "8200"
    return int(port) if port.isdecimal() else 0


def seal_status(name: str) -> dict[str, t.Any]:
    """Return a server's seal status, or nothing if it does not respond with the local cluster's certificate."""
    port = base_port() + 10 * (int(name.removeprefix("n")) - 1)
    with requests.Session() as session:
        session.trust_env = False
        session.verify = str(state_directory() / "pki" / "ca.pem")
        try:
            return dict(session.get(f"https://127.0.0.1:{port}/v1/sys/seal-status", timeout=5).json())
        except OSError:  # This includes all errors of requests.
            return {}


def running_cluster_id() -> str:
    """Return the ID that the first unsealed server reports, or raise Refused."""
    for name in [*FIRST_SERVERS, *added_servers()]:
        if cluster_id := seal_status(name).get("cluster_id"):
            return str(cluster_id)
    raise Refused(f"No unsealed server responds on the ports from {base_port()} up. Start them with: make cluster")


def report_unfinished_shrink() -> None:
    """Name `make shrink` if it was interrupted. The other playbooks only say how the servers can join again."""
    if removed := [name for name in added_servers() if seal_status(name).get("removed_from_cluster")]:
        print(f"{', '.join(removed)}: removed from the cluster, but still running. To finish, run: make shrink")


def newest_snapshot() -> str:
    """Return the newest file that `make snapshot` has saved of this cluster, or raise Refused.

    The files that a restore or an upgrade saves do not count, so repeating `make restore` does not undo it.
    """
    directory = snapshot_directory()
    names = [SnapshotName.parse(path.name) for path in directory.glob("*.snap")]
    saved = [name for name in names if name and not name.occasion and not name.is_from_future(time.time())]
    if not saved:
        raise Refused(f"make snapshot has saved nothing in {directory} yet. Run it first, or name a file with FILE=")
    cluster_id = running_cluster_id()[:ID_LENGTH]
    own = [name for name in saved if name.cluster_id == cluster_id]
    if not own:
        raise Refused(
            f"The snapshots in {directory} are of an earlier cluster, which had other keys. Nothing was restored. "
            'Run make snapshot first, or see "A snapshot of an earlier cluster" in docs/start/local-cluster.md'
        )
    return str(directory / newest_of_history(own, cluster_id))


def newest_of_history(snapshots: list[SnapshotName], cluster_id: str) -> str:
    """Return the name of the file that `latest` means among the running cluster's snapshots, or raise Refused."""
    memory = members.read_if_intact(str(state_directory() / "cluster.json"))
    lineage = memory.lineage if memory and memory.cluster_id.startswith(cluster_id) else None
    files = [name.file for name in snapshots]
    files += [path.name for path in snapshot_directory().glob("*.from-*")]
    sizes = with_checksums(dict.fromkeys(files, 1))
    try:
        chosen = choice.choose(sizes, max(snapshots).cluster, cluster_id, time.time(), cluster_id, lineage=lineage)
    except RaftError as exc:
        raise Refused(f"In {snapshot_directory()}, {exc}. Nothing was restored. Name a file with FILE=") from None
    for note in choice.passed_over(sizes, chosen, time.time(), cluster_id, lineage).values():
        print(f"WARNING: {note}. To restore the other, name it with FILE=")
    return chosen.file


def restore_options(is_local: bool) -> list[str]:
    """Return the options that name the snapshot in FILE, or else the local cluster's newest."""
    file = os.path.expanduser(os.environ.get("FILE", ""))
    if not file and not is_local:
        raise Refused("With your own INVENTORY, name the snapshot with FILE=. Nothing was restored.")
    file = file or newest_snapshot()
    if not os.path.isfile(file):
        raise Refused(f"There is no file {os.path.abspath(file)}. Nothing was restored. Correct FILE, and try again.")
    print(f"Restoring {file}")
    # The tag keeps Ansible from reading the name as a template.
    return ["-e", f"{{holdfast_snapshot_file: !unsafe {json.dumps(os.path.abspath(file), ensure_ascii=False)}}}"]


def restore_command(inventory: list[str]) -> str:
    """Return the `make restore` that reaches the same cluster from any shell."""
    settings = {name: os.environ.get(name) for name in ("HOLDFAST_STATE_DIR", "HOLDFAST_BASE_PORT")}
    settings["INVENTORY"] = shlex.join(inventory)
    return shlex.join(["make", "restore", *(f"{name}={value}" for name, value in settings.items() if value)])


def playbook_command(target: str, inventory: list[str]) -> list[str]:
    """Return the command for a target, or raise Refused. `inventory` has the words of INVENTORY, if that is set."""
    is_local = inventory in ([], [THREE_SERVERS], [FIVE_SERVERS])
    if target == "grow" and not is_local:
        print("make grow ignores INVENTORY, and grows the local cluster.")
        is_local = True
    if target == "snapshot" and os.environ.get("FILE"):
        print("make snapshot ignores FILE, and names the snapshot itself.")
    if is_local and target not in ("cluster", "status"):
        check_built()
    if is_local and target != "shrink":
        report_unfinished_shrink()

    options = []
    if target == "grow":
        inventory = [FIVE_SERVERS]
        if len(added_servers()) == len(ADDED_SERVERS):
            print("The local cluster has n4 and n5 already, and grows no further. Checking that both have joined.")
    elif target == "shrink" and is_local:
        check_grown()
        inventory = [THREE_SERVERS, "-i", RETIRED_SERVERS]
    elif target == "restore":
        options = restore_options(is_local)
    if not inventory:
        inventory = [FIVE_SERVERS if added_servers() else THREE_SERVERS]
    playbook = "build" if target == "cluster" else target
    return ["ansible-playbook", "-i", *inventory, f"playbooks/{playbook}.yml", *options]


def main() -> None:
    target, *inventory = sys.argv[1:]
    try:
        command = playbook_command(target, inventory)
    except Refused as exc:
        sys.exit(str(exc))
    if target == "restore":
        os.environ["HOLDFAST_MAKE_RESTORE"] = restore_command(inventory)
    sys.stdout.flush()
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
