# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of paths inside an installed collection. ansible-galaxy deletes its whole directory in an update."""

from __future__ import annotations

import os

FILE_LIST = "FILES.json"
MANIFEST = "MANIFEST.json"
OWN_LOCATION = "/ansible_collections/holdfast/raft"
SOURCE_SIGNS = (".git", "tests")  # A clone or a source archive has one of these, and an installation has neither.


def collection_of(path: str) -> str:
    """Return the directory of the installed collection that contains `path`, or an empty string."""
    if not path:
        return ""
    directory = os.path.realpath(os.path.expanduser(path))
    while not _is_installation(directory):
        parent = os.path.dirname(directory)
        if parent == directory:
            return ""
        directory = parent
    return directory


def write_error(path: str) -> str:
    """Return an error message if `path` is inside an installed collection, or an empty string."""
    collection = collection_of(path)
    if not collection:
        return ""
    return (
        f"{path} would be written inside the installed collection {collection}, and its next update deletes all files "
        "there. Use a path outside it. In a collection's playbook, start from inventory_dir instead of playbook_dir"
    )


def _is_installation(directory: str) -> bool:
    if os.path.isfile(f"{directory}/{MANIFEST}") and os.path.isfile(f"{directory}/{FILE_LIST}"):
        return True
    if not directory.endswith(OWN_LOCATION):
        return False
    return not any(os.path.exists(f"{directory}/{name}") for name in SOURCE_SIGNS)
