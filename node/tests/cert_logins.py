# SPDX-License-Identifier: Apache-2.0
"""Roles and client certificates, with the verdicts that holdfast, OpenBao and Vault must all give.

The collection's tests load this file by its path, so it imports no other test module.
"""

import ipaddress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509 import DNSName, IPAddress, RFC822Name
from cryptography.x509 import UniformResourceIdentifier as Uri
from cryptography.x509.oid import ExtendedKeyUsageOID

CA = x509.BasicConstraints(ca=True, path_length=None)
SERVERS_ONLY = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])
DAY = timedelta(days=1)


class Holder:
    """A key and its certificate. `chain` is what it sends: that certificate, and all issuers but the root."""

    def __init__(
        self,
        subject: str,
        issuer: "Holder | None",
        *extensions: x509.ExtensionType,
        key: Any = None,
        age_days: int = 1,
        critical: bool = False,
    ) -> None:
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name.from_rfc4514_string(subject)
        self.issuer = issuer
        signer = issuer or self
        start = datetime.now(UTC) - age_days * DAY
        public = self.key.public_key()
        builder = x509.CertificateBuilder(signer.name, self.name, public, x509.random_serial_number())
        builder = builder.not_valid_before(start).not_valid_after(start + 2 * DAY)
        builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(public), False)
        builder = builder.add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.key.public_key()), False
        )
        for extension in extensions:
            builder = builder.add_extension(extension, critical)
        digest = None if isinstance(signer.key, ed25519.Ed25519PrivateKey) else hashes.SHA256()
        self.certificate = builder.sign(signer.key, digest)
        self.pem = self.certificate.public_bytes(Encoding.PEM).decode()
        self.der = self.certificate.public_bytes(Encoding.DER)
        self.chain = [self, *(issuer.chain if issuer and issuer.issuer else ())]

    def sending(self, *others: "Holder") -> "Holder":
        """Replace the certificates that follow its own."""
        self.chain = [self, *others]
        return self

    def write(self, directory: Path) -> str:
        """Write the chain and the key to one file, and return its path."""
        key = self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        path = directory / f"{self.certificate.serial_number}.pem"
        path.write_text("".join(holder.pem for holder in self.chain) + key)
        return str(path)

    def crl(self, *revoked: "Holder", days_left: int = 1) -> str:
        """Return a CRL in PEM."""
        issued = datetime.now(UTC) + (days_left - 2) * DAY
        builder = x509.CertificateRevocationListBuilder(self.name).last_update(issued).next_update(issued + 2 * DAY)
        for holder in revoked:
            entry = x509.RevokedCertificateBuilder(holder.certificate.serial_number).revocation_date(issued)
            builder = builder.add_revoked_certificate(entry.build())
        return builder.sign(self.key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()


class Row(NamedTuple):
    """One login: whether a role with `trusted` as its certificate and with `settings` accepts `client`."""

    name: str
    accepted: bool
    trusted: str
    client: Holder
    settings: dict[str, Any] | None = None

    @property
    def role(self) -> dict[str, Any]:
        return {"certificate": self.trusted, **(self.settings or {})}


def _names(*names: x509.GeneralName) -> x509.SubjectAlternativeName:
    return x509.SubjectAlternativeName(names)


def _custom(oid: str, value: bytes) -> x509.UnrecognizedExtension:
    return x509.UnrecognizedExtension(x509.ObjectIdentifier(oid), value)


ROOT = Holder("CN=root", None, CA)
MIDDLE = Holder("CN=middle", ROOT, CA)
OTHER = Holder("CN=other", None, CA)
WEB = Holder(
    "CN=web.shop.test,OU=ops,OU=sales",
    MIDDLE,
    _names(DNSName("a.test"), DNSName("b.test"), RFC822Name("ann@shop.test"), Uri("spiffe://shop/web")),
    x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH]),
    _custom("1.2.3.1", b"\x0c\x06blue:1"),
    _custom("1.2.3.2", b"\x16\x02eu"),
    _custom("1.2.3.3", b"\x04\x02eu"),
    _custom("1.2.3.4", b"\x1e\x04\x00e\x00u"),
)
PLAIN = Holder("CN=plain", ROOT)
_REVOKED = Holder("CN=revoked", ROOT)
_REVOKED_CA = Holder("CN=revoked CA", ROOT, CA)
CRL = ROOT.crl(_REVOKED, _REVOKED_CA, days_left=-1)

# For each field, the values that accept WEB, and those that refuse it.
_RESTRICTIONS = {
    "allowed_common_names": (
        ["web.shop.test", "x,*.test", "w*.s*t", ""],
        ["WEB.shop.test", "web", "a.test", [""], ","],
    ),
    "allowed_dns_sans": (["b.test", "*"], ["web.shop.test", "?.test"]),
    "allowed_email_sans": (["*@shop.test"], ["bob@*", "a.test"]),
    "allowed_uri_sans": (["spiffe://shop/*"], ["spiffe://shop", "a.test"]),
    "allowed_organizational_units": (["ops", "sal*"], ["dev", "web.shop.test"]),
    "allowed_names": (["web.*", "a.test", "ann@*"], ["spiffe://*", "ops"]),
    "required_extensions": (
        ["1.2.3.1:blue:1", "1.2.3.1:b*,1.2.3.2:eu", "1.2.3.3:*", "1.2.3.4:eu", "2.5.29.17:"],
        ["1.2.3.1:blue", "1.2.3.1:b*,1.2.3.2:us", "1.2.3.3:eu", "1.2.3.9:*"],
    ),
    "token_bound_cidrs": (["127.0.0.0/8"], ["10.0.0.0/8"]),
    "bound_cidrs": (["127.0.0.1/32"], ["10.0.0.0/8"]),
}


def _restriction_rows() -> list[Row]:
    rows = []
    for field, (accepting, refusing) in _RESTRICTIONS.items():
        for value in (*accepting, *refusing):
            rows.append(Row(f"{field}={value}", value in accepting, ROOT.pem, WEB, {field: value}))
    two_names = Holder("CN=last,CN=first", ROOT)
    return [
        *rows,
        Row("one of two restrictions", False, ROOT.pem, WEB, {"allowed_names": "*", "allowed_dns_sans": "x"}),
        Row("no name for *", False, ROOT.pem, PLAIN, {"allowed_dns_sans": "*"}),
        Row("last common name", True, ROOT.pem, two_names, {"allowed_common_names": "last"}),
        Row("first common name", False, ROOT.pem, two_names, {"allowed_common_names": "first"}),
        Row("no common name", False, ROOT.pem, Holder("OU=ops", ROOT)),
    ]


def _single_certificate_rows() -> list[Row]:
    own = Holder("CN=own", None)
    expired = Holder("CN=expired", None, age_days=3)
    return [
        Row("single", True, WEB.pem, WEB),
        Row("single, self-signed", True, own.pem, own),
        Row("single, restricted", False, WEB.pem, WEB, {"allowed_common_names": "x"}),
        Row("single, issued again", False, PLAIN.pem, Holder("CN=plain", ROOT, key=PLAIN.key)),
        Row("single, sent after another", False, WEB.pem, Holder("CN=a", ROOT).sending(WEB)),
        Row("single, followed by its CA", False, WEB.pem + ROOT.pem, PLAIN),
        Row("single, as an issuer", False, own.pem, Holder("CN=a", own)),
        Row("single, expired", False, expired.pem, expired),
        Row("single, revoked", False, _REVOKED.pem, _REVOKED),
    ]


def _below_ca(*extensions: x509.ExtensionType, **options: Any) -> Holder:
    return Holder("CN=a", Holder("CN=issuer", ROOT, *extensions, **options))


def _chain_rows() -> list[Row]:
    last_ca = Holder("CN=last CA", ROOT, x509.BasicConstraints(ca=True, path_length=0))
    cross_signed = Holder("CN=other", ROOT, CA, key=OTHER.key)
    replacement = Holder("CN=revoked CA", ROOT, CA, key=_REVOKED_CA.key)
    accepted = {
        "direct": PLAIN,
        "the CA itself": ROOT,
        "a surplus certificate": Holder("CN=a", MIDDLE).sending(OTHER, ROOT, MIDDLE),
        "cross-signed": Holder("CN=a", OTHER).sending(cross_signed),
        "one of two chains revoked": Holder("CN=a", _REVOKED_CA).sending(_REVOKED_CA, replacement),
        "within the path length": Holder("CN=a", last_ca),
        "loose DER": Holder("CN=a", ROOT, _custom("2.5.29.19", b"\x30\x03\x01\x01\x00")),
        "Ed25519": _below_ca(CA, key=ed25519.Ed25519PrivateKey.generate()),
        "RSA": _below_ca(CA, key=rsa.generate_private_key(65537, 2048)),
    }
    refused = {
        "another CA": Holder("CN=a", OTHER),
        "another CA, with the trusted one appended": Holder("CN=a", OTHER).sending(MIDDLE, ROOT),
        "another CA of the same name": Holder("CN=a", Holder("CN=root", OTHER, CA)),
        "without its intermediate": Holder("CN=a", MIDDLE).sending(),
        "expired": Holder("CN=a", ROOT, age_days=3),
        "not yet valid": Holder("CN=a", ROOT, age_days=-1),
        "for servers": Holder("CN=a", ROOT, SERVERS_ONLY),
        "unknown critical extension": Holder("CN=a", ROOT, _custom("1.2.3.1", b"\x05\x00"), critical=True),
        "revoked": _REVOKED,
        "revoked issuer": Holder("CN=a", _REVOKED_CA),
        "issuer without basic constraints": _below_ca(),
        "issuer that is no CA": _below_ca(x509.BasicConstraints(ca=False, path_length=None)),
        "issuer with unreadable name constraints": _below_ca(CA, _custom("2.5.29.30", b"\x05\x00")),
        "expired issuer": _below_ca(CA, age_days=3),
        "issuer for servers": _below_ca(CA, SERVERS_ONLY),
        "issuer that may not sign certificates": _below_ca(CA, x509.KeyUsage(True, *[False] * 8)),
        "issuer that requires a policy": _below_ca(CA, x509.PolicyConstraints(0, None)),
        "beyond the path length": Holder("CN=a", Holder("CN=deep", last_ca, CA)),
    }
    return [
        *(Row(name, name in accepted, ROOT.pem, client) for name, client in (accepted | refused).items()),
        Row("trusted intermediate", True, MIDDLE.pem, Holder("CN=a", MIDDLE).sending()),
        Row("above the trusted intermediate", False, MIDDLE.pem, PLAIN),
        Row("second CA of a bundle", True, OTHER.pem + ROOT.pem, WEB),
        Row("revoked trusted CA", False, _REVOKED_CA.pem, Holder("CN=a", _REVOKED_CA)),
    ]


def _name_constraint_rows() -> list[Row]:
    network = IPAddress(ipaddress.ip_network("10.0.0.0/8"))
    permitted = [DNSName("shop.test"), RFC822Name("shop.test"), RFC822Name("ann@b.test"), Uri(".shop.test"), network]
    issuer = Holder("CN=constrained", ROOT, CA, x509.NameConstraints(permitted, [DNSName("db.shop.test")]))
    verdicts = {
        DNSName("a.SHOP.test"): True,
        DNSName("workshop.test"): False,
        DNSName("a.db.shop.test"): False,
        DNSName("*.shop.test"): False,
        RFC822Name("bob@shop.test"): True,
        RFC822Name("ann@b.test"): True,
        RFC822Name("bob@b.test"): False,
        Uri("spiffe://a.shop.test/web"): True,
        Uri("spiffe://shop.test/web"): False,
        Uri("urn:a.shop.test"): False,
        IPAddress(ipaddress.ip_address("10.1.1.1")): True,
        IPAddress(ipaddress.ip_address("::1")): False,
    }
    rows = [
        Row(f"name constraints: {name.value}", accepted, ROOT.pem, Holder("CN=a", issuer, _names(name)))
        for name, accepted in verdicts.items()
    ]
    return [*rows, Row("name constraints: a common name with a dot", True, issuer.pem, Holder("CN=user.name", issuer))]


TABLE = [*_restriction_rows(), *_single_certificate_rows(), *_chain_rows(), *_name_constraint_rows()]
