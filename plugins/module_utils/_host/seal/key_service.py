# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Clients for the key services of the seals transit and awskms.

They run on a server's host, with the credentials of that server. The sandbox of a drill never gets those.
"""

from __future__ import annotations

import base64
import contextlib
import http
import json
import os
import ssl
import time
import typing as t
from urllib.parse import quote, urlsplit

from ..._base.errors import NotPossible, RaftError, Refused
from ..._http.bulk.connection import Response
from ..._http.host_client import CONNECTION_ERRORS, UNIX, send
from ..._http.tls import load_cas, load_pair, verifying_context
from ..configuration.settings import Settings
from ..facts import text_of
from . import aws

KEY_SERVICES = ("transit", "awskms")  # the seals whose key services this collection can call
TIMEOUT_S = 10
# The variables that override a setting of the seal transit, and those that only replace a missing one.
TRANSIT_OVERRIDES = {name: f"TRANSIT_SEAL_{name.upper()}" for name in ("token", "mount_path", "key_name")}
TRANSIT_OVERRIDES.update(address="TRANSIT_SEAL_ADDR", namespace="NAMESPACE")
TRANSIT_DEFAULTS = {
    "address": "ADDR",
    "token": "TOKEN",
    "tls_ca_cert": "CACERT",
    "tls_ca_path": "CAPATH",
    "tls_skip_verify": "SKIP_VERIFY",
    "tls_client_cert": "CLIENT_CERT",
    "tls_client_key": "CLIENT_KEY",
    "tls_server_name": "TLS_SERVER_NAME",
}
KMS_ACTIONS = ("TrentService.Encrypt", "TrentService.Decrypt", "TrentService.DescribeKey")
KMS_TYPE = "application/x-amz-json-1.1"
NO_VERDICT = (307, 429)  # The server follows a redirect, and repeats a request that a rate limit has denied.
TEST_VALUE = "YQ=="
PROXY_VARIABLES = ("HTTP_PROXY", "HTTPS_PROXY", "PROXY_ADDR")  # the ends of their names


class Rejected(RaftError):
    """A key service has answered a request with the server's own credentials and key with an error."""


class KeyService(t.Protocol):
    """A key service.

    Its methods raise Rejected for its errors, and Refused if it cannot be reached. They raise NotPossible if the cause
    may be that the server has other credentials or another route than this client.
    """

    def seal(self, relay: str) -> dict[str, dict[str, str]]:
        """Return the seal for a server that reaches the service at the URL `relay`. It holds no secret."""

    def encrypt(self) -> bytes:
        """Encrypt a test value, and return the ciphertext."""

    def decrypt(self, ciphertext: bytes) -> None:
        """Decrypt a ciphertext, and discard the result."""

    def forward(self, path: str, action: str, body: bytes) -> Response | None:
        """Send on a request with the X-Amz-Target `action`.

        Return None instead if the seal does not need such a request.
        """


def key_service(kind: str, settings: Settings, inventory_seals: t.Mapping[str, t.Any]) -> KeyService:
    """Return the service of the seal `kind`, as the host's `settings` or else `inventory_seals` describe it."""
    if kind not in KEY_SERVICES:
        raise NotPossible(
            f"only the key services of the seals transit and awskms are supported, and not that of {kind}"
        )
    blocks = [block.values for block in settings.blocks("seal") if block.kind == kind]
    if not blocks and kind not in inventory_seals and settings.variable("SEAL_TYPE") != kind:
        raise NotPossible(f"neither the configuration of this host's server nor holdfast_seal has the seal {kind}")
    if blocks:
        values = blocks[-1]
    else:
        seal = inventory_seals.get(kind) or {}
        values = {name: str(value) for name, value in seal.items() if value is not None}
    if kind == "transit":
        return Transit(values, settings)
    return AwsKms(values, settings)


class Transit:
    """One key in the transit engine of another cluster."""

    def __init__(self, values: t.Mapping[str, str], settings: Settings) -> None:
        defaults = {name: settings.variable(variable) for name, variable in TRANSIT_DEFAULTS.items()}
        overrides = {name: settings.variable(variable) for name, variable in TRANSIT_OVERRIDES.items()}
        self._values: dict[str, str] = {}
        for layer in (defaults, values, overrides):
            for name, value in layer.items():
                if value:
                    self._values[name] = value
        self._environment = settings.environment
        if missing := [name for name in ("address", "mount_path", "key_name") if name not in self._values]:
            raise NotPossible(f"the seal transit has no {', '.join(missing)} on this host")

    def seal(self, relay: str) -> dict[str, dict[str, str]]:
        kept = {name: value for name, value in self._values.items() if name in ("key_name", "key_id_prefix")}
        return {
            "transit": {**kept, "address": relay, "mount_path": "transit", "token": "none", "disable_renewal": "true"}
        }

    def encrypt(self) -> bytes:
        response = self._send("encrypt", json.dumps({"plaintext": TEST_VALUE}).encode())
        return _value(_require(response, self._values["address"]), "data", "ciphertext").encode()

    def decrypt(self, ciphertext: bytes) -> None:
        body = json.dumps({"ciphertext": ciphertext.decode("ascii", "replace")}).encode()
        _require(self._send("decrypt", body), self._values["address"])

    def forward(self, path: str, action: str, body: bytes) -> Response | None:
        verbs = {f"/v1/transit/{verb}/{quote(self._values['key_name'])}": verb for verb in ("encrypt", "decrypt")}
        if path not in verbs:
            return None
        response = self._send(verbs[path], body)
        is_wrong_key = response.status == http.HTTPStatus.BAD_REQUEST
        return response if is_wrong_key else _require(response, self._values["address"])

    def _send(self, verb: str, body: bytes) -> Response:
        values = self._values
        headers = {
            "X-Vault-Token": _secret(values.get("token", ""), self._environment),
            "X-Vault-Namespace": values.get("namespace", ""),
        }
        path = quote(f"/v1/{values['mount_path'].strip('/')}/{verb}/{values['key_name']}")
        headers = {name: value for name, value in headers.items() if value}
        response = _post(values["address"], path, headers, body, values, self._environment)
        if response.status == http.HTTPStatus.FORBIDDEN and "X-Vault-Token" not in headers:
            raise NotPossible("the token of the seal transit is neither in the configuration nor in the environment")
        return response


class AwsKms:
    """One key in AWS KMS."""

    def __init__(self, values: t.Mapping[str, str], settings: Settings) -> None:
        environment = settings.environment
        self._key = (
            settings.variable("AWSKMS_SEAL_KEY_ID")
            or values.get("kms_key_id")
            or environment.get("AWSKMS_WRAPPER_KEY_ID", "")
        )
        region = values.get("region") or environment.get("AWS_REGION") or environment.get("AWS_DEFAULT_REGION")
        self._region = region or aws.metadata("placement/region", environment)
        if not self._key or not self._region:
            raise NotPossible("the seal awskms has no kms_key_id or no region on this host")
        domain = "amazonaws.com.cn" if self._region.startswith("cn-") else "amazonaws.com"
        endpoint = environment.get("AWS_KMS_ENDPOINT") or values.get("endpoint") or f"kms.{self._region}.{domain}"
        self._endpoint = endpoint if "://" in endpoint else f"https://{endpoint}"
        self._tls = {"tls_ca_cert": environment.get("AWS_CA_BUNDLE", "")}
        resolved_values = {name: _secret(value, environment) for name, value in values.items()}
        self._credentials = aws.credentials(resolved_values, environment)
        self._may_differ = aws.has_other_source(resolved_values, environment, self._credentials)
        self._environment = environment

    def seal(self, relay: str) -> dict[str, dict[str, str]]:
        return {
            "awskms": {
                "kms_key_id": self._key,
                "region": self._region,
                "endpoint": relay,
                "access_key": "none",
                "secret_key": "none",
            }
        }

    def encrypt(self) -> bytes:
        body = json.dumps({"KeyId": self._key, "Plaintext": TEST_VALUE}).encode()
        response = _require(self._send("TrentService.Encrypt", body), self._endpoint)
        return base64.b64decode(_value(response, "CiphertextBlob"))

    def decrypt(self, ciphertext: bytes) -> None:
        body = json.dumps({"CiphertextBlob": base64.b64encode(ciphertext).decode()}).encode()
        _require(self._send("TrentService.Decrypt", body), self._endpoint)

    def forward(self, path: str, action: str, body: bytes) -> Response | None:
        if action not in KMS_ACTIONS:
            return None
        response = self._send(action, body)
        is_wrong_key = any(
            code in response.content for code in (b"InvalidCiphertextException", b"IncorrectKeyException")
        )
        return response if is_wrong_key else _require(response, self._endpoint)

    def _send(self, action: str, body: bytes) -> Response:
        parts = urlsplit(self._endpoint)
        headers = {"host": parts.netloc, "content-type": KMS_TYPE, "x-amz-target": action}
        headers = aws.signed(headers, f"{parts.path.rstrip('/')}/", body, self._region, self._credentials, time.time())
        response = _post(self._endpoint, "/", headers, body, self._tls, self._environment)
        if self._may_differ and any(code in response.content for code in (b"AccessDenied", b"NotFoundException")):
            raise NotPossible("the server may get its AWS credentials from a role or a profile, which is not supported")
        return response


def _secret(text: str, environment: t.Mapping[str, str]) -> str:
    """Return a setting's value, which may be given as `env://NAME` or `file://PATH`."""
    scheme, _separator, name = text.partition("://")
    if scheme == "env":
        return environment.get(name, "").strip()
    if scheme == "file":
        return text_of(name).strip()
    return text.strip()


def _require(response: Response, address: str) -> Response:
    """Return a successful response. Raise Rejected with the service's own error for any other."""
    if response.status == http.HTTPStatus.OK:
        return response
    if response.status in NO_VERDICT:
        raise NotPossible(f"the key service at {address} answered {response.status}, and did not try the key")
    reason = ""
    with contextlib.suppress(ValueError, AttributeError, TypeError):
        body = json.loads(response.content)
        errors = body.get("errors") or [body.get("__type", "")]
        words = " ".join(errors).split()
        reason = " ".join(words)[:200]
    detail = f" ({reason})" if reason else ""
    raise Rejected(f"the key service at {address} answered {response.status}{detail}")


def _value(response: Response, *names: str) -> str:
    """Return a nested value of a response's JSON body."""
    try:
        value = json.loads(response.content)
        for name in names:
            value = value[name]
    except (ValueError, KeyError, TypeError):
        raise Rejected(f"the response of the key service has no {names[-1]}") from None
    return str(value)


def _post(
    address: str,
    path: str,
    headers: t.Mapping[str, str],
    body: bytes,
    tls: t.Mapping[str, str],
    environment: t.Mapping[str, str],
) -> Response:
    """Send one request. `tls` has the settings whose names begin with `tls_`."""
    try:
        parts = urlsplit("http://localhost" if address.startswith(UNIX) else address)
        target = parts.path.rstrip("/") + path
        headers = {"host": parts.netloc, **headers}
        server_name = tls.get("tls_server_name", "")
        return send(address, "POST", target, headers, TIMEOUT_S, body, lambda: _context(tls, environment), server_name)
    except CONNECTION_ERRORS as exc:
        message = f"the key service at {address} cannot be reached ({exc})"
        if any(name.upper().endswith(PROXY_VARIABLES) for name in environment):
            raise NotPossible(f"{message} without the server's proxy") from None
        if isinstance(exc, PermissionError) and os.geteuid() != 0:
            raise NotPossible(message) from None
        raise Refused(message) from None
    except ValueError:  # Its message would quote the token.
        raise Refused(
            f"no request can be sent to the key service at {address}, because the address or the token is invalid"
        ) from None


def _context(tls: t.Mapping[str, str], environment: t.Mapping[str, str]) -> ssl.SSLContext:
    context = verifying_context()
    folder = tls.get("tls_ca_path")
    files = []
    if tls.get("tls_ca_cert"):
        files = [tls["tls_ca_cert"]]
    elif folder:
        files = [entry.path for entry in os.scandir(folder)]
    for file in files:
        load_cas(context, file)
    if not files:
        context.load_default_certs()
        if environment.get("SSL_CERT_FILE") or environment.get("SSL_CERT_DIR"):
            context.load_verify_locations(
                environment.get("SSL_CERT_FILE") or None, environment.get("SSL_CERT_DIR") or None
            )
    if tls.get("tls_client_cert"):
        load_pair(context, tls["tls_client_cert"], tls.get("tls_client_key"))
    if tls.get("tls_skip_verify", "").lower() in ("true", "t", "1"):
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context
