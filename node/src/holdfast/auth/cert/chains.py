# SPDX-License-Identifier: Apache-2.0
"""The search for valid chains from a client's certificate to those of a role (docs/decisions/0062).

The listener has already verified the certificate, but against its own CAs, and when the connection was opened.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from cryptography import x509
from cryptography.x509.oid import ExtensionOID

from holdfast.auth.cert import name_constraints
from holdfast.auth.cert.certificate import PARSE_ERRORS, Certificate, from_pem
from holdfast.auth.types import invalid_credentials
from holdfast.engines.pki.parsing import is_issued_by

Chain = list[Certificate]

_MAX_CANDIDATES = 100  # Issuers that are tried for one role. CAs that sign each other make very many chains.
_MAY_BE_CRITICAL = frozenset(
    {
        ExtensionOID.BASIC_CONSTRAINTS,
        ExtensionOID.CERTIFICATE_POLICIES,
        ExtensionOID.CRL_DISTRIBUTION_POINTS,
        ExtensionOID.EXTENDED_KEY_USAGE,
        ExtensionOID.INHIBIT_ANY_POLICY,
        ExtensionOID.KEY_USAGE,
        ExtensionOID.NAME_CONSTRAINTS,
        ExtensionOID.POLICY_CONSTRAINTS,
        ExtensionOID.POLICY_MAPPINGS,
        ExtensionOID.SUBJECT_ALTERNATIVE_NAME,
    }
)


class ClientChain:
    """The certificates that a client has sent, for one login. `leaf` is the one whose key it holds."""

    def __init__(self, presented: Sequence[bytes]) -> None:
        """Parse the certificates. Raises ApiError 400 if the first cannot be used with any role."""
        try:
            self.leaf = Certificate(presented[0])
        except PARSE_ERRORS:
            problem = "a name or an extension is malformed; have it issued again"
        else:
            problem = _problem(self.leaf)
        if problem:
            raise invalid_credentials(f"failed to verify client's certificate: {problem}")
        self._intermediates = []
        for der in dict.fromkeys(presented[1:]):
            with contextlib.suppress(*PARSE_ERRORS):  # The chain may not need it.
                self._intermediates.append(Certificate(der))
        self._chains: dict[str, list[Chain]] = {}  # Many roles have the same CA.

    def chains_to(self, trusted_pem: str) -> list[Chain]:
        """Return the valid chains to a role's certificates. If the first is no CA's, the leaf must be that one."""
        if trusted_pem not in self._chains:
            self._chains[trusted_pem] = list(self._search(from_pem(trusted_pem)))
        return self._chains[trusted_pem]

    def _search(self, trusted: list[Certificate]) -> Iterator[Chain]:
        if not trusted[0].is_ca:
            if trusted[0].parsed == self.leaf.parsed:
                yield trusted
            return
        anchors = {certificate.parsed for certificate in trusted}
        issuers = trusted + [issuer for issuer in self._intermediates if issuer.parsed not in anchors]
        attempts = 0
        pending = [[self.leaf]]
        while pending:
            chain = pending.pop(0)
            if chain[-1].parsed in anchors:
                yield chain
                continue
            for issuer in issuers:
                if issuer.subject != chain[-1].issuer or issuer in chain:
                    continue
                attempts += 1
                if attempts > _MAX_CANDIDATES:
                    break
                if is_issued_by(chain[-1].parsed, issuer.parsed) and _may_issue(issuer, chain):
                    pending.append([*chain, issuer])


def _problem(certificate: Certificate) -> str:
    """Return why a certificate cannot be anywhere in a client's chain now, or ""."""
    parsed = certificate.parsed
    if not parsed.not_valid_before_utc <= datetime.now(UTC) <= parsed.not_valid_after_utc:
        return "it has expired or is not yet valid"
    if not certificate.is_for_clients:
        return "its extended key usage does not include client authentication"
    for extension in certificate.extensions:
        if extension.critical and extension.oid not in _MAY_BE_CRITICAL:
            return f"its critical extension {extension.oid.dotted_string} is not supported"
    policies = certificate.extension(x509.PolicyConstraints)
    if policies is not None and policies.require_explicit_policy is not None:
        return "it requires an explicit certificate policy, which is not supported"
    return ""


def _may_issue(issuer: Certificate, chain: Chain) -> bool:
    """Return whether `issuer` is a valid CA whose constraints allow the certificates below it."""
    basic = issuer.extension(x509.BasicConstraints)
    if basic is None or not basic.ca or _problem(issuer):
        return False
    if basic.path_length is not None and len(chain) - 1 > basic.path_length:
        return False
    usage = issuer.extension(x509.KeyUsage)
    if usage is not None and not usage.key_cert_sign:
        return False
    constraints = issuer.extension(x509.NameConstraints)
    return constraints is None or all(name_constraints.permit(constraints, certificate) for certificate in chain)
