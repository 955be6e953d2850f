# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of the lifetimes of the CAs and CRLs in a cluster's PKI mounts.

Only the list of mounts needs a permission.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import Observation, Validity
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden, RaftError, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._pki import x509

NO_MOUNTS = "the token may not read sys/mounts. The playbook policies adds that permission to holdfast-status"


def examine(observed: Observation, leader: Client) -> Observation:
    """Add the lifetimes, and list whatever cannot be read as not checked."""
    found: list[Validity] = []
    unread: list[str] = []
    try:
        mounts = sorted(
            path
            for path, mount in leader.get("sys/mounts").data.items()
            if path.endswith("/") and mount.get("type") == "pki"
        )
    except RaftError as exc:
        mounts, unread = [], [f"the CAs and CRLs of PKI mounts: {NO_MOUNTS if isinstance(exc, Forbidden) else exc}"]
    for mount in mounts:
        try:
            found.extend(_of_mount(leader, mount, unread))
        except Unreachable as exc:  # Each further mount would wait as long.
            unread.append(f"the CAs and CRLs of {mount} and later mounts: {exc}")
            break
        except RaftError as exc:
            unread.append(f"the CAs and CRLs of {mount}: {exc}")
    return dataclasses.replace(observed, validities=tuple(found), not_checked=[*observed.not_checked, *unread])


def _of_mount(leader: Client, mount: str, unread: list[str]) -> t.Iterator[Validity]:
    """Yield the lifetimes in one mount, and add the issuers that cannot be read to `unread`."""
    x509.require_library()
    listed = leader.get(f"{_kv.quoted(mount)}issuers/?list=true", ok=(200, 404)).data
    if listed.get("errors"):
        raise RaftError("it does not list its issuers")
    for reference, about in sorted((listed.get("key_info") or {}).items()):
        path, name = _kv.quoted(f"{mount}issuer/{reference}"), about.get("issuer_name") or reference
        try:
            certificate = x509.load_all(leader.get(f"{path}/json").data["certificate"].encode())[0]
            yield Validity(
                "ca", mount, name, x509.not_before(certificate).timestamp(), x509.not_after(certificate).timestamp()
            )
            if about.get("key_id") != "" and (crl := leader.get(f"{path}/crl", ok=(200, 204)).data.get("crl")):
                start, end = x509.crl_period(crl.encode())
                yield Validity("crl", mount, name, start.timestamp(), end.timestamp())
        except (ApiError, KeyError, ValueError) as exc:
            unread.append(f"the certificate or CRL of {mount}issuer/{name}: {exc}")
