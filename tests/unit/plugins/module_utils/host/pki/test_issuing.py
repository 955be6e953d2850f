# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the issuing and the validation of single certificates."""

from __future__ import annotations

import datetime
import os
import pathlib
import ssl
import stat
import typing as t

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    pkcs7,
    pkcs12,
)
from cryptography.x509.oid import NameOID

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate as pki_certificate


def certificate_faults(certificate: str, key: str, ca: str = "") -> list[str]:
    return pki_certificate.validation_errors(
        *(text.encode() for text in (certificate, key, ca)), datetime.datetime.now(datetime.timezone.utc)
    )


def described(params: dict[str, t.Any]) -> tuple[pki_certificate.CertificatePaths, pki_certificate.CertificateSpec]:
    paths = pki_certificate.CertificatePaths(
        params["path"], params["privatekey_path"], params.get("ca_cert", ""), params.get("ca_key", "")
    )
    names = pki_certificate.normal_names(params.get("subject_alt_names", []))
    days = params.get("valid_days", 365), params.get("renew_before_days", 30)
    return paths, pki_certificate.CertificateSpec(params["usage"], params["common_name"], names, *days)


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    reasons, before, after = pki_certificate.keep(*described(params), at(0), check)
    return {"changed": bool(reasons), "reasons": reasons, "diff": {"before": before, "after": after}}


@pytest.fixture
def ca(tmp_path: pathlib.Path) -> dict[str, t.Any]:
    return {
        "path": str(tmp_path / "ca.pem"),
        "privatekey_path": str(tmp_path / "ca.key"),
        "usage": "ca",
        "common_name": "test CA",
        "valid_days": 3650,
    }


@pytest.fixture
def server(tmp_path: pathlib.Path, ca: dict[str, t.Any]) -> dict[str, t.Any]:
    run(ca)
    return {
        "path": str(tmp_path / "n1.pem"),
        "privatekey_path": str(tmp_path / "n1.key"),
        "usage": "server",
        "ca_cert": ca["path"],
        "ca_key": ca["privatekey_path"],
        "common_name": "n1",
        "subject_alt_names": ["IP:127.0.0.1", "DNS:Localhost", "IP:0:0:0:0:0:0:0:1"],
    }


def test_issuing_a_certificate_is_idempotent(server: dict[str, t.Any]) -> None:
    predicted = run(server, check=True)
    assert not os.path.exists(server["path"])
    result = run(server)
    assert result["changed"]
    assert result["reasons"] == predicted["reasons"] == ["no key", "no certificate"]
    assert result["diff"]["after"]["names"] == ["DNS:localhost", "IP:127.0.0.1", "IP:::1"]
    assert predicted["diff"]["after"]["names"] == result["diff"]["after"]["names"]
    assert stat.S_IMODE(os.stat(server["privatekey_path"]).st_mode) == 0o600
    again = run(server)
    assert not again["changed"]
    assert again["diff"]["before"] == again["diff"]["after"]


def test_openssl_accepts_the_chain(ca: dict[str, t.Any], server: dict[str, t.Any]) -> None:
    run(server)
    context = ssl.create_default_context(cafile=ca["path"])
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    listener = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    listener.load_cert_chain(server["path"], server["privatekey_path"])
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = context.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    other = listener.wrap_bio(outgoing, incoming, server_side=True)
    for _turn in range(4):
        for side in (client, other):
            try:
                side.do_handshake()
            except ssl.SSLWantReadError:
                continue
    assert client.getpeercert()["subject"] == ((("commonName", "n1"),),)  # type: ignore[index]


@pytest.mark.parametrize(
    ("extra", "reason"),
    [
        ({"subject_alt_names": ["DNS:other"]}, "other names"),
        ({"common_name": "n2"}, "other common_name"),
        ({"usage": "client"}, "other usage"),
        ({"renew_before_days": 364, "valid_days": 366}, None),
        ({"renew_before_days": 366, "valid_days": 400}, "expires soon"),
    ],
)
def test_a_certificate_is_reissued_when_its_options_change(
    server: dict[str, t.Any], extra: dict[str, t.Any], reason: str | None
) -> None:
    run(server)
    key = pathlib.Path(server["privatekey_path"]).read_bytes()
    result = run({**server, **extra})
    assert result["reasons"] == ([reason] if reason else [])
    assert pathlib.Path(server["privatekey_path"]).read_bytes() == key
    assert not run({**server, **extra})["changed"]


def at(days: float) -> datetime.datetime:
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)


def issued(params: dict[str, t.Any], when: datetime.datetime) -> None:
    """Issue the files as if the current time were `when`."""
    pki_certificate.issue(*described(params), when)


def test_a_certificate_that_is_not_yet_valid_is_reissued(server: dict[str, t.Any]) -> None:
    issued(server, at(30))
    assert run(server, check=True)["reasons"] == ["not yet valid"]
    assert run(server)["reasons"] == ["not yet valid"]
    assert not run(server)["changed"]


def test_validity_starts_slightly_in_the_past(server: dict[str, t.Any]) -> None:
    run(server)
    start = x509.load_pem_x509_certificate(pathlib.Path(server["path"]).read_bytes()).not_valid_before_utc
    assert datetime.timedelta(minutes=4) < at(0) - start < datetime.timedelta(minutes=10)


@pytest.mark.parametrize(("days", "text"), [(1, "is not valid before"), (-3651, "expired at")])
def test_a_ca_that_is_not_valid_now_is_refused_not_replaced(
    server: dict[str, t.Any], ca: dict[str, t.Any], days: float, text: str
) -> None:
    issued(ca, at(days))
    before = pathlib.Path(ca["path"]).read_bytes()
    for wish in (ca, server):
        with pytest.raises(RaftError, match=rf"the CA .*ca\.pem {text}.*the controller's clock says"):
            run(wish)
    assert pathlib.Path(ca["path"]).read_bytes() == before
    assert not os.path.exists(server["path"])


@pytest.mark.parametrize("fault", ["is missing", "does not belong to it"])
def test_a_ca_without_its_key_is_refused_not_replaced(
    server: dict[str, t.Any], ca: dict[str, t.Any], fault: str
) -> None:
    before = pathlib.Path(ca["path"]).read_bytes()
    os.unlink(ca["privatekey_path"])
    if fault != "is missing":
        run(server | {"usage": "ca", "path": server["path"], "privatekey_path": ca["privatekey_path"]})
    for wish in (ca, {**server, "path": server["path"] + "2"}):
        with pytest.raises(RaftError, match=rf"the key .*ca\.key of the CA .*ca\.pem {fault}"):
            run(wish)
    assert pathlib.Path(ca["path"]).read_bytes() == before


def read(*paths: str) -> list[str]:
    return [pathlib.Path(path).read_text() for path in paths]


def test_supplied_certificates_are_validated(
    server: dict[str, t.Any], ca: dict[str, t.Any], tmp_path: pathlib.Path
) -> None:
    run(server)
    certificate, key, anchor = read(server["path"], server["privatekey_path"], ca["path"])
    other = {**ca, "path": str(tmp_path / "other.pem"), "privatekey_path": str(tmp_path / "other.key")}
    run(other)
    other_ca, other_key = read(other["path"], other["privatekey_path"])
    assert certificate_faults(certificate, key, anchor) == []
    assert certificate_faults(certificate, key, other_ca + anchor) == []
    assert certificate_faults(certificate, key) == []
    assert certificate_faults(certificate, key, other_ca) == [
        "the certificate was signed by another CA of the same name"
    ]
    assert certificate_faults(certificate, other_key, anchor) == ["the key does not belong to the certificate"]
    assert certificate_faults(certificate, "", anchor) == ["the key is missing"]
    assert certificate_faults("", key, anchor) == ["the certificate is missing"]
    assert certificate_faults(certificate, key, "rubbish") == ["the CA is damaged, or is not PEM"]
    for days, text in ((1, "the certificate is not valid before"), (-366, "the certificate expired at")):
        issued(server, at(days))
        (fault,) = certificate_faults(*read(server["path"], server["privatekey_path"]), anchor)
        assert fault.startswith(text)
    issued(ca, at(-3651))
    issued(server, at(0))
    (fault,) = certificate_faults(*read(server["path"], server["privatekey_path"], ca["path"]))
    assert fault.startswith("the CA expired at")


def test_a_chain_with_an_intermediate_ca_is_accepted(tmp_path: pathlib.Path) -> None:
    """Supplied certificates may use RSA and include a chain. The CA file may hold the root or only the intermediate."""
    root_key, middle_key, leaf_key = (rsa.generate_private_key(65537, 2048) for _key in range(3))
    root = signed("root", root_key, "root", root_key, ca=True)
    middle = signed("middle", middle_key, "root", root_key, ca=True)
    leaf = signed("leaf", leaf_key, "middle", middle_key, ca=False)
    key = leaf_key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption()).decode()
    assert certificate_faults(leaf + middle, key, root) == []
    assert certificate_faults(leaf, key, middle) == []
    assert certificate_faults(leaf, key, leaf) == []
    (fault,) = certificate_faults(leaf, key, root)
    assert fault.startswith(
        'the certificate was not signed by the CA, but by "CN=middle": if that is an intermediate CA, its'
    )
    old = signed("middle", middle_key, "root", root_key, ca=True, start=-20)
    (fault,) = certificate_faults(leaf + old, key, root)
    assert fault.startswith("the intermediate CA expired at")


def test_corporate_certificate_formats_are_validated_like_openssl(tmp_path: pathlib.Path) -> None:
    """Files that the server's OpenSSL can read are accepted. For the others, the error gives the actual reason."""
    root_key, middle_key, leaf_key = (ec.generate_private_key(ec.SECP256R1()) for _key in range(3))
    root = signed("root", root_key, "root", root_key, ca=True)
    middle = signed("middle", middle_key, "root", root_key, ca=True)
    leaf = signed("leaf", leaf_key, "middle", middle_key, ca=False)
    certificate, chain, pem = x509.load_pem_x509_certificate(leaf.encode()), (leaf + middle).encode(), Encoding.PEM
    key = leaf_key.private_bytes(pem, PrivateFormat.PKCS8, NoEncryption())
    both = [certificate, x509.load_pem_x509_certificate(middle.encode())]
    password = BestAvailableEncryption(b"pw")
    cases = {
        "": [
            (chain, key),
            (chain, leaf_key.private_bytes(pem, PrivateFormat.TraditionalOpenSSL, NoEncryption())),
            (chain.replace(b"\n", b"\r\n"), b"\xef\xbb\xbf" + key),
            (b"Bag Attributes\n  friendlyName: x\n" + chain + root.encode(), key.strip()),
            (key + chain, key + chain),
        ],
        'begins with the certificate of "CN=middle"': [(middle.encode() + leaf.encode(), key)],
        "is DER: openssl x509": [(certificate.public_bytes(Encoding.DER), key)],
        "is DER: openssl pkey": [(chain, leaf_key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()))],
        "is PKCS#12: openssl pkcs12": [
            (pkcs12.serialize_key_and_certificates(b"n", leaf_key, certificate, None, password), key)
        ],
        "is PKCS#7: openssl pkcs7 -print": [(pkcs7.serialize_certificates(both, pem), key)],
        "is PKCS#7: openssl pkcs7 -inform DER": [(pkcs7.serialize_certificates(both, Encoding.DER), key)],
        "has a passphrase": [
            (chain, leaf_key.private_bytes(pem, PrivateFormat.PKCS8, password)),
            (chain, leaf_key.private_bytes(pem, PrivateFormat.TraditionalOpenSSL, password)),
        ],
        "has the form of OpenSSH": [(chain, leaf_key.private_bytes(pem, PrivateFormat.OpenSSH, NoEncryption()))],
        "is damaged": [(chain[:300], key)],
    }
    files = tmp_path / "certificate", tmp_path / "key"
    for reason, given in cases.items():
        for contents in given:
            for file, content in zip(files, contents):
                file.write_bytes(content)
            try:
                ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(*files, password=lambda: b"")
                read = True
            except ssl.SSLError:
                read = False
            found = pki_certificate.validation_errors(
                *contents, root.encode(), datetime.datetime.now(datetime.timezone.utc)
            )
            assert (read, len(found)) == (not reason, int(bool(reason))), (reason, found)
            assert reason in "".join(found)


def signed(name: str, key: t.Any, issuer: str, issuer_key: t.Any, ca: bool, start: float = -1) -> str:
    subject, by = (x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)]) for text in (name, issuer))
    builder = x509.CertificateBuilder(
        by, subject, key.public_key(), x509.random_serial_number(), at(start), at(start + 10)
    )
    builder = builder.add_extension(x509.BasicConstraints(ca=ca, path_length=None), critical=True)
    return builder.sign(issuer_key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()


def test_a_certificate_from_another_ca_is_reissued(server: dict[str, t.Any], ca: dict[str, t.Any]) -> None:
    run(server)
    for name in ("path", "privatekey_path"):
        os.unlink(ca[name])
    run(ca)
    assert run(server)["reasons"] == ["not signed by this CA"]


def test_renewing_the_ca_keeps_certificates_valid(server: dict[str, t.Any], ca: dict[str, t.Any]) -> None:
    run(server)
    os.unlink(ca["path"])
    assert run(ca)["reasons"] == ["no certificate"]
    assert not run(server)["changed"]


def test_the_mode_of_a_key_is_repaired(server: dict[str, t.Any]) -> None:
    run(server)
    os.chmod(server["privatekey_path"], 0o644)
    assert run(server)["reasons"] == ["mode of the key"]
    assert stat.S_IMODE(os.stat(server["privatekey_path"]).st_mode) == 0o600


@pytest.mark.parametrize(
    ("mode", "changed"), [(0o640, False), (0o400, False), (0o440, False), (0o660, True), (0o604, True)]
)
def test_the_mode_of_a_key_is_no_reason_for_a_new_certificate(
    server: dict[str, t.Any], ca: dict[str, t.Any], mode: int, changed: bool
) -> None:
    """A service that reads its key through a group must keep that access."""
    run(server)
    for wish in (ca, server):
        before = pathlib.Path(wish["path"]).read_bytes()
        os.chmod(wish["privatekey_path"], mode)
        predicted = run(wish, check=True)
        assert stat.S_IMODE(os.stat(wish["privatekey_path"]).st_mode) == mode
        result = run(wish)
        assert predicted == result
        assert (result["changed"], result["reasons"]) == (changed, ["mode of the key"] if changed else [])
        assert pathlib.Path(wish["path"]).read_bytes() == before
        assert stat.S_IMODE(os.stat(wish["privatekey_path"]).st_mode) == (0o600 if changed else mode)
        assert not run(wish)["changed"]
    assert run({**server, "common_name": "n2"})["reasons"] == ["other common_name"]
    assert stat.S_IMODE(os.stat(server["privatekey_path"]).st_mode) == (0o600 if changed else mode)


def test_a_kill_between_key_and_certificate_is_recovered(server: dict[str, t.Any]) -> None:
    run(server)
    os.unlink(server["path"])
    assert run(server)["reasons"] == ["no certificate"]
    pathlib.Path(server["path"]).write_text("rubbish")
    assert run(server)["reasons"] == ["no certificate"]


def test_an_invalid_key_is_never_replaced(server: dict[str, t.Any]) -> None:
    pathlib.Path(server["privatekey_path"]).write_text("rubbish")
    with pytest.raises(RaftError, match="move it away"):
        run(server)
    assert pathlib.Path(server["privatekey_path"]).read_text() == "rubbish"


@pytest.mark.parametrize(
    ("extra", "text"),
    [
        ({"subject_alt_names": ["host"]}, "write DNS:host or IP:address"),
        ({"subject_alt_names": ["IP:host"]}, "not an IP address"),
        ({"ca_key": "/no/such"}, "the key /no/such of the CA .* is missing"),
        ({"ca_cert": "/no/such"}, "make it first"),
        ({"renew_before_days": 365}, "every run would make a new"),
        ({"path": "/no/such/dir/a.pem"}, "cannot be written"),
    ],
)
def test_bad_input_is_refused(server: dict[str, t.Any], extra: dict[str, t.Any], text: str) -> None:
    with pytest.raises(RaftError, match=text):
        run({**server, **extra})
