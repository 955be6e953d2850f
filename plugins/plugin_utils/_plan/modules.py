# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A step's access to the state of the servers."""

from __future__ import annotations

import functools
import http
import typing as t

from ...module_utils._base.errors import RaftError
from ...module_utils._base.symptoms import DENIED, UNREACHED, Symptom
from ...module_utils._cluster.models import Node
from ...module_utils._features.status import reading
from ...module_utils._features.status.mounts import Scope
from ...module_utils._features.status.state import ClusterState
from .connection import RunModule as RunModule  # pylint: disable=useless-import-alias
from .plan import Options

NO_TOKEN: Options = {"token": "", "token_file": "", "token_command": []}
# These requests carry no secret. They accept any certificate, because the addresses or the CA may have changed.
ANONYMOUS: Options = {**NO_TOKEN, "ca_cert": "", "validate_certs": False}


def raft_info(
    run_module: RunModule,
    tolerate: bool = False,
    probe: bool = True,
    read_metrics: bool = True,
    read_snapshot: bool = False,
    mount_scope: Scope = "all",
    status_timeout: float | None = None,
    **options: t.Any,
) -> ClusterState:
    """Read the cluster as the module raft_info would. With `tolerate`, a failure gives a state with only `error`."""
    read = functools.partial(
        reading.read_cluster,
        probe=probe,
        read_metrics=read_metrics,
        read_snapshot=read_snapshot,
        mount_scope=mount_scope,
        status_timeout=status_timeout,
    )
    try:
        return run_module(read, **options)
    except RaftError as exc:
        if not tolerate:
            raise
        return ClusterState(error=str(exc))


def membership_symptoms(info: ClusterState) -> list[Symptom]:
    """Return the symptoms for an error about a membership that raft_info could not read."""
    if not info.members and not info.observed.membership_status:
        return [UNREACHED]
    is_denied = info.observed.membership_status == http.HTTPStatus.FORBIDDEN
    return [DENIED] if is_denied and info.token_known else []


def cluster_id_of(nodes: t.Iterable[Node]) -> str:
    """Return the first cluster ID that one of the servers reports, or an empty string."""
    return next((node.cluster_id for node in nodes if node.cluster_id), "")
