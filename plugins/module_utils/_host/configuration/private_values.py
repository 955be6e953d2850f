# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The values of holdfast_node's options that are hidden if a server quotes them."""

from __future__ import annotations

import contextlib
import json
import os
import typing as t

from ..._base.errors import RaftError
from ..._base.hcl import redact_values
from ..._cluster.audit import devices_in
from .config import Options

# Any run shows these options, so a value that one of them contains is no secret.
SHOWN = ("cluster_name", "node_id", "instance", "api_addr", "prefix", "config_dir", "data_dir", "run_dir", "log_dir")


def redact(options: Options, message: str) -> str:
    """Return a server's `message` without the values of the seal, the audit devices and the environment."""
    shown = [str(options[name] or "") for name in SHOWN]
    with contextlib.suppress(ValueError, TypeError):
        shown += map(str, json.loads(options["seal"] or "{}"))  # A diff shows the types of the seals.
    secrets = [value for value in _values(options) if not any(value in text for text in shown)]
    return redact_values(message, [value for value in secrets if not _is_local_path(value)])


def _values(options: Options) -> t.Iterator[str]:
    """Yield the values that may be secrets. A rollback accepts invalid options, which no server was given."""
    for name in ("seal", "service_environment"):
        with contextlib.suppress(ValueError):
            yield from _texts(json.loads(options[name] or "{}"))
    with contextlib.suppress(ValueError, RaftError):
        for device in devices_in(json.loads(options["audit"] or "[]")):
            yield from device.private_values


def _texts(data: t.Any) -> t.Iterator[str]:
    if isinstance(data, dict):
        data = list(data.values())
    if isinstance(data, list):
        for element in data:
            yield from _texts(element)
    elif data is not None and not isinstance(data, bool):
        yield str(data)


def _is_local_path(value: str) -> bool:
    """Return whether a value names a file in a directory of this host. A key in base64 may also begin with a slash."""
    directory = os.path.dirname(value)
    return os.path.isabs(value) and bool(directory.strip("/")) and os.path.isdir(directory)
