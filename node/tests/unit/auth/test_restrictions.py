# SPDX-License-Identifier: Apache-2.0
"""Tables of the names that a CA may certify, and of the networks that a role may hand out."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
from cryptography.x509 import DirectoryName, DNSName, Name, NameConstraints, RFC822Name
from cryptography.x509 import UniformResourceIdentifier as Uri

from holdfast.auth import networks
from holdfast.auth.cert import name_constraints


@pytest.mark.parametrize(
    ("name", "subtree", "is_inside"),
    [
        (DNSName("a.test"), DNSName(""), True),
        (DNSName("*.b.test"), DNSName("db.a.test"), False),
        (DNSName("a.test."), DNSName("a.test"), None),
        (DNSName("a.test"), DirectoryName(Name.from_rfc4514_string("O=shop")), None),
        (RFC822Name("ann@A.test"), RFC822Name("ann@a.test"), True),
        (RFC822Name("ann@b.test"), RFC822Name("ann@a.test"), False),
        (RFC822Name('"ann"@a.test'), RFC822Name("ann@a.test"), None),
        (RFC822Name("a\\nn@a.test"), RFC822Name("ann@a.test"), None),
        (Uri("spiffe://b.test/a.test"), Uri("a.test"), False),
        (Uri("spiffe://%61.test/"), Uri("a.test"), None),
        (Uri("spiffe://10.0.0.1/"), Uri("a.test"), None),
        (Uri("spiffe://[fd00::1]/"), Uri("a.test"), None),
    ],
)
def test_a_name_that_cannot_be_compared_passes_no_constraint(name: Any, subtree: Any, is_inside: bool | None) -> None:
    certificate: Any = SimpleNamespace(alternative_names=lambda kind: [name.value] if isinstance(name, kind) else [])
    assert name_constraints.permit(NameConstraints([subtree], None), certificate) == (is_inside is True)
    assert name_constraints.permit(NameConstraints(None, [subtree]), certificate) == (is_inside is False)


@pytest.mark.parametrize(
    ("address", "network", "is_inside"),
    [
        ("10.0.1.0", "10.0.1.0/24", True),
        ("10.0.1.255", "10.0.1.0/24", True),
        ("10.0.0.255", "10.0.1.0/24", False),
        ("10.0.2.0", "10.0.1.0/24", False),
        ("::1", "0.0.0.0/0", False),
        ("unknown", "0.0.0.0/0", False),
        ("10.0.1.0", "/run/bao.sock", False),
    ],
)
def test_the_limits_of_a_network(address: str, network: str, is_inside: bool) -> None:
    assert networks.holds([network], address) == is_inside
    assert networks.within([address], [network]) == is_inside
