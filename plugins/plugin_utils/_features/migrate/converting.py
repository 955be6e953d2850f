# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The conversion of the old cluster's snapshot, which contacts no server."""

from __future__ import annotations

import contextlib
import os

from ....module_utils._base import progress
from ....module_utils._base.products import Product
from ....module_utils._cluster import module_base
from ....module_utils._cluster.snapshot import conversion
from ....module_utils._cluster.snapshot.metadata import read_snapshot
from ....module_utils._features.migrate.canaries import canary_token


def convert_snapshot(
    caller: module_base.Caller,
    path: str,
    dest: str,
    to: Product,
    to_version: str,
    options: conversion.Options,
    run_id: str = "",
) -> conversion.Report:
    """Write the converted snapshot to `dest`, even in check mode, and return the report.

    The caller's token, the root token beside its unseal keys and the canary token of `run_id` stay valid there.
    """
    module_base.mask(caller, filter(None, [options["seal"]]))
    token = module_base.settings_of(caller).token
    canary = canary_token(token, run_id) if token and run_id else None
    converter = conversion.Converter.of(caller, read_snapshot(path, path).contents, to, [token, canary], options)
    with contextlib.suppress(FileNotFoundError):
        os.unlink(dest)
        progress.record(f"removed the old {dest}")
    return converter.run(path, dest, to_version)
