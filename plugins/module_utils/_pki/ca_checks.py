# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Whether the controller's CA is the one that a cluster has already, and its certificates the newest. Private to holdfast.raft.

A CA is known by its key: one that was renewed with its key is the same CA. Bundles of several CAs match when they share one.
"""

from __future__ import annotations

import dataclasses
import hashlib
import os
import re
import socket
import ssl
import typing as t
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

from ansible_collections.holdfast.raft.plugins.module_utils._api.tls import PARTIAL_CHAIN
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._pki import certificate as pki_certificate
from ansible_collections.holdfast.raft.plugins.module_utils._pki import x509 as pki_x509
from ansible_collections.holdfast.raft.plugins.module_utils._pki.x509 import issued_by

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError:
    pass  # _x509.require_library tells

PATIENCE = 5.0
NONE, OWN, FOREIGN = "none", "own", "foreign"
# OpenSSL's verdicts on the issuer: an expired certificate, say, may well be this CA's.
OF_THE_ISSUER = (2, 7, 18, 19, 20, 21)
ADVICE = (
    "nothing was changed. Ask the administrator who built the cluster for its PKI directory, and put it there (or name its place with "
    "holdfast_pki_dir, holdfast_ca_cert). Only if the CA is lost, build with holdfast_pki_new_ca=true: all clients need the new one then"
)


@dataclasses.dataclass(frozen=True)
class ControllerCa:
    """The controller's CA. C(key) is set where the run would make and renew it itself."""

    cert: str
    key: str = ""
    common_name: str = ""


@dataclasses.dataclass(frozen=True)
class HostCertificates:
    """What one host has: the PEM of its CA and of its certificate, and whether it holds data of a cluster. C(own), C(key): the
    files of the certificate that this controller would give it, and of its key."""

    host: str
    url: str
    ca: str = ""
    certificate: str = ""
    state: bool = False
    own: str = ""
    key: str = ""


def check(own: ControllerCa, hosts: t.Sequence[HostCertificates]) -> None:
    """Raises Refused when the run would replace the CA that a cluster has.

    Hosts that show no file (those outside of the run, say) are judged by what listens at their address.
    """
    pki_x509.require_library()
    asked = [evidence.url for evidence in hosts if not evidence.ca and not evidence.certificate]
    with ThreadPoolExecutor(max_workers=16) as pool:
        trusted = _read(own.cert)
        shown = dict(zip(asked, pool.map(lambda url: _shown(url, trusted), asked)))
    having = [
        evidence for evidence in hosts if evidence.ca or evidence.certificate or evidence.state or shown.get(evidence.url, NONE) != NONE
    ]
    missing = _missing(own)
    if having and missing:
        raise Refused(
            f"{', '.join(evidence.host for evidence in having)}: the cluster has a CA, but {missing} on this controller"
            f"{', and a new CA would be made that no client trusts' if own.key else ''}; {ADVICE}"
        )
    for evidence in having:
        reason = _difference(own, evidence)
        if not reason and shown.get(evidence.url) == FOREIGN:
            reason = f"shows a certificate that the CA in {own.cert} has not issued"
        if reason:
            raise Refused(f"{evidence.host} {reason}; it would get a certificate that its clients do not trust; {ADVICE}")


def check_newest(ca_cert: str, hosts: t.Sequence[HostCertificates], remade: t.Collection[str], new_keys: bool) -> None:
    """Raises Refused when the run would put an older certificate in the place of a host's: its key may have been replaced after a leak.

    C(remade): the hosts whose certificate the run makes anew first, with C(new_keys) or with the key that this controller has."""
    pki_x509.require_library()
    trusted, older = _authorities(_read(ca_cert)), []
    for evidence in hosts:
        theirs, own = _authorities(evidence.certificate), _authorities(_read(evidence.own) if evidence.own else "")
        # Without the certificate, one would be made with the key that is here.
        mine = own[0] if own else pki_certificate.load_key(evidence.key) if evidence.key else None
        if not theirs or mine is None or (own and pki_x509.not_before(theirs[0]) <= pki_x509.not_before(own[0])):
            continue
        # After a change of the CA that this controller has not seen, it would sign with the one before.
        known = not trusted or any(issued_by(one, authority) for one in theirs for authority in trusted)
        same_key = _fingerprint(theirs[0]) == _fingerprint(mine)
        if not (evidence.host in remade and known and (new_keys or same_key)):
            older.append(evidence)
    if older:
        raise Refused(
            f"{', '.join(evidence.host for evidence in older)}: the certificate there is newer than {older[0].own}, which would take its "
            "place, with a key that may have been replaced after a leak; nothing was changed. Copy the PKI directory from the controller "
            "that made the newer ones. If nobody has them, the playbook rotate_certificates with holdfast_force=true gives all servers "
            "new keys. Certificates of another CA (holdfast_pki=false) may be older with holdfast_force=true"
        )


def check_there(hosts: t.Sequence[HostCertificates]) -> None:
    """Raises Refused when a certificate that the run only copies, or its key, is not on this controller."""
    missing = [path for evidence in hosts if evidence.own for path in (evidence.own, evidence.key) if path and not os.path.isfile(path)]
    if missing:
        raise Refused(
            f"{', '.join(missing)}: not on this controller, and the servers are to run with it; nothing was changed. Copy the whole PKI "
            "directory from the controller that built the cluster (or name its place with holdfast_pki_dir, holdfast_tls_cert, "
            "holdfast_tls_key)"
        )


def check_switched(ca_cert: str, servers: t.Sequence[t.Mapping[str, t.Any]]) -> None:
    """Raises Refused when one of C(servers) (C(host), C(url)) does not show a certificate of the first CA in C(ca_cert) while others are
    trusted too: it is the one that is left when a rotation ends, and nobody could reach that server any more."""
    trusted = pki_certificate.certificates_in(_read(ca_cert).encode())
    if len(trusted) < 2:
        return
    pem = pki_certificate.pem_of(trusted[:1]).decode()
    asked = [(str(server["host"]), str(server["url"])) for server in servers if str(server.get("url") or "").startswith("https://")]
    with ThreadPoolExecutor(max_workers=16) as pool:
        shown = list(zip(asked, pool.map(lambda server: _shown(server[1], pem), asked)))
    old = [host for (host, _url), found in shown if found == FOREIGN]
    silent = [f"{host} ({url})" for (host, url), found in shown if found == NONE]
    if old:
        raise Refused(
            f"{', '.join(old)}: still with a certificate of the CA before, and would be cut off without it. Run holdfast_rotate=ca_switch "
            "again, for all servers"
        )
    if silent:
        raise Refused(
            f"{', '.join(silent)}: no answer, so it is not known whether the CA before is still needed there. Start it, or take the host "
            "out of the inventory, and run again"
        )


def _missing(own: ControllerCa) -> str:
    """What the controller lacks of its CA; empty when all is there."""
    if own.key and pki_certificate.load_key(own.key) is None:
        return f"there is no {own.key}"
    return "" if _authorities(_read(own.cert)) else f"there is no certificate in {own.cert}"


def _difference(own: ControllerCa, evidence: HostCertificates) -> str:
    """What the host's files have of another CA; empty when nothing."""
    authorities = _authorities(_read(own.cert))
    trusted = {_fingerprint(authority): authority for authority in authorities}
    if own.key:  # what the run would sign with is the key, whatever stands in the certificate
        key = pki_certificate.load_key(own.key)
        signer = _fingerprint(key) if key else ""
        trusted = {found: authority for found, authority in trusted.items() if found == signer}
        if not trusted:
            return f"has a certificate already, and {own.key} is not the key of {own.cert}"
    theirs = _authorities(evidence.ca)
    if theirs:
        if not any(_fingerprint(authority) in trusted for authority in theirs):
            return f"has the CA {_described(theirs[0])}, this controller {_described(authorities[0])} ({own.cert})"
        names = [pki_certificate.describe(authority)["common_name"] for authority in theirs]
        if own.key and own.common_name not in names:
            return f"has the CA {_described(theirs[0])}, and holdfast_pki_ca_common_name is now {own.common_name!r}"
        return ""
    chain = _authorities(evidence.certificate)
    if chain and not any(issued_by(one, authority) for one in chain for authority in trusted.values()):
        return f"has a certificate of {chain[0].issuer.rfc4514_string()} that the CA in {own.cert} has not issued"
    return ""


def _shown(url: str, trusted: str) -> str:
    """C(NONE) when no TLS listener answers, C(FOREIGN) when its certificate is not of a CA in C(trusted) (PEM), else C(OWN)."""
    parts = urlsplit(url)
    if parts.scheme != "https" or not parts.hostname:
        return NONE
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_flags |= PARTIAL_CHAIN
    try:
        context.load_verify_locations(cadata=trusted)
    except (ValueError, ssl.SSLError):  # there is none
        context.verify_mode = ssl.CERT_NONE
    try:
        with socket.create_connection((parts.hostname, parts.port or 443), timeout=PATIENCE) as plain, context.wrap_socket(plain):
            return OWN
    except ssl.SSLCertVerificationError as exc:
        return FOREIGN if exc.verify_code in OF_THE_ISSUER else OWN
    except (OSError, ValueError):
        return NONE


def _authorities(pem: str) -> list[x509.Certificate]:
    """Every certificate of a PEM text that can be read."""
    found = []
    for block in re.findall(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", pem, re.DOTALL):
        try:
            found.append(x509.load_pem_x509_certificate(block.encode()))
        except ValueError:
            continue
    return found


def _fingerprint(holder: t.Any) -> str:
    """Of the public key of a certificate or of a private key."""
    encoding, form = serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    return hashlib.sha256(holder.public_key().public_bytes(encoding, form)).hexdigest()


def _described(certificate: x509.Certificate) -> str:
    return f"{certificate.subject.rfc4514_string()} with the key {_fingerprint(certificate)[:16]}"


def _read(path: str) -> str:
    try:
        with open(path, encoding="utf-8", errors="replace") as stream:
            return stream.read()
    except OSError:
        return ""
