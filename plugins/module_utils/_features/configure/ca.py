# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The entry that generates a PKI mount's root or intermediate CA.

Its path cannot be read, so the mount's issuers stand for it.
"""

from __future__ import annotations

import re
import typing as t

from ..._base.errors import RaftError
from ..._host.pki import x509
from . import key_facts, mounts
from .change import Change
from .entries import Entry, Fields

if t.TYPE_CHECKING:
    from cryptography.x509 import Certificate

Read = t.Callable[[str, str], t.Optional[Fields]]  # It takes a path and a query.

ROOT = "root/generate/internal"
INTERMEDIATE = "intermediate/generate/internal"
SIGNED_BY = "signed_by"
SIMILAR = re.compile(r"(root/(generate|rotate)|intermediate/generate|issuers/generate/(root|intermediate))/[^/]+")


def mount_of(entry: Entry, table: mounts.Table) -> str:
    """Return the mount in which an entry generates a CA, or "" for any other entry."""
    prefix = mounts.containing(table, entry.path)
    is_pki = table.get(prefix, {}).get("type") == "pki"
    if is_pki and SIMILAR.fullmatch(entry.path[len(prefix) :]):
        return prefix
    return ""


def is_intermediate(entry: Entry) -> bool:
    """Return whether the entry of a CA is that of an intermediate one."""
    return "intermediate" in entry.path.split("/")[-3:]


def signer_of(entry: Entry) -> tuple[str, str]:
    """Return the mount that signs an intermediate CA, and the reference to its issuer."""
    mount, _separator, reference = entry.data[SIGNED_BY].strip("/").partition("/issuer/")
    return f"{mount}/", reference or "default"


def signing_path(entry: Entry) -> str:
    """Return the path that signs an intermediate CA."""
    mount, reference = signer_of(entry)
    issuer = "root" if reference == "default" else f"issuer/{reference}"
    return f"{mount}{issuer}/sign-intermediate"


def check(entry: Entry, mount: str) -> None:
    """Raise RaftError if the entry cannot be applied."""
    x509.require_library()
    path = mount + (INTERMEDIATE if is_intermediate(entry) else ROOT)
    if entry.path != path:
        raise RaftError(
            f"{entry.path} is an action and not an object; declare {path}, which keeps the key in the cluster"
        )
    if not entry.present:
        raise RaftError(f"{entry.path} cannot be absent; to delete a CA, give {mount}issuer/NAME state: absent")
    if not is_intermediate(entry):
        return
    if not isinstance(entry.data.get(SIGNED_BY), str) or signer_of(entry)[0] == mount:
        raise RaftError(f"{entry.path} needs {SIGNED_BY} in data: another PKI mount, or its MOUNT/issuer/NAME")
    if not entry.data.get("common_name"):
        raise RaftError(f"{entry.path} needs common_name in data")
    name = str(entry.data.get("issuer_name") or "")
    if name and (name.lower() == "default" or not re.fullmatch(r"\w([\w.-]*\w)?", name, re.ASCII)):
        raise RaftError(f"{entry.path}: issuer_name may have letters, digits, dots and hyphens, and cannot be default")


def issuers(read: Read, mount: str) -> Fields:
    """Return the summaries of a mount's issuers by their IDs."""
    listing = read(f"{mount}issuers/", "?list=true") or {}
    return listing.get("key_info") or {}


def certificate_of(read: Read, mount: str, reference: str) -> Certificate | None:
    """Return the certificate of an issuer, or None if there is no such issuer."""
    path = f"{mount}issuer/{reference}/json"
    response = read(path, "")
    try:
        return x509.load_all(response.get("certificate", "").encode())[0] if response else None
    except ValueError as exc:
        raise RaftError(f"the certificate in {path} cannot be read: {exc}") from None


def compare(read: Read, entry: Entry, table: mounts.Table) -> Change:
    """Compare the entry with the most similar issuer.

    The CA is missing only if the mount has no issuer at all, so that a changed name generates no other one.
    """
    mount = mount_of(entry, table)
    changes = []
    for reference, issuer in issuers(read, mount).items():
        if is_intermediate(entry) and issuer.get("key_id") == "":  # It only completes the chain.
            continue
        certificate = certificate_of(read, mount, reference)
        if certificate is None:
            raise RaftError(f"{mount}issuer/{reference} is listed, but cannot be read; run this again")
        names = {"issuer_name": issuer.get("issuer_name") or "", "common_name": x509.common_name(certificate)}
        differing = [name for name, value in names.items() if str(entry.data.get(name) or value) != value]
        fixed = dict(key_facts.of_certificate(entry.data, certificate))
        if is_intermediate(entry) and _has_other_signer(read, entry, certificate, table):
            fixed[SIGNED_BY] = certificate.issuer.rfc4514_string()
        changes.append(Change(entry, {**names, "issuer_id": reference}, differing, fixed=fixed))
    return min(changes, key=_distance, default=Change(entry, None))


def _distance(change: Change) -> tuple[int, bool, int]:
    return len(change.fields), not lacks_only_name(change), len(change.fixed)


def lacks_only_name(change: Change) -> bool:
    """Return whether an intermediate CA exists without its name, as it does after an interrupted run."""
    is_unnamed = change.actual is not None and change.actual.get("issuer_name") == ""
    return is_intermediate(change.entry) and is_unnamed and list(change.fields) == ["issuer_name"]


def _has_other_signer(read: Read, entry: Entry, certificate: Certificate, table: mounts.Table) -> bool:
    mount, reference = signer_of(entry)
    if "accessor" not in table.get(mount, {}):  # The root may have been taken offline.
        return False
    references = list(issuers(read, mount)) if reference == "default" else [reference]
    signers = (certificate_of(read, mount, name) for name in references)
    return not any(signer and x509.issued_by(certificate, signer) for signer in signers)
