# SPDX-License-Identifier: Apache-2.0
"""A fake Kubernetes API on loopback, with realistic TLS, authentication, namespaces, selectors and pagination."""

from __future__ import annotations

import base64
import datetime
import ipaddress
import json
import ssl
import threading
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

TOKEN = "planted-token-c0ffee"


def pod(
    name: str,
    ip: str = "",
    *,
    host: str = "",
    labels: dict[str, str] | None = None,
    namespace: str = "default",
    phase: str = "Running",
    ready: str | None = "True",
    port: str | None = None,
    ports: list[dict[str, Any]] | None = None,
) -> dict[str, Any]:
    """Return a Pod object with the fields that discovery reads and some that it ignores."""
    conditions = [
        {"type": "PodScheduled", "status": "True", "lastProbeTime": None},
        {"type": "Initialized", "status": "True"},
    ]
    if ready is not None:
        conditions.append({"type": "Ready", "status": ready, "lastTransitionTime": "2026-11-01T00:00:00Z"})
    metadata: dict[str, Any] = {
        "name": name,
        "namespace": namespace,
        "uid": f"uid-{name}",
        "resourceVersion": "1",
        "creationTimestamp": "2026-11-01T00:00:00Z",
        "labels": labels or {},
    }
    if port is not None:
        metadata["annotations"] = {"consul.hashicorp.com/auto-join-port": port, "example.test/other": "1"}
    container: dict[str, Any] = {"name": "server", "image": "example.test/server:1", "resources": {}}
    if ports is not None:
        container["ports"] = ports
    status: dict[str, Any] = {"phase": phase, "conditions": conditions, "qosClass": "BestEffort"}
    if ip:
        status |= {"podIP": ip, "podIPs": [{"ip": ip}]}
    if host:
        status |= {"hostIP": host, "hostIPs": [{"ip": host}]}
    spec = {
        "containers": [{"name": "sidecar", "image": "example.test/sidecar:1"}, container],
        "restartPolicy": "Always",
    }
    return {"metadata": metadata, "spec": spec, "status": status}


class Certificates:
    """A CA and the certificates that it signs, as PEM files in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "stand-in CA")])
        self.ca = folder / "ca.crt"
        self.ca.write_bytes(self._signed(self._name, self._key, [], is_ca=True))

    def _signed(
        self, name: x509.Name, key: ec.EllipticCurvePrivateKey, sans: list[x509.GeneralName], *, is_ca: bool = False
    ) -> bytes:
        now = datetime.datetime.now(datetime.UTC)
        builder = (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(self._name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - datetime.timedelta(days=1))
            .not_valid_after(now + datetime.timedelta(days=1))
            .add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
        )
        if sans:
            builder = builder.add_extension(x509.SubjectAlternativeName(sans), critical=False)
        return builder.sign(self._key, hashes.SHA256()).public_bytes(Encoding.PEM)

    def pair(self, name: str, *sans: str) -> tuple[Path, Path]:
        """Return the paths of a new certificate for `sans` (addresses or names) and of its key."""
        key = ec.generate_private_key(ec.SECP256R1())
        names: list[x509.GeneralName] = []
        for san in sans:
            try:
                names.append(x509.IPAddress(ipaddress.ip_address(san)))
            except ValueError:
                names.append(x509.DNSName(san))
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        certificate, private = self.folder / f"{name}.crt", self.folder / f"{name}.key"
        certificate.write_bytes(self._signed(subject, key, names))
        private.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        return certificate, private


@dataclass
class KubeApi:
    """A fake API server that serves `pods` and records the requests."""

    pods: list[dict[str, Any]] = field(default_factory=list)
    token: str = TOKEN  # "" allows anonymous access
    clients: bool = False  # accept a client certificate from the CA instead of the token
    answer: tuple[int, bytes] | None = None  # overrides every response
    location: str = ""  # redirect target, sent with `answer`
    url: str = ""  # the server's base URL
    asked: list[dict[str, str]] = field(default_factory=list)  # the query of every request for pods
    authorizations: list[str | None] = field(default_factory=list)

    def start(self, pair: tuple[Path, Path] | None, ca: Path | None = None) -> str:
        """Start the server and return its URL. Without `pair`, it serves plain HTTP."""
        server = ThreadingHTTPServer(("127.0.0.1", 0), _handler(self))
        if pair is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*pair)
            if ca is not None:
                context.load_verify_locations(ca)
                context.verify_mode = ssl.CERT_OPTIONAL
            server.socket = context.wrap_socket(server.socket, server_side=True)
        self._server = server
        self._thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
        self._thread.start()
        self.url = f"{'https' if pair else 'http'}://127.0.0.1:{server.server_address[1]}"
        return self.url

    def stop(self) -> None:
        """Stop the server."""
        self._server.shutdown()
        self._thread.join(20)
        self._server.server_close()

    def reply(
        self, path: str, query: dict[str, str], authorization: str | None, has_certificate: bool
    ) -> tuple[int, Any]:
        """Return the status and body of the response."""
        known = (self.clients and has_certificate) or not self.token or authorization == f"Bearer {self.token}"
        if not known:
            return _status(401, "Unauthorized")
        match path.split("/"):
            case ["", "api", "v1", "namespaces", namespace, "pods"] if namespace == "forbidden":
                return _status(
                    403, f'pods is forbidden: User "x" cannot list resource "pods" in the namespace "{namespace}"'
                )
            case ["", "api", "v1", "namespaces", namespace, "pods"]:
                self.asked.append(query)
                return self._list(namespace, query)
        return _status(404, "the server could not find the requested resource")

    def _list(self, namespace: str, query: dict[str, str]) -> tuple[int, Any]:
        if set(query) - {"labelSelector", "fieldSelector", "limit", "continue"}:
            return _status(400, "unknown parameter")
        selectors = [query.get("labelSelector", ""), query.get("fieldSelector", "")]
        try:
            matching = [
                pod for pod in self.pods if pod["metadata"]["namespace"] == namespace and _matches(pod, *selectors)
            ]
        except ValueError as error:
            return _status(400, str(error))
        start, limit = 0, int(query.get("limit", "0")) or len(matching) or 1
        if "continue" in query:
            token = json.loads(base64.urlsafe_b64decode(query["continue"]))
            if token["selectors"] != selectors or token["namespace"] != namespace:
                return _status(400, "continue token is of another list")
            start = token["start"]
        metadata: dict[str, Any] = {"resourceVersion": "4711"}
        if start + limit < len(matching):
            token = {"start": start + limit, "selectors": selectors, "namespace": namespace}
            metadata["continue"] = base64.urlsafe_b64encode(json.dumps(token).encode()).decode()
            metadata["remainingItemCount"] = len(matching) - start - limit
        return 200, {
            "kind": "PodList",
            "apiVersion": "v1",
            "metadata": metadata,
            "items": matching[start : start + limit],
        }


def _status(code: int, message: str) -> tuple[int, Any]:
    status = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "code": code,
    }
    return code, status


def _matches(pod: dict[str, Any], labels: str, fields: str) -> bool:
    own = pod["metadata"]["labels"]
    known = {
        "metadata.name": pod["metadata"]["name"],
        "metadata.namespace": pod["metadata"]["namespace"],
        "status.phase": pod["status"]["phase"],
        "status.podIP": pod["status"].get("podIP", ""),
    }
    for term in filter(None, fields.split(",")):
        if term.replace("!", "").partition("=")[0] not in known:
            raise ValueError(f"field label not supported: {term}")
    return all(_term(own, term) for term in filter(None, labels.split(","))) and all(
        _term(known, term) for term in filter(None, fields.split(","))
    )


def _term(values: dict[str, str], term: str) -> bool:
    name, sign, wanted = term.partition("=")
    if not sign:
        if not name.replace("-", "").replace(".", "").replace("/", "").isalnum():
            raise ValueError(f"unable to parse requirement: {term}")
        return name in values
    if name.endswith("!"):
        return values.get(name[:-1]) != wanted
    return values.get(name) == wanted.removeprefix("=")


def _handler(api: KubeApi) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            parts = urlsplit(self.path)
            query = {
                name: values[0] for name, values in parse_qs(parts.query, strict_parsing=bool(parts.query)).items()
            }
            authorization = self.headers.get("Authorization")
            api.authorizations.append(authorization)
            certificate = isinstance(self.connection, ssl.SSLSocket) and bool(self.connection.getpeercert())
            if api.answer is not None:
                status, body = api.answer
            else:
                status, document = api.reply(parts.path, query, authorization, certificate)
                body = json.dumps(document).encode()
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            if api.location:
                self.send_header("Location", api.location)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_words: object) -> None:
            pass

    return Handler
