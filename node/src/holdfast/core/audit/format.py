# SPDX-License-Identifier: Apache-2.0
"""The format of audit log entries: one line of JSON each, with OpenBao's fields. Empty fields are omitted."""

from __future__ import annotations

import base64
import hashlib
import uuid
from collections.abc import Callable, Container, Mapping
from datetime import UTC, datetime
from functools import lru_cache
from itertools import compress
from typing import Any, NamedTuple

from holdfast.audit.types import EntryFormat
from holdfast.core.audit.broker import AuditBroker
from holdfast.core.audit.hashing import Salt, hashed
from holdfast.core.mounts.entry import AUTH_PATH, PLUGIN_VERSION, MountEntry
from holdfast.core.request import MAX_FIELDS, AuthRequirement, Outcome, Request
from holdfast.logical.numbers import Encoded, encode, encode_line
from holdfast.logical.response import Operation, Response, wrapped

MountOf = Callable[[str], MountEntry | None]

_PLACEHOLDER = b"\0"  # A placeholder for the data. This byte cannot occur in JSON.
_REMEMBERED = 256  # Number of client IDs that are kept for reuse.
_ISSUED_FIELDS = ("policies", "token_policies", "identity_policies", "metadata", "num_uses", "entity_id", "token_type")
_NAMESPACE = {"id": "root"}
# The messages of these errors may echo the request. So `error` holds only the category, and the message is hashed as
# data.
_ERROR_CATEGORIES = {
    400: "invalid request",
    403: "permission denied",
    404: "unsupported path",
    405: "unsupported operation",
}
# Credentials in responses. A user may have chosen one that looks like a timestamp.
_CREDENTIAL_FIELDS = ("id", "role_id", "secret_id")
_NO_CREDENTIALS = ("bool", "duration", "int")  # Parameter types that cannot hold a credential.


class _Data(NamedTuple):
    """The data of a request or a response for an audit entry, with the rules for which of its fields are hashed."""

    value: Any
    clear: Container[str]
    credential: Callable[[str], bool] | None = None


class EntryFormatter:
    """A formatter that builds the audit entries of one device, each as a list of byte chunks."""

    def __init__(self, salt: Salt, style: EntryFormat, mount_of: MountOf, broker: AuditBroker) -> None:
        self._broker = broker
        self._hash_header = salt.hash  # Headers are hashed even if the device logs everything else raw.
        self._salt = None if style.raw else salt
        self._style = style
        self._mount_of = mount_of

    async def request(self, request: Request, refusal: Outcome | None = None) -> list[bytes]:
        """Return the audit log entry for a request.

        `refusal` is the outcome if the request was rejected before its handler ran.
        """
        mount = self._mount_of(request.path)
        entry = self._entry("request", request, mount, refusal)
        if refusal is not None:
            entry["error"] = wrapped(_error(refusal)) if request.client else _error(refusal)
        return await self._line(entry, self._sent(request, mount))

    async def response(self, request: Request, outcome: Outcome) -> list[bytes]:
        """Return the audit log entry for the response to a request."""
        mount, answer = self._mount_of(request.path), outcome.answer or Response()
        entry = self._entry("response", request, mount, outcome)
        data = (
            {"error": "; ".join(outcome.errors)}
            if outcome.errors and outcome.status in _ERROR_CATEGORIES
            else answer.data
        )
        if data and self._style.elide_lists and request.operation is Operation.LIST:
            counted = {name: data.get(name) for name in ("keys", "key_info")}
            data = data | {name: len(value) for name, value in counted.items() if isinstance(value, list | dict)}
        sent = self._sent(request, mount)
        # If a field name was hashed, hash the warnings too, because they would repeat the name.
        hidden = sent.value is not request.data and sent.value.keys() != request.data.keys()
        if request.login is not None and request.login.auth:
            entry["auth"] = self._issued(request.login)
            entry["auth"].pop("num_uses", None)
        entry["response"] = _without_empty(
            auth=answer.auth and self._issued(answer),
            **_mount(mount, "mount_running_plugin_version"),
            secret=_without_empty(lease_id=answer.lease_id),
            data=_placeholder(data),
            warnings=[self._hash(text) for text in answer.warnings or ()] if hidden else answer.warnings,
            wrap_info=answer.wrap_info and self._wrapping(answer.wrap_info),
        )
        if outcome.errors or outcome.status >= 500:
            login = request.mount_route is not None and request.mount_route.login
            entry["error"] = _error(outcome) if login else wrapped(_error(outcome))
        credential = _CREDENTIAL_FIELDS.__contains__ if request.path.startswith(AUTH_PATH) else None
        return await self._line(entry, sent, _Data(data, _non_hmac_keys(mount, "response"), credential))

    async def _line(self, entry: dict[str, Any], *data: _Data) -> list[bytes]:
        """Encode an audit entry as one line of JSON, replacing its placeholders with the hashed, non-empty `data`
        items.
        """
        first, *others = encode_line(entry).split(_PLACEHOLDER)
        line = [self._style.prefix.encode(), first]
        for item in data:
            if item.value:
                line += [*await hashed(item.value, self._salt, item.clear, item.credential), others.pop(0)]
        return line

    def _entry(self, kind: str, request: Request, mount: MountEntry | None, outcome: Outcome | None) -> dict[str, Any]:
        token = self._hash(request.token)
        caller = request.client.entry if request.client is not None else None
        accessor = self._accessor(caller.accessor) if caller is not None else ""
        inherited = request.client.identity_policies if request.client is not None else ()
        auth: dict[str, Any] = {"token_type": "default"}
        if caller is not None:
            counted = (
                bool(caller.num_uses)
                and request.acl is not None
                and request.auth_requirement is AuthRequirement.REQUIRED
            )
            allowed = outcome is None or bool(request.audited)
            judged = allowed or (outcome is not None and outcome.status == 403)
            auth = _without_empty(
                client_token=token,
                accessor=accessor,
                display_name=caller.display_name,
                policies=sorted({*caller.policies, *inherited}) if inherited else caller.policies,
                token_policies=caller.policies,
                identity_policies=inherited,
                entity_id=caller.entity_id,
                policy_results=judged and {"allowed": allowed or request.acl is not None},
                metadata=caller.meta,
                remaining_uses=max(caller.num_uses, 0) + counted,  # Includes the current use.
                token_type="service",  # noqa: S106
                token_ttl=int(caller.ttl),
                token_issue_time=datetime.fromtimestamp(int(caller.creation_time), UTC),
            )
        about = _without_empty(
            id=request.request_id,
            client_id=caller and (caller.entity_id or _client_id(*caller.policies)),
            operation="create" if request.creates else request.operation and request.operation.value,
            **_mount(mount, "mount_running_version"),
            client_token=token,
            client_token_accessor=accessor,
            namespace=_NAMESPACE,
            path=request.path,
            data=_placeholder(request.data),
            remote_address=request.remote_addr,
            wrap_ttl=int(request.wrap_ttl),
            headers=self._broker.headers and self._headers(request),
        )
        return {"time": datetime.now(UTC), "type": kind, "auth": auth, "request": about}

    def _sent(self, request: Request, mount: MountEntry | None) -> _Data:
        """Return a request's data for its audit log entry, with the rules for which of its fields are hashed.

        The name of an unknown field with an empty value is hashed too. A badly quoted body that is parsed as a form
        turns into such a name, and may contain secrets.
        """
        row, data = request.mount_route or request.route, request.data
        if not data:
            return _Data(data, ())
        kinds = {item.name: item.kind for item in row.parameters} if row is not None else {}
        if self._salt is not None and row is not None and not row.any_fields and len(data) <= MAX_FIELDS:
            data = {
                self._salt.hash(name) if value == "" and name not in kinds else name: value
                for name, value in data.items()
            }
        # A mistyped path may have been meant for an auth method, and a mistyped field may hold a credential.
        routed = request.mount_route is not None or (request.route is not None and not request.route.mounted)
        clear = _non_hmac_keys(mount, "request")
        if not routed or request.path.startswith(AUTH_PATH):
            return _Data(data, clear, lambda name: kinds.get(name) not in _NO_CREDENTIALS)
        if row is not None and row.any_fields:  # The fields are the data of a secret.
            return _Data(data, clear)
        return _Data(data, clear, lambda name: kinds.get(name, "string") == "string")

    def _headers(self, request: Request) -> dict[str, list[str]]:
        texts = {name: value.decode(errors="replace") for name, value in self._broker.sent(request).items()}
        return {name: [self._hash_header(text) if self._broker.headers[name] else text] for name, text in texts.items()}

    def _issued(self, answer: Response) -> dict[str, Any]:
        """Return the audit fields for the token that a response issues."""
        auth = answer.auth or {}
        return _without_empty(
            client_token=self._hash(auth.get("client_token")),
            accessor=self._accessor(auth.get("accessor")),
            display_name=answer.display_name,
            **{name: auth.get(name) for name in _ISSUED_FIELDS},
            token_ttl=auth.get("lease_duration"),
        )

    def _wrapping(self, info: Mapping[str, Any]) -> dict[str, Any]:
        return _without_empty(
            ttl=info.get("ttl"),
            token=self._hash(info.get("token")),
            accessor=self._accessor(info.get("accessor")),
            creation_time=info.get("creation_time"),
            creation_path=info.get("creation_path"),
            wrapped_accessor=self._accessor(info.get("wrapped_accessor")),
        )

    def _hash(self, text: str | None) -> str | None:
        return self._salt.hash(text) if text and self._salt is not None else text

    def _accessor(self, text: str | None) -> str | None:
        return self._hash(text) if self._style.hmac_accessor else text


def probe(style: EntryFormat) -> list[bytes]:
    """Return the test entry that is written to check a new device."""
    about = {"id": str(uuid.uuid4()), "operation": "update", "namespace": _NAMESPACE, "path": "sys/audit/test"}
    entry = {"time": datetime.now(UTC), "type": "request", "auth": {"token_type": "default"}, "request": about}
    return [style.prefix.encode(), encode(entry), b"\n"]


@lru_cache(maxsize=_REMEMBERED)
def _client_id(*policies: str) -> str:
    """Return the client ID for a token.

    As in OpenBao, tokens without an entity share an ID if they have the same policies.
    """
    return base64.b64encode(hashlib.sha256(("\x7f".join(sorted(policies)) + "\0root").encode()).digest()).decode()


def _without_empty(**fields: Any) -> dict[str, Any]:
    return dict(compress(fields.items(), fields.values()))


def _placeholder(data: Any) -> Encoded | None:
    return Encoded(_PLACEHOLDER) if data else None


def _mount(mount: MountEntry | None, version: str) -> dict[str, str]:
    if mount is None:
        return {}
    return {
        "mount_point": mount.prefix,
        "mount_type": mount.type,
        "mount_accessor": mount.accessor,
        version: PLUGIN_VERSION,
        "mount_class": "auth" if mount.table == "auth" else "secret",
    }


def _non_hmac_keys(mount: MountEntry | None, side: str) -> Container[str]:
    return frozenset(mount.config.get(f"audit_non_hmac_{side}_keys") or ()) if mount is not None else ()


def _error(outcome: Outcome) -> str:
    return outcome.cause or _ERROR_CATEGORIES.get(outcome.status) or "; ".join(outcome.errors) or "internal error"
