# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of snapshot_job's action."""

from __future__ import annotations

import base64
import pathlib
import typing as t

from ....module_utils._base import pem
from ....module_utils._base.errors import RaftError, os_error_as
from ....module_utils._base.reading import decode
from ....module_utils._cluster.backup.schedule import Schedule
from ..._actions.controller import Values
from ..._actions.host_programs import pack

NO_TOKEN_YET = "a sealed server got no snapshot job. After unsealing, run the playbook holdfast.raft.snapshot_schedule"


def apply_job(
    options: Values,
    read_api: t.Callable[[], Values],
    call: t.Callable[[Values, Values], Values],
    install: t.Callable[[str], object],
    new_token: t.Callable[[Values], str],
) -> Values:
    """Call the module on the host, and again after providing each thing that it needs."""
    if options["state"] == "forked":
        return call({**options, "schedule": None}, {"program": _program()})
    if options["state"] != "present":
        return call({**options, "schedule": None}, {})
    api = read_api()
    controller_inputs = {
        "environment": Schedule.parse(options["schedule"]).environment,
        "program": _program(),
        "ca": _certificates(api.get("ca_cert")),
        "tls_server_name": api.get("tls_server_name") or "",
        "token": "",
    }
    options["schedule"] = {**options["schedule"], "environment": None}
    result = call(options, controller_inputs)
    if result.get("needs") == "rclone":
        install("rclone")
        result = call(options, controller_inputs)
    if result.get("needs") == "token":
        try:
            token = new_token(api)
        except RaftError:
            if not result["sealed"]:
                raise
            return {"changed": False, "warnings": [NO_TOKEN_YET]}
        result = call(options, {**controller_inputs, "token": token})
    if result.get("needs"):
        raise RaftError(f"{result['needs']} was installed, but is not on the PATH of this host")
    return result


def _program() -> str:
    return base64.b64encode(pack("_features.snapshot.job")).decode()


def _certificates(path: str | None) -> str:
    """Return the certificates in a PEM file on the controller, without anything else that the file holds."""
    with os_error_as(RaftError, f"the cluster's CA {path} cannot be read"):
        content = pathlib.Path(path).expanduser().read_bytes() if path else b""
    return "".join(map(str, pem.blocks(decode(content))))
