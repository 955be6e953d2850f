# SPDX-License-Identifier: Apache-2.0
"""A fake Kubernetes API on loopback, with realistic TLS, authentication, namespaces, selectors and pagination."""

from __future__ import annotations

import base64
import json
import ssl
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from tests.certificates import issue
from tests.threaded_stub import Reply, Request, ThreadedStub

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
        self._issuer = issue(folder, "ca", ca=True)
        self.ca = self._issuer.cert

    def pair(self, name: str, *sans: str) -> tuple[Path, Path]:
        """Return the paths of a new certificate for `sans` (addresses or names) and of its key."""
        issued = issue(self.folder, name, self._issuer, hosts=sans or [name])
        return issued.cert, issued.key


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
        context = None
        if pair is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*pair)
            if ca is not None:
                context.load_verify_locations(ca)
                context.verify_mode = ssl.CERT_OPTIONAL
        self._server = ThreadedStub(self._respond, context)
        self.url = self._server.address
        return self.url

    def stop(self) -> None:
        """Stop the server."""
        self._server.stop()

    def _respond(self, request: Request) -> Reply:
        parts = urlsplit(request.path)
        query = {name: values[0] for name, values in parse_qs(parts.query, strict_parsing=bool(parts.query)).items()}
        authorization = request.headers.get("Authorization")
        self.authorizations.append(authorization)
        headers = {"Content-Type": "application/json"}
        if self.location:
            headers["Location"] = self.location
        if self.answer is not None:
            return *self.answer, headers
        certificate = isinstance(request.connection, ssl.SSLSocket) and bool(request.connection.getpeercert())
        status, document = self.reply(parts.path, query, authorization, certificate)
        return status, json.dumps(document).encode(), headers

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
