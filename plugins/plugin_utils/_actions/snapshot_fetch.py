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

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Values


def fetch_snapshot(
    download: t.Callable[[], Values],
    install: t.Callable[[str], object],
    fetch_file: t.Callable[[str, str], object],
    check_mode: bool,
) -> Values:
    """Let the host download a snapshot, copy it to the controller, and verify the copy."""
    done = download()
    if done.get("needs") and not check_mode:
        install("rclone")
        done = {**download(), "changed": True}
    if done.get("needs"):
        raise RaftError(
            "rclone is not on the PATH of this host, so the stored snapshots cannot be listed. Install the package "
            "rclone"
        )
    if done.get("failed"):
        return done
    # Ansible deletes this directory when the playbook ends.
    path = os.path.join(tempfile.mkdtemp(dir=constants.DEFAULT_LOCAL_TMP), done["file"])
    try:
        fetch_file(done["path"], path)
    except (AnsibleError, OSError) as exc:
        raise RaftError(
            f"{done['file']} cannot be copied to {path} on the controller; check the free space there: {exc}"
        ) from exc
    if secure_hash(path, hashlib.sha256) != done["sha256"]:
        raise RaftError(f"{done['file']} was damaged on its way to the controller. Nothing was changed; run again")
    return {**done, "path": path}
