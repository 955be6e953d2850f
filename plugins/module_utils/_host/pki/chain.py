# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The CAs on which a server's certificate depends, and the period in which a client accepts it. No I/O."""

from __future__ import annotations

import contextlib
import typing as t
import warnings

from ..._base import pem
from . import x509 as pki_x509
from .x509 import issued_by, not_after, not_before

with contextlib.suppress(ImportError):  # reported by x509.require_library
    from cryptography import x509


class Period(t.NamedTuple):
    """A period of validity, in Unix times."""

    start: float
    end: float

    def contains(self, moment: float) -> bool:
        return self.start <= moment < self.end


def readable_certificates(text: str) -> list[x509.Certificate]:
    """Return every readable certificate in a PEM string."""
    certificates = []
    for block in pem.blocks(text):
        pki_x509.require_library()
        try:
            with warnings.catch_warnings():
                # A system's CA bundle has old roots with the serial number 0, which the operator cannot change.
                warnings.filterwarnings("ignore", message="Parsed a .*serial number")
                certificates.append(x509.load_pem_x509_certificate(str(block).encode()))
        except ValueError:
            continue
    return certificates


def issuers(chain: t.Sequence[x509.Certificate], trusted: t.Sequence[x509.Certificate]) -> list[x509.Certificate]:
    """Return the CAs above the first certificate of `chain`, from its issuer up to the root, as far as they are known.

    A client prefers the CAs that it trusts to those in the chain. Of a CA's several certificates, the last to expire
    counts.
    """
    path = list(chain[:1])
    while path and path[-1].subject != path[-1].issuer:
        candidates = [ca for ca in trusted if ca not in path and issued_by(path[-1], ca)]
        if not candidates and path[-1] not in trusted:
            candidates = [ca for ca in chain if ca not in path and issued_by(path[-1], ca)]
        if not candidates:
            break
        path.append(max(candidates, key=not_after))
    return path[1:]


def common_period(certificates: t.Sequence[x509.Certificate]) -> Period:
    """Return the period in which all of these certificates are valid."""
    return Period(max(map(not_before, certificates)).timestamp(), min(map(not_after, certificates)).timestamp())


def accepted_period(chain_pem: str, ca_pem: str) -> Period | None:
    """Return the period in which a certificate and its CAs are valid, or None if there is no certificate."""
    chain = readable_certificates(chain_pem)
    if not chain:
        return None
    return common_period([chain[0], *issuers(chain, readable_certificates(ca_pem))])
