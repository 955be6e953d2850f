# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of snapshot_fetch's action."""

from __future__ import annotations

import hashlib
import os
import tempfile
import typing as t

from ansible import constants
from ansible.errors import AnsibleError
from ansible.utils.hashing import secure_hash

from ....module_utils._base.errors import RaftError
from ....module_utils._base.text import playbook_arguments
from ..._actions.controller import Values
from ..._plan import command_line
from ..._plan.inventory.values import RunVariables


def fetch_snapshot(
    download: t.Callable[[], Values],
    install: t.Callable[[str], object],
    fetch_file: t.Callable[[str, str], object],
    check_mode: bool,
) -> Values:
    """Let the host download a snapshot, copy it to the controller, and verify the copy."""
    result = download()
    if result.get("needs") and not check_mode:
        install("rclone")
        result = {**download(), "changed": True}
    if result.get("needs"):
        raise RaftError(
            "rclone is not on the PATH of this host, so the stored snapshots cannot be listed. Install the package "
            "rclone"
        )
    if result.get("failed"):
        return result
    # Ansible deletes this directory when the playbook ends.
    path = os.path.join(tempfile.mkdtemp(dir=constants.DEFAULT_LOCAL_TMP), result["file"])
    try:
        fetch_file(result["path"], path)
    except (AnsibleError, OSError) as exc:
        raise RaftError(
            f"{result['file']} cannot be copied to {path} on the controller; check the free space there: {exc}"
        ) from exc
    if secure_hash(path, hashlib.sha256) != result["sha256"]:
        raise RaftError(f"{result['file']} was damaged on its way to the controller. Nothing was changed; run again")
    return {**result, "path": path}


def with_commands(result: Values, variables: RunVariables) -> Values:
    """Add the command for each history to a refusal that names `candidates`."""
    if "candidates" not in result:
        return result
    recorded, remembered = (
        command_line.for_this_inventory(playbook_arguments("restore", restore_from=file), variables)
        for file in result["candidates"]
    )
    message = (
        f"{result['msg']}.\nIf the last quorum recovery or rebuild was a test that you have discarded: {recorded}\n"
        f"If clients have used the recovered cluster, and a restore has rewound its record: {remembered}"
    )
    return {**result, "msg": message}
