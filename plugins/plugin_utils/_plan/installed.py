# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks that keep keys and snapshots out of an installed collection, where an update deletes them.

Paths get there through playbook_dir, which in our playbooks is always a directory of the collection. See decision 49.
"""

from __future__ import annotations

import glob
import json
import os
import pathlib
import shlex
import typing as t

from ...module_utils._base import ephemeral, installed
from ...module_utils._base.errors import RaftError
from .inventory.paths import DEFAULT_HOMES, PLAYBOOK_DIRS, playbook_dir_variants
from .run_inputs import RunInputs

PAGE = "docs/start/own-repository.md"
SHIPPED_SUFFIXES = (".yml", ".hcl", ".sh", ".py", ".md")
PATH_VARIABLES = (
    "holdfast_local_dir",
    "holdfast_home",
    "holdfast_secrets_dir",
    "holdfast_shares_file",
    "holdfast_token_file",
    "holdfast_pki_dir",
    "holdfast_old_keys_dir",
    "holdfast_snapshot_dir",
    "holdfast_snapshot_file",
    "holdfast_restore_shares_file",
    "holdfast_export_file",
)


class Destination(t.NamedTuple):
    """A directory outside the collection, and the way to write it in the inventory."""

    path: pathlib.Path
    template: str


def write_error(inputs: RunInputs, written: t.Iterable[str]) -> str:
    """Return an error message if one of the `written` paths is inside an installed collection, or an empty string."""
    misplaced = list(filter(_is_misplaced, written))
    if not misplaced:
        return ""
    return (
        f"This run would write {' and '.join(misplaced)} inside an installed collection, and its next update deletes "
        f"all files there. Nothing was changed. {_advice(inputs)}"
    )


def check(inputs: RunInputs, written: t.Iterable[str]) -> None:
    """Raise RaftError if one of the `written` paths is inside an installed collection."""
    if error := write_error(inputs, written):
        raise RaftError(error)


def check_generated(inputs: RunInputs, generated: t.Iterable[str]) -> None:
    """Raise RaftError if the inventory's lookups have just `generated` secrets inside an installed collection."""
    if misplaced := sorted(filter(_is_misplaced, generated)):
        raise RaftError(
            f"A lookup would generate {' and '.join(misplaced)} inside an installed collection, and its next update "
            "deletes all files there. Nothing was changed. Give the lookup a path below "
            f"{_destination(inputs).template}; see {PAGE}"
        )


def discard_generated(generated: t.Iterable[str]) -> None:
    """Delete those secrets again. No server has got them, and the next run would take them for secrets in use."""
    for path in filter(_is_misplaced, generated):
        os.unlink(path)


def warning(inputs: RunInputs, generated: t.Iterable[str] = ()) -> str:
    """Return a warning about the user's files and paths inside an installed collection, or an empty string."""
    variables = _misplaced_variables(inputs)
    files = _added_files()
    for path in variables.values():
        files |= _files_at(path)
    files -= {pathlib.Path(path).resolve() for path in generated}
    if files:
        return (
            "An installed collection contains files of yours, and its next update deletes them. Move them now:\n"
            f"{move_command(files, _destination(inputs).path)}\nKeep plain keys out of git. {_advice(inputs)}"
        )
    if variables:
        return (
            f"A path leads into an installed collection, and its next update deletes all files there. {_advice(inputs)}"
        )
    return ""


def move_command(files: t.Iterable[pathlib.Path], destination: pathlib.Path) -> str:
    """Return a shell command that moves files out of their collection, into private directories.

    It overwrites nothing.
    """
    commands = ["umask 077"]
    by_directory: dict[pathlib.Path, list[str]] = {}
    targets = set()
    renames = []
    emptied = set()  # `ansible-galaxy collection verify` would report the directories that stay behind.
    # Of two files with one name, the tasks have used that in playbooks/, which has the shorter path.
    for file in sorted(files, key=lambda path: (len(path.parts), path)):
        target = destination / _relative(file)
        while target in targets or os.path.lexists(target):
            target = target.with_name(f"{target.name}.from-collection")
        targets.add(target)
        if folders := _relative(file).parts[:-1]:
            emptied.add(str(file.parents[len(folders) - 1]))
        if target.name == file.name:
            by_directory.setdefault(target.parent, []).append(str(file))
        else:
            renames.append(shlex.join(["mv", "-i", str(file), str(target)]))
    for directory, sources in by_directory.items():
        commands.append(shlex.join(["mkdir", "-p", str(directory)]))
        commands.append(shlex.join(["mv", "-i", *sources, f"{directory}/"]))
    commands += renames
    if emptied:
        commands.append(shlex.join(["find", *sorted(emptied), "-type", "d", "-empty", "-delete"]))
    return f"({' && '.join(commands)})"


def _is_misplaced(path: str) -> bool:
    """Return whether a path is in an installed collection.

    If it ends with an AWX job, the checks of jobs apply instead.
    """
    return bool(installed.collection_of(path)) and not ephemeral.loss_error(path)


def _misplaced_variables(inputs: RunInputs) -> dict[str, pathlib.Path]:
    """Return the variables whose paths are inside an installed collection."""
    misplaced: dict[str, pathlib.Path] = {}
    for name in PATH_VARIABLES:
        if name not in inputs.playbook.all_variables and name != "holdfast_pki_dir":
            continue
        path = inputs.variables.path(name)
        if _is_misplaced(path):
            misplaced[name] = pathlib.Path(path).resolve()
    if misplaced.get("holdfast_home") == misplaced.get("holdfast_local_dir"):
        misplaced.pop("holdfast_home", None)  # This is only its default.
    return misplaced


def _advice(inputs: RunInputs) -> str:
    """Return the values that the misplaced variables should get."""
    template = _destination(inputs).template
    settings = [f'{name}: "{template}/{_relative(path)}"' for name, path in _misplaced_variables(inputs).items()]
    remedy = f"Set {', '.join(settings)}" if settings else f"Start your paths from {template}"
    return f"In a collection's playbook, playbook_dir is a directory of that collection. {remedy}; see {PAGE}"


def _destination(inputs: RunInputs) -> Destination:
    """Return the directory to suggest instead of playbook_dir."""
    inventory_dir = inputs.variables.text("inventory_dir")
    if not inventory_dir or installed.collection_of(inventory_dir):
        home = f"{DEFAULT_HOMES}/{inputs.name}"
        return Destination(pathlib.Path(os.path.expanduser(home)), home)
    if any(map(os.path.isdir, inputs.variables.value("ansible_inventory_sources") or ())):
        # Ansible reads every file in such a directory as an inventory, unless it is hidden.
        return Destination(pathlib.Path(inventory_dir, ".holdfast"), "{{ inventory_dir }}/.holdfast")
    return Destination(pathlib.Path(inventory_dir), "{{ inventory_dir }}")


def _relative(path: pathlib.Path) -> pathlib.Path:
    """Return the part of a path that follows playbook_dir, or else the collection's directory."""
    for playbook_dir in PLAYBOOK_DIRS:
        if path.is_relative_to(playbook_dir):
            return path.relative_to(playbook_dir)
    return path.relative_to(installed.collection_of(str(path.parent)) or path)


def _files_at(path: pathlib.Path) -> set[pathlib.Path]:
    """Return the user's files at or below a variable's path, with companions such as `init.json.lock`."""
    files = set()
    for candidate in map(pathlib.Path, playbook_dir_variants(str(path))):
        files |= {candidate, *candidate.parent.glob(f"{glob.escape(candidate.name)}.*"), *candidate.rglob("*")}
    return _without_shipped(files, installed.collection_of(str(path)))


def _added_files() -> set[pathlib.Path]:
    """Return the files that were added below our installed playbooks, even if no variable names them any more."""
    playbooks = PLAYBOOK_DIRS[-1]
    if not _is_misplaced(str(playbooks)):
        return set()
    return _without_shipped(playbooks.rglob("*"), str(playbooks.parent))


def _without_shipped(paths: t.Iterable[pathlib.Path], collection: str) -> set[pathlib.Path]:
    """Return the files among `paths` that did not come with the collection."""
    files = {path for path in paths if os.path.isfile(path) and path.suffix != ".pyc"}
    try:
        entries = json.loads(pathlib.Path(collection, installed.FILE_LIST).read_bytes())["files"]
        names = [installed.FILE_LIST, installed.MANIFEST, *(entry["name"] for entry in entries)]
    except (OSError, ValueError, KeyError, TypeError):  # The collection was copied here without ansible-galaxy.
        return {path for path in files if path.suffix not in SHIPPED_SUFFIXES}
    return files - {pathlib.Path(collection, name) for name in names}
