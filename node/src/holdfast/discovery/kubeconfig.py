# SPDX-License-Identifier: Apache-2.0
"""Credentials for the Kubernetes API, from a kubeconfig file or from the service account of this server's pod."""

from __future__ import annotations

import base64
import os
import ssl
import stat
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from holdfast import decoding, pem
from holdfast.discovery.types import DiscoveryError

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")

_MAX_FILE = 1024 * 1024  # bytes

_CLUSTER_KEYS = {
    "server",
    "certificate-authority",
    "certificate-authority-data",
    "insecure-skip-tls-verify",
    "tls-server-name",
}
_USER_KEYS = {"token", "tokenFile", "client-certificate", "client-certificate-data", "client-key", "client-key-data"}
_IGNORED_KEYS = {"extensions", "disable-compression"}


@dataclass(frozen=True, slots=True)
class Access:
    """The URL of an API server, with the TLS context and token for it. `context` is None for http://."""

    server: str
    context: ssl.SSLContext | None
    servername: str = ""
    token: str = field(default="", repr=False)


def access(path: str) -> Access:
    """Load the credentials for the Kubernetes API.

    They come from `path`, else $KUBECONFIG, else ~/.kube/config if it exists, else the pod's service account.

    Raise DiscoveryError on failure. It quotes names from the files, but no other content.
    """
    chosen = path or os.environ.get("KUBECONFIG", "")
    if chosen:
        return _from_file(Path(chosen))
    home = Path(os.environ.get("HOME", "/")) / ".kube" / "config"
    if home.is_file():
        return _from_file(home)
    return _from_pod()


def _from_pod() -> Access:
    host, port = os.environ.get("KUBERNETES_SERVICE_HOST", ""), os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    if not host:
        raise DiscoveryError(
            "no kubeconfig was found, and this server does not run in a pod: set kubeconfig to a file path"
        )
    token = _text(ACCOUNT / "token", "the pod's service account").strip()
    context = _context(_text(ACCOUNT / "ca.crt", "the pod's service account"), "ca.crt of the pod's service account")
    return Access(f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}", context, "", token)


def _from_file(path: Path) -> Access:
    try:
        document = yaml.safe_load(_text(path, "the kubeconfig"))
    except yaml.MarkedYAMLError as error:
        line = error.problem_mark.line + 1 if error.problem_mark else 0
        raise DiscoveryError(f"{path} is not a kubeconfig: line {line} is not YAML") from None
    except (yaml.YAMLError, RecursionError):
        raise DiscoveryError(f"{path} is not a kubeconfig: it is not YAML") from None
    if not isinstance(document, dict):
        raise DiscoveryError(f"{path} is not a kubeconfig")
    file = _File(path, document)
    context = file.entry("context", document.get("current-context"))
    user = file.entry("user", context["user"]) if context.get("user") else {}
    return file.access(file.entry("cluster", context.get("cluster")), user)


@dataclass(frozen=True, slots=True)
class _File:
    path: Path
    document: Mapping[str, Any] = field(repr=False)

    def entry(self, kind: str, name: object) -> Mapping[str, Any]:
        """Return the kubeconfig's entry of type `kind` ("context", "user" or "cluster") with this name."""
        if not name:
            raise DiscoveryError(f"{self.path} names no {kind} to use: choose one with kubectl config use-context")
        listed = self.document.get(f"{kind}s")
        for entry in listed if isinstance(listed, list) else []:
            if isinstance(entry, dict) and entry.get("name") == name and isinstance(entry.get(kind), dict):
                return dict(entry[kind])
        raise DiscoveryError(f"{self.path} refers to the {kind} {name}, but does not define it")

    def access(self, cluster: Mapping[str, Any], user: Mapping[str, Any]) -> Access:
        if "exec" in user or "auth-provider" in user:
            raise DiscoveryError(
                f"{self.path} gets its credentials by running a program, which is not supported: use a token or a "
                "client certificate"
            )
        unknown = sorted(
            {key for key in cluster if key not in _CLUSTER_KEYS | _IGNORED_KEYS}
            | (set(user) - _USER_KEYS - _IGNORED_KEYS)
        )
        if unknown:
            raise DiscoveryError(
                f"{self.path} has {unknown[0]}, which is not supported here: use a kubeconfig without it"
            )
        server = str(cluster.get("server", "")).rstrip("/")
        token = str(user.get("token") or "") or (
            _text(self._at(str(user["tokenFile"])), "the token of the kubeconfig").strip()
            if user.get("tokenFile")
            else ""
        )
        if not token.isascii() or not token.isprintable():
            raise DiscoveryError(f"the Kubernetes token of {self.path} contains invalid characters")
        certificate, key = self._pem(user, "client-certificate"), self._pem(user, "client-key")
        if bool(certificate) != bool(key):
            raise DiscoveryError(f"{self.path} must have both of client-certificate and client-key, or none of them")
        try:
            parts = urlsplit(server)
            usable = (
                parts.scheme in ("http", "https")
                and bool(parts.hostname)
                and parts.username is None
                and parts.port != 0
            )
        except ValueError:
            usable = False
        if not usable:
            raise DiscoveryError(f"the Kubernetes API server of {self.path} is not a URL like https://10.0.0.1:6443")
        if parts.scheme == "http":
            if token or certificate:
                raise DiscoveryError(
                    f"the Kubernetes API server of {self.path} is http://, to which no credentials are sent: "
                    "use https://"
                )
            return Access(server, None)
        ca, insecure = self._pem(cluster, "certificate-authority"), cluster.get("insecure-skip-tls-verify") is True
        if insecure and ca:
            raise DiscoveryError(
                f"{self.path} has a certificate-authority and insecure-skip-tls-verify: remove one of them"
            )
        context = _context(ca, f"the certificate-authority of {self.path}")
        if insecure:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        if certificate:
            _load_pair(context, certificate, key, self.path)
        return Access(server, context, str(cluster.get("tls-server-name") or ""), token)

    def _pem(self, entry: Mapping[str, Any], key: str) -> str:
        """Return the PEM text from `<key>-data` or the file that `key` names, or "" if neither is set."""
        data = entry.get(f"{key}-data")
        if data:
            try:
                return base64.b64decode(str(data), validate=True).decode()
            except ValueError:
                raise DiscoveryError(f"{key}-data of {self.path} is not base64 of a PEM text") from None
        name = entry.get(key)
        return _text(self._at(str(name)), f"the {key} of the kubeconfig") if name else ""

    def _at(self, name: str) -> Path:
        return self.path.parent / name


def _text(path: Path, subject: str) -> str:
    """Read a regular file of limited size.

    The path may come from an unauthenticated join, so a pipe must not block the thread and a device must not fill the
    memory.
    """
    try:
        with open(path, "rb", opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK)) as file:
            data = file.read(_MAX_FILE + 1) if stat.S_ISREG(os.fstat(file.fileno()).st_mode) else b""
        text = decoding.decode(data, path)
    except OSError as error:
        raise DiscoveryError(f"{subject} cannot be read: {path}: {error.strerror}") from None
    except ValueError:
        raise DiscoveryError(f"{subject} cannot be read: {path} is not text") from None
    if not 0 < len(data) <= _MAX_FILE:
        raise DiscoveryError(f"{subject} cannot be read: {path} is empty, too long or not a file")
    return text


def _context(ca: str, subject: str) -> ssl.SSLContext:
    """Return a TLS context that trusts only `ca`, or the system's CAs if it is empty."""
    try:
        context = ssl.create_default_context(cadata=pem.only(ca, pem.CERTIFICATE) or None)
    except (ssl.SSLError, ValueError):
        raise DiscoveryError(f"{subject} is not a PEM certificate") from None
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    # As in Go, any given certificate is a trust anchor, and key identifiers may be missing. Python 3.13 refuses that by
    # default.
    context.verify_flags = ssl.VERIFY_X509_TRUSTED_FIRST | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def _load_pair(context: ssl.SSLContext, certificate: str, key: str, path: Path) -> None:
    """Load a client certificate and key.

    The ssl module reads only files, so they are briefly written to a private directory.
    """
    with tempfile.TemporaryDirectory(prefix="holdfast-") as directory:
        pair = Path(directory) / "pair.pem"
        descriptor = os.open(pair, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "w") as file:
            file.write(f"{pem.only(certificate).strip()}\n{pem.only(key).strip()}\n")
        try:
            # An empty password keeps OpenSSL from prompting for that of an encrypted key.
            context.load_cert_chain(pair, password=bytes)
        except (ssl.SSLError, ValueError):
            raise DiscoveryError(
                f"client-certificate and client-key of {path} cannot be used together: "
                "they do not match, or one is damaged or encrypted"
            ) from None
