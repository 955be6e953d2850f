# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of the lifetimes of the CAs and CRLs in a cluster's PKI mounts, which needs no permission."""

from __future__ import annotations

import typing as t

from ..._base import kv
from ..._base.errors import NotPossible, Unreachable
from ..._host.pki import x509
from ..._host.probing import Check, Probes
from ..._http.client import Client
from .evidence import Validity


def examine(leader: Client, mounts: t.Sequence[str], probes: Probes) -> list[Validity]:
    """Return the lifetimes in the PKI mounts, and record what cannot be read."""
    validities: list[Validity] = []
    for mount in mounts:
        with probes.attempt("the CAs and CRLs", of=mount):
            try:
                validities += _of_mount(leader, mount, probes)
            except Unreachable as exc:  # Each further mount would wait as long.
                probes.failed.append(Check("the CAs and CRLs", str(exc), of=f"{mount} and later mounts"))
                break
    return validities


def _of_mount(leader: Client, mount: str, probes: Probes) -> list[Validity]:
    x509.require_library()
    listing = leader.get(f"{kv.quoted(mount)}issuers/?list=true", ok=(200, 404)).data
    if listing.get("errors"):
        raise NotPossible("it does not list its issuers")
    validities: list[Validity] = []
    for reference, issuer in sorted((listing.get("key_info") or {}).items()):
        path = kv.quoted(f"{mount}issuer/{reference}")
        name = issuer.get("issuer_name") or reference
        with probes.attempt("the certificate or CRL", of=f"{mount}issuer/{name}"):
            pem = leader.get(f"{path}/json").data["certificate"]
            validities.append(Validity("ca", mount, name, *_period(pem, is_crl=False)))
            if issuer.get("key_id") == "":
                continue  # An issuer without a key signs no CRL.
            if crl := leader.get(f"{path}/crl", ok=(200, 204)).data.get("crl"):
                validities.append(Validity("crl", mount, name, *_period(crl, is_crl=True)))
    return validities


def _period(pem: str, is_crl: bool) -> tuple[float, float]:
    """Return the Unix times between which a certificate or a CRL is valid."""
    try:
        if is_crl:
            start, end = x509.crl_period(pem.encode())
        else:
            certificate = x509.load_all(pem.encode())[0]
            start = x509.not_before(certificate)
            end = x509.not_after(certificate)
    except ValueError as exc:  # The servers accept encodings that this library rejects.
        raise NotPossible(f"the library cryptography cannot read it: {exc}") from None
    return start.timestamp(), end.timestamp()
