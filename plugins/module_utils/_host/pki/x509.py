# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Certificate helpers that also work with the old cryptography versions in Debian 12 (38) and Ubuntu 22.04.

Those versions cannot load several certificates at once or verify an issuer, and they return times without a time zone.
"""

from __future__ import annotations

import datetime
import traceback
import typing as t

from ..._base import pem
from ..._base.errors import MissingLibrary, NotPossible, RaftError
from ..._base.reading import decode

OLDEST = "3.4"

try:
    import cryptography
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa

    IMPORT_ERROR = ""
except ImportError:
    IMPORT_ERROR = traceback.format_exc()


def require_library() -> None:
    """Raise MissingLibrary if cryptography is missing, or NotPossible if it is too old.

    Call this before writing anything.
    """
    if IMPORT_ERROR:
        raise MissingLibrary("cryptography", IMPORT_ERROR)
    if _numbers(cryptography.__version__) < _numbers(OLDEST):
        raise NotPossible(
            f"the Python library cryptography is too old ({cryptography.__version__} in {cryptography.__path__[0]}); "
            f"nothing was changed. Install {OLDEST} or later for the Python that runs this: pip install "
            f"'cryptography>={OLDEST}'"
        )


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")[:2]]


def load_all(content: bytes) -> list[x509.Certificate]:
    """Return all certificates in PEM data. Raises ValueError if there are none, or if one cannot be parsed."""
    blocks = pem.blocks(decode(content))
    if not blocks:
        raise ValueError("no certificate")
    return [x509.load_pem_x509_certificate(str(block).encode()) for block in blocks]


def not_before(certificate: x509.Certificate) -> datetime.datetime:
    return _moment(certificate, "not_valid_before")


def not_after(certificate: x509.Certificate) -> datetime.datetime:
    return _moment(certificate, "not_valid_after")


def crl_period(pem: bytes) -> tuple[datetime.datetime, datetime.datetime]:
    """Return when a CRL was signed and when it expires. Raises ValueError if it cannot be parsed or has no end."""
    crl = x509.load_pem_x509_crl(pem)
    try:
        return _moment(crl, "last_update"), _moment(crl, "next_update")
    except AttributeError:
        raise ValueError("the CRL has no end") from None


def common_name(certificate: x509.Certificate) -> str:
    """Return the common name of a certificate's subject, or "" if it has none."""
    attributes = certificate.subject.get_attributes_for_oid(x509.OID_COMMON_NAME)
    return str(attributes[0].value) if attributes else ""


def _moment(certificate: x509.Certificate | x509.CertificateRevocationList, name: str) -> datetime.datetime:
    moment = getattr(certificate, f"{name}_utc", None)
    if moment is None:
        moment = getattr(certificate, name).replace(tzinfo=datetime.timezone.utc)
    return t.cast(datetime.datetime, moment)


def lacks_root(authorities: t.Collection[x509.Certificate]) -> bool:
    """Return whether a CA file has certificates, but only intermediate ones."""
    return bool(authorities) and all(authority.subject != authority.issuer for authority in authorities)


def issued_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    """Return whether `issuer` signed `certificate`, checking both the name and the signature."""
    try:
        if hasattr(certificate, "verify_directly_issued_by"):
            certificate.verify_directly_issued_by(issuer)
            return True
        return certificate.issuer == issuer.subject and _verified(certificate, issuer.public_key())
    except UnsupportedAlgorithm as exc:
        raise RaftError(
            f"cryptography {cryptography.__version__} cannot check a certificate ({exc}); install 42 or later"
        ) from exc
    except (InvalidSignature, ValueError, TypeError):
        return False


def _verified(certificate: x509.Certificate, key: t.Any) -> bool:
    """Verify the certificate's signature with `key`. Raises InvalidSignature, or UnsupportedAlgorithm for RSA-PSS."""
    signed = (certificate.signature, certificate.tbs_certificate_bytes)
    if isinstance(key, rsa.RSAPublicKey):
        key.verify(*signed, padding.PKCS1v15(), t.cast(t.Any, certificate.signature_hash_algorithm))
    elif isinstance(key, ec.EllipticCurvePublicKey):
        key.verify(*signed, ec.ECDSA(t.cast(t.Any, certificate.signature_hash_algorithm)))
    else:
        key.verify(*signed)
    return True


def host_names(certificate: x509.Certificate) -> list[str]:
    """Return the DNS names and IP addresses for which a certificate is valid."""
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return []
    return [*names.get_values_for_type(x509.DNSName), *map(str, names.get_values_for_type(x509.IPAddress))]


def describe_certificate(pem: str) -> tuple[float | None, list[str], float | None]:
    """Return the expiry, the names and the lifetime of the first certificate in `pem`.

    The times are None if it cannot be read.
    """
    try:
        require_library()
        certificate = load_all(pem.encode())[0]
        expiry = not_after(certificate).timestamp()
        return expiry, host_names(certificate), expiry - not_before(certificate).timestamp()
    except (RaftError, ValueError):
        return None, [], None
