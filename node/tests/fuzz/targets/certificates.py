# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for CSRs and node_ids.

The result is a certificate for exactly that key and name, or a CertificateError.
"""

from __future__ import annotations

import base64

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from holdfast.cluster.ca import CertificateError, ClusterCa, public_bytes

CA = ClusterCa.generate("fuzz")


def _pem(der: bytes) -> str:
    body = base64.encodebytes(der).decode()
    return f"-----BEGIN CERTIFICATE REQUEST-----\n{body}-----END CERTIFICATE REQUEST-----\n"


def one(data: bytes) -> None:
    kind, _, rest = data.partition(b"\n")
    request = _pem(rest) if kind.startswith(b"d") else rest.decode("utf-8", "replace")
    name = kind[1:].decode("utf-8", "replace")
    CA.trusted_by(request)
    try:
        signed = x509.load_pem_x509_certificate(CA.sign(request, name).encode())
    except CertificateError:
        return
    key = signed.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    assert key == public_bytes(request)
    assert [part.value for part in signed.subject] == [name]
