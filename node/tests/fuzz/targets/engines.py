# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for the PKI, SSH and transit engines. A request succeeds or gets a 400, and the mount works afterwards.

An input describes one change to a valid request, so the corpus holds no keys. Its first six bytes choose the request,
the field, the kind of change, its position (two bytes) and the length to replace. The rest is the new content.
"""

from __future__ import annotations

import base64
import ipaddress
import json
from collections.abc import Callable
from datetime import datetime
from functools import partial
from typing import Any, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from holdfast.engines.asymmetric import private_bytes
from holdfast.engines.pki.encoding import SEQUENCE, element, pem, pem_blocks
from holdfast.engines.pki.paths import Pki
from holdfast.engines.ssh.certificates import SshKey
from holdfast.engines.ssh.paths import Ssh
from holdfast.engines.transit.paths import Transit
from holdfast.engines.transit.versions import to_base64
from tests.fuzz.play import play
from tests.mounts import Mounted
from tests.unit.conftest import make_node

ROUTES = {engine.kind: engine.routes for engine in (Pki, Ssh, Transit)}
KEY = ed25519.Ed25519PrivateKey.from_private_bytes(bytes(32))
KEYS = (KEY, ec.derive_private_key(7, ec.SECP256R1()), rsa.generate_private_key(65537, 2048))
VALUES: list[Any] = [
    *(None, True, 0, -1, 1, 224, 2**31, 2**63 - 1, 10**30, 0.5, 1e300, [], {}, [""], [None], [[]], [{}], {"": {}}),
    *(
        "",
        " ",
        ",",
        "*",
        "@",
        "a@",
        "é",
        "\0",
        "a" * 300,
        "{{",
        "{",
        "[",
        "2562047h",
        "1ns",
        "1.2",
        "1.2;UTF8:",
        "::/0",
    ),
    *("9999-12-31T23:59:59Z", "0001-01-01T00:00:00+01:00", "1950-01-01T00:00:00Z", "http://[", "1.2,1.2", "jws"),
]
NODE = make_node()


class Encoded(NamedTuple):
    """A field that is changed before it is encoded."""

    content: bytes
    encode: Callable[[bytes], str] = to_base64


def _signed(label: str, body: bytes) -> str:
    algorithm = bytes.fromhex("300506032b6570")
    return pem(label, element(SEQUENCE, body + algorithm + element(3, b"\0" + KEY.sign(body))))


def _block(text: bytes) -> Encoded:
    ((label, der),) = pem_blocks(text.decode(), "")
    return Encoded(der, partial(pem, label))


def _x509() -> tuple[Encoded, Encoded, Encoded]:
    """Return a CSR, a CA and a leaf.

    They are signed after a change, so that it gets past the check of the signature.
    """
    name = x509.Name.from_rfc4514_string("CN=a.example.com,UID=ada,O=a+OU=b,C=DE")
    names = [
        x509.DNSName("*.example.com"),
        x509.RFC822Name("ada@example.com"),
        x509.UniformResourceIdentifier("spiffe://example.com/a"),
        x509.IPAddress(ipaddress.ip_address("192.0.2.1")),
        x509.OtherName(x509.ObjectIdentifier("1.2.3"), b"\x0c\x01a"),
    ]
    values = (x509.SubjectAlternativeName(names), x509.SubjectKeyIdentifier(b"id"), x509.BasicConstraints(True, 2))
    extensions: list[Any] = [x509.Extension(value.oid, False, value) for value in values]
    csr = x509.CertificateSigningRequestBuilder(name, extensions).sign(KEY, None)
    times = datetime(2020, 1, 1), datetime(2120, 1, 1)
    ca, leaf = (
        x509.CertificateBuilder(name, name, KEY.public_key(), count, *times, extensions[:count]).sign(KEY, None)
        for count in (3, 2)
    )
    return (
        Encoded(csr.tbs_certrequest_bytes, partial(_signed, "CERTIFICATE REQUEST")),
        Encoded(ca.tbs_certificate_bytes, partial(_signed, "CERTIFICATE")),
        Encoded(leaf.tbs_certificate_bytes, partial(_signed, "CERTIFICATE")),
    )


Step = tuple[str, dict[str, Any] | None]  # A path with its body, or with None for a read.


def _pki() -> list[list[Step]]:
    (csr, ca, leaf), private = _x509(), _block(private_bytes(KEY))
    allowed = {f"allowed_{name}": "*" for name in ("uri_sans", "other_sans", "user_ids", "serial_numbers")}
    role = {"allow_any_name": True, "key_type": "any", "policy_identifiers": '[{"oid":"1.2","notice":"a"}]', **allowed}
    named = {"common_name": "a.example.com", "alt_names": "bü.example.com,a@b.c", "key_type": "ed25519", "ttl": "1h"}
    start: list[Step] = [("keys/import", {"pem_bundle": private}), ("config/ca", {"pem_bundle": ca})]
    uses: list[list[Step]] = [
        [("roles/a", role), ("sign/a", {"csr": csr}), ("issue/a", named)],
        [("config/urls", {"crl_distribution_points": "http://a/{{issuer_id}}"}), ("sign-verbatim", {"csr": csr})],
        [("issuer/default", {}), ("root/sign-intermediate", {"csr": csr, "use_csr_values": True})],
        [("root/generate/internal", named), ("intermediate/generate/internal", named), ("config/auto-tidy", {})],
        [
            ("config/crl", {}),
            ("revoke-with-key", {"certificate": leaf, "private_key": private}),
            ("tidy", {"tidy_revoked_certs": True, "tidy_cert_store": True}),
        ],
    ]
    return [[*start, *steps, ("crl", None)] for steps in uses] + [
        [("keys/import", {"pem_bundle": _block(private_bytes(key))}), ("root/generate/existing", named), ("crl", None)]
        for key in KEYS[1:]
    ]


def _ssh(key: Any) -> list[Step]:
    public = Encoded(SshKey.of(key.public_key()).blob)
    private = _block(key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()))
    return [
        ("config/ca", {"public_key": public, "private_key": private}),
        ("roles/a", {"key_type": "ca", "allow_user_certificates": True, "allowed_users": "*", "default_user": "a"}),
        ("sign/a", {"public_key": public, "critical_options": {"a": "b"}}),
    ]


async def _transit(mount: Mounted, kind: str) -> list[Step]:
    about = await mount.write(f"keys/{kind}", type=kind, exportable=True, allow_plaintext_backup=True)
    backup = json.loads(base64.b64decode((await mount.read(f"backup/{kind}"))["backup"]))
    steps: list[Step] = [("restore/a", {"backup": backup}), ("keys/a/config", {})]
    for forward, back, given, result, works in (
        ("encrypt", "rewrap", "plaintext", "ciphertext", about["supports_encryption"]),
        ("sign", "verify", "input", "signature", about["supports_signing"]),
        ("hmac", "verify", "input", "hmac", not about["supports_signing"]),
    ):
        if works:
            text = (await mount.write(f"{forward}/{kind}", **{given: "YQ=="}))[result].removeprefix("vault:v1:")
            made = Encoded(base64.b64decode(text), lambda content: f"vault:v1:{to_base64(content)}")
            steps.append((f"{forward}/a", {"batch_input": [{given: "YQ==", "key_version": 1, "reference": ""}]}))
            steps.append((f"{back}/a", {result: made, "input": "YQ=="}))
    return [*steps, ("export/hmac-key/a", None)]


async def _scripts() -> list[tuple[str, list[Step]]]:
    """Return series of requests that succeed on a new mount, each with the type of that mount."""
    await NODE.init(1, 1)
    await NODE.unseal()
    mount = await Mounted.new(NODE, "transit")
    found = [("pki", steps) for steps in _pki()] + [("ssh", _ssh(key)) for key in KEYS]
    found += [
        ("transit", await _transit(mount, kind)) for kind in ("aes256-gcm96", "ed25519", "ecdsa-p256", "rsa-2048")
    ]
    for kind, steps in found:
        await _run(kind, steps, (200, 202, 204))
    return found


def _sent(name: str, value: Any) -> Any:
    if isinstance(value, Encoded):
        return value.encode(value.content)
    return to_base64(json.dumps(value).encode()) if name == "backup" else value


async def _run(kind: str, steps: list[Step], expected: tuple[int, ...]) -> None:
    await NODE.done("POST", "sys/mounts/fuzz", {"type": kind})
    try:
        for path, body in steps:
            sent = {name: _sent(name, value) for name, value in (body or {}).items()}
            status, answer = await NODE.call("GET" if body is None else "POST", f"fuzz/{path}", sent)
            assert status in expected, (path, sent, answer)
            if status == 400:
                break
    finally:
        await NODE.done("DELETE", "sys/mounts/fuzz")


def _changed(value: Any, how: int, at: int, length: int, new: bytes) -> Any:
    def spliced(old: bytes) -> bytes:
        start = at % (len(old) + 1)
        return old[:start] + new + old[start + (length if how & 4 else len(new)) :]

    if isinstance(value, dict | list) and value and how % 7:
        places, copy = list(value if isinstance(value, dict) else range(len(value))), value.copy()
        at, index = divmod(at, len(places))
        copy[places[index]] = _changed(value[places[index]], how + 8, at, length, new)
        return copy
    if isinstance(value, Encoded) and how % 4:
        return value._replace(content=spliced(value.content))
    if how & 128:
        return spliced(str(_sent("", value)).encode()).decode(errors="replace")
    return VALUES[length % len(VALUES)]


REQUESTS = [
    (kind, steps, at) for kind, steps in play(_scripts()) for at, step in enumerate(steps) if step[1] is not None
]


def one(data: bytes) -> None:
    request, field, how, high, low, length = data[:6].ljust(6, b"\0")
    kind, steps, at = REQUESTS[request % len(REQUESTS)]
    path, body = steps[at][0], dict(steps[at][1] or {})
    route: Any = ROUTES[kind].find(path)[0]
    names = sorted(body if body and field < 128 else route.parameter_names)
    name = names[field % len(names)]
    body[name] = _changed(body.get(name, ""), how, high << 8 | low, length, data[6:])
    play(_run(kind, [*steps[:at], (path, body), *steps[at + 1 :]], (200, 202, 204, 400)))
