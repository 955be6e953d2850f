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
    validities: list[Validity] = []
    unread: list[str] = []
    try:
        table = leader.get("sys/mounts").data
        mounts = sorted(path for path, mount in table.items() if path.endswith("/") and mount.get("type") == "pki")
    except RaftError as exc:
        mounts = []
        reason = NO_MOUNTS if isinstance(exc, Forbidden) else str(exc)
        unread.append(f"the CAs and CRLs of PKI mounts: {reason}")
    for mount in mounts:
        try:
            validities.extend(_of_mount(leader, mount, unread))
        except Unreachable as exc:  # Each further mount would wait as long.
            unread.append(f"the CAs and CRLs of {mount} and later mounts: {exc}")
            break
        except RaftError as exc:
            unread.append(f"the CAs and CRLs of {mount}: {exc}")
    return dataclasses.replace(observed, validities=tuple(validities), not_checked=[*observed.not_checked, *unread])


def _of_mount(leader: Client, mount: str, unread: list[str]) -> t.Iterator[Validity]:
    """Yield the lifetimes in one mount, and add the issuers that cannot be read to `unread`."""
    x509.require_library()
    listing = leader.get(f"{_kv.quoted(mount)}issuers/?list=true", ok=(200, 404)).data
    if listing.get("errors"):
        raise RaftError("it does not list its issuers")
    for reference, issuer in sorted((listing.get("key_info") or {}).items()):
        path = _kv.quoted(f"{mount}issuer/{reference}")
        name = issuer.get("issuer_name") or reference
        try:
            certificate = x509.load_all(leader.get(f"{path}/json").data["certificate"].encode())[0]
            yield Validity(
                "ca", mount, name, x509.not_before(certificate).timestamp(), x509.not_after(certificate).timestamp()
            )
            if issuer.get("key_id") == "":
                continue  # An issuer without a key signs no CRL.
            crl = leader.get(f"{path}/crl", ok=(200, 204)).data.get("crl")
            if crl:
                start, end = x509.crl_period(crl.encode())
                yield Validity("crl", mount, name, start.timestamp(), end.timestamp())
        except (ApiError, KeyError, ValueError) as exc:
            unread.append(f"the certificate or CRL of {mount}issuer/{name}: {exc}")
