# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The way in which a step runs a module, with the types of the main results."""

from __future__ import annotations

import http
import typing as t

from ...module_utils._base.results import ClusterInfo, NodeStatus, Preflight
from ...module_utils._base.symptoms import DENIED, Symptom
from .plan import Options

# Runs a module on the controller with the given options, and returns its result. It raises RaftError if the module
# fails. With `tolerate=True`, it returns only `failed` and `msg` instead.
RunModule = t.Callable[..., t.Dict[str, t.Any]]
NO_TOKEN: Options = {"token": "", "token_file": "", "token_command": []}
# These requests carry no secret. They accept any certificate, because the addresses or the CA may have changed.
ANONYMOUS: Options = {**NO_TOKEN, "ca_cert": "", "validate_certs": False}


def raft_info(run_module: RunModule, **options: t.Any) -> ClusterInfo:
    """Run the module raft_info."""
    return t.cast(ClusterInfo, run_module("raft_info", **options))


def membership_symptoms(info: ClusterInfo) -> list[Symptom]:
    """Return the symptoms for an error about a membership that raft_info could not read."""
    is_denied = info.get("observed", {}).get("membership_status") == http.HTTPStatus.FORBIDDEN
    return [DENIED] if is_denied and info.get("token_known", True) else []


def raft_preflight(run_module: RunModule, **options: t.Any) -> Preflight:
    """Run the module raft_preflight."""
    return t.cast(Preflight, run_module("raft_preflight", **options))


def cluster_id_of(nodes: t.Iterable[NodeStatus]) -> str:
    """Return the first cluster ID that one of the servers reports, or an empty string."""
    return next((node["cluster_id"] for node in nodes if node["cluster_id"]), "")
