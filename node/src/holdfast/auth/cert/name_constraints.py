# SPDX-License-Identifier: Apache-2.0
"""The check of a certificate's alternative names against the name constraints of a CA (RFC 5280, 4.2.1.10)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

from cryptography import x509

from holdfast.auth.cert.certificate import Certificate


def _in_domain(name: str, domain: str) -> bool:
    """Return whether a host name is `domain` or below it. With a leading dot, `domain` itself does not count."""
    if "" in name.split("."):
        raise ValueError("the name has an empty label")
    name, domain = name.lower(), domain.lower()
    return not domain or name == domain or name.endswith("." + domain.removeprefix("."))


def _email_matches(address: str, constraint: str) -> bool:
    user, host = address.split("@")
    if '"' in user or "\\" in user:
        raise ValueError("the address has several spellings")
    if "@" not in constraint:
        return _in_domain(host, constraint)
    wanted_user, wanted_host = constraint.split("@")
    return user == wanted_user and host.lower() == wanted_host.lower()


def _uri_matches(uri: str, constraint: str) -> bool:
    host = urlsplit(uri).hostname or ""
    if ":" in host or "%" in host or host.replace(".", "").isdigit():
        raise ValueError("the URI has no plain host name")
    return _in_domain(host, constraint)


# Each takes a name and a constraint, and raises ValueError for a name that it cannot compare.
_MATCHERS: dict[type[x509.GeneralName], Callable[[Any, Any], bool]] = {
    x509.DNSName: _in_domain,
    x509.RFC822Name: _email_matches,
    x509.UniformResourceIdentifier: _uri_matches,
    x509.IPAddress: lambda address, network: address in network,
}


def permit(constraints: x509.NameConstraints, certificate: Certificate) -> bool:
    """Return whether all names of a certificate are allowed. Constraints on other types of name allow nothing."""
    subtrees = [*(constraints.permitted_subtrees or ()), *(constraints.excluded_subtrees or ())]
    if any(type(subtree) not in _MATCHERS for subtree in subtrees):
        return False
    try:
        return all(
            _allows(constraints, kind, name) for kind in _MATCHERS for name in certificate.alternative_names(kind)
        )
    except ValueError:
        return False


def _allows(constraints: x509.NameConstraints, kind: type[x509.GeneralName], name: Any) -> bool:
    matches = _MATCHERS[kind]
    permitted = [subtree.value for subtree in constraints.permitted_subtrees or () if isinstance(subtree, kind)]
    excluded = [subtree.value for subtree in constraints.excluded_subtrees or () if isinstance(subtree, kind)]
    if any(matches(name, constraint) for constraint in excluded):
        return False
    if kind is x509.DNSName and name.startswith("*."):
        if any(name[2:].lower() == domain.partition(".")[2].lower() for domain in excluded):
            return False  # The wildcard covers an excluded name.
    return not permitted or any(matches(name, constraint) for constraint in permitted)
