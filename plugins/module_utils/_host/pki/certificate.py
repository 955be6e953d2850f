# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A small CA for the API listeners, built on the cryptography library.

Keys are EC P-256. A renewal keeps the key, so certificates stay valid when their CA is renewed.
"""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import ipaddress
import os
import re
import typing as t

from ..._base import pem, secret_files
from ..._base.durable import write_credential
from ..._base.errors import KeyStoreError, RaftError, os_error_as
from ..._base.reading import decode
from . import x509 as pki_x509
from .x509 import issued_by, not_after, not_before

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID
except ImportError:
    pass  # reported by x509.require_library

MAX_COMMON_NAME_LENGTH = 64  # characters (RFC 5280, ub-common-name)
MAX_VALID_DAYS = 36500
CLOCK_SKEW = datetime.timedelta(minutes=5)
EXPOSED = 0o026  # mode bits that make a key unsafe; group read access is allowed for services
EXPIRES_SOON = "expires soon"
KEY_MODE = "mode of the key"


@dataclasses.dataclass(frozen=True)
class CertificateSpec:
    """The desired properties of a certificate. Raises RaftError for invalid values.

    `usage` is `ca`, `server` or `client`. `names` are `DNS:...` and `IP:...` entries. They identify the subject, so a
    long `common_name` is simply truncated. With `renew_expired_ca`, an expired CA is renewed instead of refused.
    """

    usage: str
    common_name: str
    names: tuple[str, ...]
    valid_days: int
    renew_before_days: int
    renew_expired_ca: bool = False

    def __post_init__(self) -> None:
        if not self.common_name:
            raise RaftError("a certificate needs a common name")
        if not 0 < self.valid_days <= MAX_VALID_DAYS:
            raise RaftError(f"a certificate can be valid for 1 to {MAX_VALID_DAYS} days, not {self.valid_days}")
        object.__setattr__(self, "common_name", self.common_name[:MAX_COMMON_NAME_LENGTH])


@dataclasses.dataclass(frozen=True)
class CertificatePaths:
    """The files of a certificate and of the CA that signs it. A CA signs itself."""

    cert: str
    key: str
    ca_cert: str
    ca_key: str


@dataclasses.dataclass(frozen=True)
class Finding:
    """The result of comparing an existing certificate with the desired one.

    `description` has its fields, for a diff, and `reasons` lists its problems. Every problem but KEY_MODE needs a new
    certificate.
    """

    description: dict[str, t.Any]
    reasons: tuple[str, ...]


def normal_names(names: t.Sequence[str]) -> tuple[str, ...]:
    """Return the names normalised and sorted. Raises RaftError for a name that is not a valid `DNS:` or `IP:` entry."""
    normalised = set()
    for name in names:
        kind, _colon, value = name.partition(":")
        if kind == "DNS" and value:
            try:
                host = value.lower()
                if not value.isascii():
                    host = host.encode("idna").decode()
                normalised.add(f"DNS:{host}")
            except ValueError:
                raise RaftError(f"{name!r} is not a host name") from None
        elif kind == "IP":
            try:
                normalised.add(f"IP:{ipaddress.ip_address(value)}")
            except ValueError:
                raise RaftError(f"{name!r} is not an IP address") from None
        else:
            raise RaftError(f"{name!r} is not a valid subject alternative name; write DNS:host or IP:address")
    return tuple(sorted(normalised))


def inspect(paths: CertificatePaths, wanted: CertificateSpec, now: datetime.datetime) -> Finding:
    """Compare the existing certificate and key with `wanted`."""
    key = load_key(paths.key)
    certificate = load_certificate(paths.cert)
    reasons = []
    if key is None:
        reasons.append("no key")
    elif _exposed(paths.key):
        reasons.append(KEY_MODE)
    if certificate is None:
        return Finding({}, (*reasons, "no certificate"))
    issuer = certificate if wanted.usage == "ca" else load_certificate(paths.ca_cert)
    description = describe(certificate)
    if key is not None and _public(key.public_key()) != _public(certificate.public_key()):
        reasons.append("certificate of another key")
    if issuer is None or not issued_by(certificate, issuer):
        reasons.append("not signed by this CA")
    for name, value in (("common_name", wanted.common_name), ("names", list(wanted.names)), ("usage", wanted.usage)):
        if description[name] != value:
            reasons.append(f"other {name}")
    if not_before(certificate) > now:
        reasons.append("not yet valid")
    if not_after(certificate) - now < datetime.timedelta(days=wanted.renew_before_days):
        reasons.append(EXPIRES_SOON)
    return Finding(description, tuple(reasons))


def require_usable_ca(paths: CertificatePaths, wanted: CertificateSpec, now: datetime.datetime) -> None:
    """Raise RaftError if the CA exists but cannot sign now.

    It is never replaced automatically, because clients trust it.
    """
    if wanted.usage == "ca":
        path = paths.cert
        key_path = paths.key
    else:
        path = paths.ca_cert
        key_path = paths.ca_key
    ca = load_certificate(path)
    if ca is None:
        return
    advice = (
        f"move {path} away to have a new one issued with the key {key_path}, and give the new one to every client (the "
        "playbook build then needs holdfast_pki_new_ca=true)"
    )
    is_renewed = wanted.renew_expired_ca and not_after(ca) <= now
    if validity_error(ca, now) and not is_renewed:
        raise RaftError(f"the CA {path} {validity_error(ca, now)}; correct the clock, or {advice}")
    key = load_key(key_path)
    if key is None or _public(key.public_key()) != _public(ca.public_key()):
        problem = "is missing" if key is None else "does not belong to it"
        if wanted.usage == "ca" and os.path.exists(f"{os.path.splitext(path)[0]}-next.pem"):
            raise RaftError(
                f"the CA rotation in {path} was interrupted; run holdfast_rotate=ca_switch again to finish it"
            )
        raise RaftError(
            f"the key {key_path} of the CA {path} {problem}; bring the right key back from a backup, or {advice}"
        )


def validity_error(certificate: x509.Certificate, now: datetime.datetime) -> str:
    """Return a phrase such as "expired at ..." if the certificate is not valid at `now`, or "" if it is."""
    if not_before(certificate) > now:
        return (
            f"is not valid before {_timestamp(not_before(certificate))}, and the controller's clock says "
            f"{_timestamp(now)}"
        )
    if not_after(certificate) <= now:
        return f"expired at {_timestamp(not_after(certificate))}, and the controller's clock says {_timestamp(now)}"
    return ""


def validation_errors(certificate: bytes, key: bytes, ca: bytes, now: datetime.datetime) -> list[str]:
    """Return the problems with a server's certificate, its key and its CA, all in PEM.

    The certificate may be followed by its chain.

    As in Go clients, every certificate in `ca` is a trust anchor. An empty `ca` is not checked.
    """
    chain = certificates_in(certificate)
    anchors = certificates_in(ca)
    if not chain:
        return [f"the certificate {form(certificate)}"]
    problems = []
    if error := validity_error(chain[0], now):
        problems.append(f"the certificate {error}")
    try:
        public = _public(_private_key(key).public_key())
        if public != _public(chain[0].public_key()):
            if any(public == _public(other.public_key()) for other in chain):
                return [
                    f"its file begins with the certificate of {_quoted_name(chain[0].subject)}, and the server's own "
                    "must come first"
                ]
            problems.append("the key does not belong to the certificate")
    except (ValueError, TypeError, UnsupportedAlgorithm):
        problems.append(f"the key {form(key)}")
    if not ca:
        return problems
    if not anchors:
        return [*problems, f"the CA {form(ca)}"]
    return problems + _untrusted(chain, anchors, now)


MISSING = "is missing"
DAMAGED = "is damaged, or is not PEM"
# Patterns that recognise a file in the wrong format, each with its message. FILE stands for the file's name.
FORMS = (
    (r"\A\s*\Z", MISSING),
    (
        r"\A\x30.{1,5}\x02\x01\x03",
        "is PKCS#12: openssl pkcs12 -in FILE -nodes -out NEW writes both certificate and key to one file",
    ),
    (
        r"\A\x30.{1,5}\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07",
        "is PKCS#7: openssl pkcs7 -inform DER -print_certs -in FILE -out NEW",
    ),
    (r"\A\x30.{1,5}\x02\x01[\x00\x01]", "is DER: openssl pkey -inform DER -in FILE -out NEW"),
    (r"\A\x30[\x80-\x84]", "is DER: openssl x509 -inform DER -in FILE -out NEW"),
    (r"^-----BEGIN (?:PKCS7|CMS)-", "is PKCS#7: openssl pkcs7 -print_certs -in FILE -out NEW"),
    (r"^-----BEGIN (?:NEW )?CERTIFICATE REQUEST-", "is only a certificate request, which a CA has to sign"),
    (
        r"^-----BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED",
        "has a passphrase, and no server can ask for it: openssl pkey -in FILE -out NEW",
    ),
    (
        r"^-----BEGIN OPENSSH PRIVATE KEY-",
        "has the form of OpenSSH, which no server reads: openssl genpkey makes a new one for another certificate",
    ),
    (
        r"^-----BEGIN TRUSTED ",
        "has trust settings, which servers do not read: openssl x509 -in FILE -out NEW",
    ),
)


def form(content: bytes) -> str:
    """Return a phrase that explains why `content` has no readable PEM certificate or key."""
    text = decode(content)
    for pattern, explanation in FORMS:
        subject = text if "BEGIN" in pattern else content.decode("latin-1")
        if re.search(pattern, subject, re.DOTALL | re.MULTILINE):
            return explanation
    return DAMAGED


def _private_key(content: bytes) -> t.Any:
    return serialization.load_pem_private_key(pem.only(decode(content), pem.KEY).encode(), password=None)


def _quoted_name(name: x509.Name) -> str:
    return f'"{name.rfc4514_string()}"'


def _issuer_among(candidates: list[x509.Certificate], certificate: x509.Certificate) -> x509.Certificate | None:
    """Return the first candidate that has issued `certificate`, other than itself."""
    for candidate in candidates:
        if candidate is not certificate and issued_by(certificate, candidate):
            return candidate
    return None


def _untrusted(chain: list[x509.Certificate], anchors: list[x509.Certificate], now: datetime.datetime) -> list[str]:
    """Return why `chain` does not lead to a trust anchor through currently valid certificates, or [] if it does."""
    current = chain[0]
    for _step in chain:
        if current in anchors:
            return []
        signers = [ca for ca in anchors if issued_by(current, ca)]
        if any(not validity_error(ca, now) for ca in signers):
            return []
        if signers:
            return [f"the CA {validity_error(signers[0], now)}"]
        intermediate = _issuer_among(chain[1:], current)
        if intermediate is None:
            break
        if validity_error(intermediate, now):
            return [f"the intermediate CA {validity_error(intermediate, now)}"]
        current = intermediate
    if current.issuer in [ca.subject for ca in anchors]:
        return ["the certificate was signed by another CA of the same name"]
    if pki_x509.lacks_root(anchors):
        return [
            f"the certificate was not signed by the CA, but by {_quoted_name(chain[0].issuer)}. The CA file has only "
            "an intermediate CA, so name the root: add the root's certificate to that file (holdfast_ca_cert), append "
            "the new intermediate to the server's certificate, and give the root to all clients"
        ]
    return [
        f"the certificate was not signed by the CA, but by {_quoted_name(current.issuer)}: if that is an intermediate "
        "CA, its certificate must follow the server's own in the same file"
    ]


def certificates_in(content: bytes) -> list[x509.Certificate]:
    """Return all certificates in PEM data, or [] if it cannot be parsed."""
    try:
        return pki_x509.load_all(content)
    except ValueError:
        return []


def pem_of(certificates: t.Sequence[x509.Certificate]) -> bytes:
    return b"".join(certificate.public_bytes(serialization.Encoding.PEM) for certificate in certificates)


def _timestamp(moment: datetime.datetime) -> str:
    return moment.strftime("%Y-%m-%dT%H:%M:%SZ")


def issue(paths: CertificatePaths, wanted: CertificateSpec, now: datetime.datetime, new_key: bool = False) -> None:
    """Issue a certificate. An existing key is reused unless `new_key` is set.

    Each file is written atomically, and a new key gets mode 0600. It is encrypted if the old key or the CA's key is.
    """
    key = None if new_key else load_key(paths.key)
    if key is None:
        key = ec.generate_private_key(ec.SECP256R1())
        # Other programs read a client's key, so one that the operator has left plain stays plain.
        keeps_form = wanted.usage == "client" and os.path.exists(paths.key)
        secret_files.write(paths.key, _pem_of(key), like="" if keeps_form else paths.ca_key)
    elif _exposed(paths.key):
        _restrict_mode(paths.key)
    if wanted.usage == "ca":
        ca_key = key
        ca_name = _name(wanted.common_name)
    else:
        signer = load_key(paths.ca_key)
        ca = load_certificate(paths.ca_cert)
        if signer is None or ca is None:
            raise RaftError(f"no CA in {paths.ca_cert} and {paths.ca_key}; make it first, with usage=ca")
        ca_key = signer
        ca_name = ca.subject
    # During a CA rotation, the CA's file also contains the other trusted CA.
    other_cas = []
    if wanted.usage == "ca":
        other_cas = certificates_in(_content(paths.cert) or b"")[1:]
    certificate = _certificate(wanted, key, ca_key, ca_name, now)
    write_credential(paths.cert, pem_of([certificate, *other_cas]), 0o644)


def keep(
    paths: CertificatePaths, wanted: CertificateSpec, now: datetime.datetime, check_mode: bool, new_key: bool = False
) -> tuple[list[str], dict[str, t.Any], dict[str, t.Any]]:
    """Create or renew a certificate unless it already matches `wanted`. Raises RaftError.

    Returns the reasons for the change, and the certificate's description before and after it. A key that others can
    read only has its mode fixed. With `new_key`, a reissued certificate also gets a new key.
    """
    if wanted.renew_before_days >= wanted.valid_days:
        raise RaftError("renew_before_days must be less than valid_days, or every run would make a new certificate")
    require_usable_ca(paths, wanted, now)
    finding = inspect(paths, wanted, now)
    if set(finding.reasons) <= {KEY_MODE}:
        if finding.reasons and not check_mode:
            _restrict_mode(paths.key)
        return list(finding.reasons), finding.description, finding.description
    if not check_mode:
        issue(paths, wanted, now, new_key)
        return list(finding.reasons), finding.description, inspect(paths, wanted, now).description
    not_after = _timestamp(now + datetime.timedelta(days=wanted.valid_days))
    after = {
        "common_name": wanted.common_name,
        "names": list(wanted.names),
        "usage": wanted.usage,
        "not_after": not_after,
    }
    return list(finding.reasons), finding.description, after


def describe(certificate: x509.Certificate) -> dict[str, t.Any]:
    """Return the fields of a certificate that a diff shows."""
    names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return {
        "common_name": names[0].value if names else "",
        "names": _names_in(certificate),
        "usage": _usage_of(certificate),
        "not_after": _timestamp(not_after(certificate)),
    }


def load_key(path: str) -> ec.EllipticCurvePrivateKey | None:
    """Load a private key, or return None if the file is missing. Raises KeyStoreError if the file has no usable key."""
    content = _content(path)
    if content is None:
        return None
    try:
        key = _private_key(content)
    except (ValueError, TypeError, UnsupportedAlgorithm):
        raise KeyStoreError(
            f"{path} contains no unencrypted PEM key; move it away and a new key will be generated"
        ) from None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise KeyStoreError(
            f"{path} contains a key that is not an elliptic-curve key; move it away and a new key will be generated"
        )
    return key


def load_certificate(path: str) -> x509.Certificate | None:
    """Load a certificate, or return None if the file is missing or invalid.

    Unlike a key, a certificate can be reissued.
    """
    return next(iter(certificates_in(_content(path) or b"")), None)


def _certificate(
    wanted: CertificateSpec, key: t.Any, ca_key: t.Any, ca_name: x509.Name, now: datetime.datetime
) -> x509.Certificate:
    ca = wanted.usage == "ca"
    builder = (
        x509.CertificateBuilder()
        .subject_name(_name(wanted.common_name))
        .issuer_name(ca_name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - CLOCK_SKEW)
        .not_valid_after(now + datetime.timedelta(days=wanted.valid_days))
        .add_extension(x509.BasicConstraints(ca=ca, path_length=0 if ca else None), critical=True)
        .add_extension(_key_usage(ca), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False)
    )
    if not ca:
        purpose = ExtendedKeyUsageOID.SERVER_AUTH if wanted.usage == "server" else ExtendedKeyUsageOID.CLIENT_AUTH
        builder = builder.add_extension(x509.ExtendedKeyUsage([purpose]), critical=False)
    if wanted.names:
        names = [_general_name(name) for name in wanted.names]
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    return builder.sign(ca_key, hashes.SHA256())


def _key_usage(ca: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not ca,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=ca,
        crl_sign=ca,
        encipher_only=False,
        decipher_only=False,
    )


def _general_name(name: str) -> x509.GeneralName:
    kind, _colon, value = name.partition(":")
    return x509.DNSName(value) if kind == "DNS" else x509.IPAddress(ipaddress.ip_address(value))


def _names_in(certificate: x509.Certificate) -> list[str]:
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return []
    hosts = [f"DNS:{name.lower()}" for name in names.get_values_for_type(x509.DNSName)]
    addresses = [f"IP:{address}" for address in names.get_values_for_type(x509.IPAddress)]
    return sorted(hosts + addresses)


def _usage_of(certificate: x509.Certificate) -> str:
    with contextlib.suppress(x509.ExtensionNotFound):
        if certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca:
            return "ca"
        usages = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
        return "server" if ExtendedKeyUsageOID.SERVER_AUTH in usages else "client"
    return "none"


def _name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _public(key: t.Any) -> bytes:
    encoding = serialization.Encoding.DER
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    return t.cast(bytes, key.public_bytes(encoding, form))


def _pem_of(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def _exposed(key: str) -> bool:
    """Return whether a plain key file is readable by other users, or writable by anyone but its owner."""
    return bool(os.stat(key).st_mode & EXPOSED) and not secret_files.is_encrypted(key)


def _restrict_mode(key: str) -> None:
    with os_error_as(KeyStoreError, f"others may read or change the key {key}, and its mode cannot be changed"):
        os.chmod(key, 0o600)


def _content(path: str) -> bytes | None:
    try:
        return secret_files.read(path)
    except FileNotFoundError:
        return None
    except OSError as exc:
        raise KeyStoreError(f"{path} cannot be read: {exc.strerror}") from exc
