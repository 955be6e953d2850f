# SPDX-License-Identifier: Apache-2.0
"""The k8s provider, which lists pods through the Kubernetes API (reference/auto-join.md: k8s)."""

from __future__ import annotations

import json
import logging
import ssl
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, ClassVar
from urllib.parse import quote

import urllib3

from holdfast.discovery.kubeconfig import Access, access
from holdfast.discovery.threads import Check, in_thread
from holdfast.discovery.types import DiscoveryError, Finder, Provider
from holdfast.hcl import values

ANNOTATION = "consul.hashicorp.com/auto-join-port"
PAGE_SIZE = 200  # pods in one response

_TIMEOUT = urllib3.Timeout(connect=3.0, read=6.0)
_MAX_RESPONSE_BYTES = 32 * 1024 * 1024  # bytes in one response; a pod takes a few KiB

log = logging.getLogger("holdfast.discovery")
# With verification turned off in the kubeconfig, urllib3 would warn on standard error in every search.
urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)


@dataclass(frozen=True, slots=True)
class Pods:
    """A search for the pods of a namespace that match the selectors."""

    kubeconfig: str
    namespace: str
    label_selector: str
    field_selector: str
    host_network: bool

    async def addresses(self) -> list[str]:
        """Return the address of each ready pod, in the API's order. Raise DiscoveryError on failure."""
        return await in_thread(self._ask, "the Kubernetes API")

    def _ask(self, check: Check) -> list[str]:
        with _Api(access(self.kubeconfig), check) as api:
            found = (pod_address(pod, self.host_network) for pod in self._pods(api))
            return list(dict.fromkeys(address for address in found if address))

    def _pods(self, api: _Api) -> Iterator[Mapping[str, Any]]:
        query = {"labelSelector": self.label_selector, "fieldSelector": self.field_selector}
        fields = {name: value for name, value in query.items() if value} | {"limit": str(PAGE_SIZE)}
        while True:
            page = api.get(f"/api/v1/namespaces/{quote(self.namespace, safe='')}/pods", fields, self.namespace)
            items = page.get("items") or []
            if page.get("kind") != "PodList" or not isinstance(items, list):
                raise DiscoveryError(
                    "the Kubernetes API did not respond with a list of pods: check the server of the kubeconfig"
                )
            yield from (item for item in items if isinstance(item, dict))
            more = _part(page, "metadata").get("continue")
            if not more:
                return
            fields["continue"] = str(more)


class _Api:
    """A client for GET requests to one API server. As a context manager, it closes its connections."""

    def __init__(self, to: Access, check: Check) -> None:
        options: dict[str, Any] = {"timeout": _TIMEOUT, "retries": False}
        if to.context is not None:
            options["ssl_context"] = to.context
        if to.servername:
            options |= {"server_hostname": to.servername, "assert_hostname": to.servername}
        self._to = to
        self._check = check
        self._pool = urllib3.PoolManager(**options)

    def __enter__(self) -> _Api:
        return self

    def __exit__(self, *_error: object) -> None:
        self._pool.clear()

    def get(self, path: str, fields: Mapping[str, str], namespace: str) -> Mapping[str, Any]:
        """Return the JSON object of a 200 response. Raise DiscoveryError for any other status."""
        headers = {"Accept": "application/json"}
        if self._to.token:
            headers["Authorization"] = f"Bearer {self._to.token}"
        self._check()
        try:
            # Redirects are not followed, because the token is meant only for this server.
            response = self._pool.request(
                "GET",
                self._to.server + path,
                fields=dict(fields),
                headers=headers,
                redirect=False,
                preload_content=False,
            )
            body = self._body(response)
        except urllib3.exceptions.SSLError as error:
            untrusted = any(isinstance(cause, ssl.SSLCertVerificationError) for cause in error.args)
            raise DiscoveryError(
                f"the certificate of the Kubernetes API at {self._to.server} is not trusted: check the CA and the name "
                "in it"
                if untrusted
                else f"the Kubernetes API at {self._to.server} closed the TLS connection: check the client certificate"
            ) from None
        except (urllib3.exceptions.HTTPError, OSError) as error:
            raise DiscoveryError(
                f"the Kubernetes API at {self._to.server} does not respond ({type(error).__name__}): "
                "check the address and the network"
            ) from None
        if response.status != 200:
            raise DiscoveryError(_error_message(response.status, namespace))
        try:
            document = json.loads(body)
        except (ValueError, RecursionError):
            document = None
        return document if isinstance(document, dict) else {}

    def _body(self, response: urllib3.BaseHTTPResponse) -> bytes:
        pieces = bytearray()
        for piece in response.stream(64 * 1024):
            self._check()
            pieces += piece
            if len(pieces) > _MAX_RESPONSE_BYTES:
                raise DiscoveryError(
                    "the response of the Kubernetes API is too large: narrow it with label_selector or field_selector"
                )
        return bytes(pieces)


def _error_message(status: int, namespace: str) -> str:
    if status == 401:
        return "the Kubernetes API does not accept the credentials (401): check the token or the client certificate"
    if status == 403:
        return (
            f"the Kubernetes API refuses to list the pods of {namespace} (403): allow the account the verb list on "
            "pods there"
        )
    if status == 400:
        return "the Kubernetes API rejects the request (400): check label_selector and field_selector"
    return f"the Kubernetes API responded with {status} when asked for the pods of {namespace}"


def pod_address(pod: Mapping[str, Any], host_network: bool) -> str:
    """Return a pod's host or host:port.

    Return "" if the pod is not running, is not ready, has no address, or has a port annotation that names none of its
    ports.
    """
    status = _part(pod, "status")
    name = _part(pod, "metadata").get("name")
    conditions = status.get("conditions") or []
    ready = all(condition.get("status") == "True" for condition in conditions if condition.get("type") == "Ready")
    if status.get("phase") != "Running" or not ready:
        log.debug("pod %s is left out: it is not running and ready", name)
        return ""
    host = str(status.get("hostIP" if host_network else "podIP") or "")
    annotation = str(_part(_part(pod, "metadata"), "annotations").get(ANNOTATION) or "")
    if not host or not annotation:
        return host
    port = _port(pod, annotation, host_network)
    if not port:
        log.debug("pod %s is left out: its annotation %s names no port", name, ANNOTATION)
        return ""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _port(pod: Mapping[str, Any], annotation: str, host_network: bool) -> int:
    """Return the port that a pod's port `annotation` selects, either by the name of a container port or as a number.

    Return 0 if it is neither.
    """
    for container in _part(pod, "spec").get("containers") or []:
        for port in container.get("ports") or []:
            number = port.get("hostPort" if host_network else "containerPort")
            if port.get("name") == annotation and number:
                return int(number)
    try:
        number = int(annotation, 0)
    except ValueError:
        return 0
    return number if 0 < number < 65536 else 0


def _part(document: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    part = document.get(name)
    return part if isinstance(part, dict) else {}


class K8s:
    """The provider for `provider=k8s label_selector="app=holdfast"`."""

    # A kubeconfig can name files that only this process may read, and a server to send them to.
    guarded: ClassVar[tuple[str, ...]] = ("kubeconfig",)
    keys: ClassVar[Mapping[str, bool]] = {
        "kubeconfig": False,
        "namespace": False,
        "label_selector": False,
        "field_selector": False,
        "host_network": False,
    }

    def parse(self, settings: Mapping[str, str]) -> Finder:
        """Return the search for Kubernetes pods that these `auto_join` settings describe.

        Raise DiscoveryError if host_network is invalid. Files are read later, in each search, because a token may be
        renewed at any time.
        """
        try:
            host_network = values.boolean(settings.get("host_network", "false"))
        except ValueError:
            raise DiscoveryError("host_network must be true or false") from None
        return Pods(
            settings.get("kubeconfig", ""),
            settings.get("namespace", "default"),
            settings.get("label_selector", ""),
            settings.get("field_selector", ""),
            host_network,
        )


PROVIDER: Provider = K8s()
