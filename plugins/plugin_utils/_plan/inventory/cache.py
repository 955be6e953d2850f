# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The place of the controller's cache of releases and archives."""

from __future__ import annotations

import contextlib
import os
import pathlib

from ansible.errors import AnsibleError

from ....module_utils._base import durable, ephemeral
from .paths import export_persistent_paths, home_of
from .values import RunVariables

DEFAULT_CACHE = "~/.cache/holdfast"
JOB_CACHE = "release-cache"
# These files keep the directory out of git, and out of backups that exclude caches.
MARKERS = {".gitignore": "*\n", "CACHEDIR.TAG": "Signature: 8a477f597d28d172789f06886806bc55\n"}


def prepare_cache(variables: RunVariables, configured: str) -> str:
    """Return the cache's directory. If an AWX job would lose the default one, create one in the cluster's home.

    A home that is missing, read-only or not mounted is left alone.
    """
    is_default = os.path.expanduser(configured) == os.path.expanduser(DEFAULT_CACHE)
    if not (is_default and ephemeral.in_execution_environment()):
        return configured
    with contextlib.suppress(AnsibleError, OSError):
        export_persistent_paths(variables)
        plan = variables.value("holdfast_plan") or {}
        home = plan.get("home") or home_of(variables, variables.text("holdfast_cluster_name", "holdfast"))
        if ephemeral.loss_error(home) or not ephemeral.loss_error(configured):
            return configured
        cache = pathlib.Path(home, JOB_CACHE)
        cache.mkdir(mode=0o700, exist_ok=True)
        for name, content in MARKERS.items():
            if not (cache / name).exists():
                durable.write_note(str(cache / name), content, 0o644)
        if os.access(cache, os.W_OK):
            return str(cache)
    return configured
