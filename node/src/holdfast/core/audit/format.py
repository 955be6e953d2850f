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

from msgspec import Struct

from holdfast.audit.types import EntryFormat
from holdfast.core.audit.broker import AuditBroker
from holdfast.core.audit.hashing import Salt, hashed
from holdfast.core.mounts.entry import AUTH_PATH, PLUGIN_VERSION, MountEntry
from holdfast.core.request import MAX_FIELDS, AuthRequirement, Outcome, Request
from holdfast.logical.numbers import Encoded, encode
from holdfast.logical.response import Operation, Response, wrapped

MountOf = Callable[[str], MountEntry | None]
_Place = tuple[str, str, str, str, str]  # The fields of an entry that begin with mount_.

_PLACEHOLDER = b"\0"  # A placeholder for the data. This byte cannot occur in JSON.
_DATA = Encoded(_PLACEHOLDER)
_START = b'%b{"time":%b,"type":"%b","auth":%b,"request":'
_END, _ERROR_END = b"}\n", b',"error":%b}\n'
_REMEMBERED, _MAX_REMEMBERED_BYTES = 1024, 4096  # The number of callers that are kept for reuse, and the size of each.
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


class _RequestFields(Struct, omit_defaults=True):
    id: str = ""
    client_id: str = ""
    operation: Operation | str | None = None
    mount_point: str = ""
    mount_type: str = ""
    mount_accessor: str = ""
    mount_running_version: str = ""
    mount_class: str = ""
    client_token: str = ""
    client_token_accessor: str = ""
    namespace: object = None
    path: str = ""
    data: object = None
    remote_address: str = ""
    wrap_ttl: int = 0
    headers: object = None


class _ResponseFields(Struct, omit_defaults=True):
    auth: object = None
    mount_point: str = ""
    mount_type: str = ""
    mount_accessor: str = ""
    mount_running_plugin_version: str = ""
    mount_class: str = ""
    secret: object = None
    data: object = None
    warnings: object = None
    wrap_info: object = None


class _Shared(Struct):
    """The encoded fields `auth` and `request`, which both entries of a request have.

    With `hides_names`, a field name was hashed. So are the warnings then, because they would repeat it.
    """

    auth: bytes
    about: list[bytes]
    mount: MountEntry | None
    place: _Place
    hides_names: bool


class EntryFormatter:
    """A formatter that builds the audit entries of one device, each as a list of byte chunks."""

    def __init__(self, salt: Salt, style: EntryFormat, mount_of: MountOf, broker: AuditBroker) -> None:
        self._broker = broker
        self._hash_header = salt.hash  # Headers are hashed even if the device logs everything else raw.
        self._salt = None if style.raw else salt
        self._style = style
        self._prefix = style.prefix.encode()
        self._mount_of = mount_of
        self._callers: dict[tuple[object, ...], tuple[bytes, str, str]] = {}

    async def request(self, request: Request, refusal: Outcome | None = None) -> list[bytes]:
        """Return the audit log entry for a request.

        `refusal` is the outcome if the request was rejected before its handler ran.
        """
        shared, end = await self._shared(request, refusal), _END
        if refusal is not None:
            end = _ERROR_END % encode(wrapped(_error(refusal)) if request.client else _error(refusal))
        elif request.mount is not None and request.mount.entry.table != "auth":  # Other handlers change the request.
            request.audit_parts = (self, shared)
        return [_START % (self._prefix, encode(datetime.now(UTC)), b"request", shared.auth), *shared.about, end]

    async def response(self, request: Request, outcome: Outcome) -> list[bytes]:
        """Return the audit log entry for the response to a request."""
        owner, shared = request.audit_parts
        if owner is not self or not request.audited:
            shared = await self._shared(request, outcome)
        auth, answer, end = shared.auth, outcome.answer or Response(), _END
        data = (
            {"error": "; ".join(outcome.errors)}
            if outcome.errors and outcome.status in _ERROR_CATEGORIES
            else answer.data
        )
        if data and self._style.elide_lists and request.operation is Operation.LIST:
            counted = {name: data.get(name) for name in ("keys", "key_info")}
            data = data | {name: len(value) for name, value in counted.items() if isinstance(value, list | dict)}
        if request.login is not None and request.login.auth:
            auth = encode({name: value for name, value in self._issued(request.login).items() if name != "num_uses"})
        fields: list[Any] = [
            (answer.auth and self._issued(answer)) or None,
            *shared.place,
            {"lease_id": answer.lease_id} if answer.lease_id else None,
            _DATA if data else None,
            ([self._hash(text) for text in answer.warnings or ()] if shared.hides_names else answer.warnings) or None,
            (answer.wrap_info and self._wrapping(answer.wrap_info)) or None,
        ]
        if outcome.errors or outcome.status >= 500:
            login = request.mount_route is not None and request.mount_route.login
            end = _ERROR_END % encode(_error(outcome) if login else wrapped(_error(outcome)))
        credential = _CREDENTIAL_FIELDS.__contains__ if request.path.startswith(AUTH_PATH) else None
        start = _START % (self._prefix, encode(datetime.now(UTC)), b"response", auth)
        rest = await self._with_data(
            _ResponseFields(*fields), data, _non_hmac_keys(shared.mount, "response"), credential
        )
        return [start, *shared.about, b',"response":', *rest, end]

    async def _with_data(
        self, part: Struct, data: Any, clear: Container[str], credential: Callable[[str], bool] | None
    ) -> list[bytes]:
        """Encode a part of an entry, with the hashed `data` instead of its placeholder."""
        if not data:
            return [encode(part)]
        before, after = encode(part).split(_PLACEHOLDER)
        return [before, *await hashed(data, self._salt, clear, credential), after]

    async def _shared(self, request: Request, outcome: Outcome | None) -> _Shared:
        mount = self._mount_of(request.path) if outcome or request.mount is None else request.mount.entry
        place, token = _place(mount), self._hash(request.token) or ""
        auth, client_id, accessor = self._caller(request, token, outcome)
        about = _RequestFields(
            request.request_id,
            client_id,
            "create" if request.creates else request.operation,
            *place,
            token,
            accessor,
            _NAMESPACE,
            request.path,
            _DATA if request.data else None,
            request.remote_addr,
            int(request.wrap_ttl),
            (self._broker.headers and self._headers(request)) or None,
        )
        if not request.data:
            return _Shared(auth, [encode(about)], mount, place, False)
        sent = self._sent(request, mount)
        hides_names = sent.value is not request.data and sent.value.keys() != request.data.keys()
        return _Shared(auth, await self._with_data(about, *sent), mount, place, hides_names)

    def _caller(self, request: Request, token: str, outcome: Outcome | None) -> tuple[bytes, str, str]:
        """Return the encoded field `auth`, the client ID and the accessor. `token` is as the entry shows it."""
        if request.client is None:
            return b'{"token_type":"default"}', "", ""
        caller, inherited = request.client.entry, request.client.identity_policies
        allowed = outcome is None or bool(request.audited)
        # Nothing else that the entry shows of a token can change. A raw device must not keep the token.
        key = (token, caller.accessor, caller.ttl, *inherited) if allowed and self._salt and not caller.num_uses else ()
        if key in self._callers:
            return self._callers[key]
        counted = (
            bool(caller.num_uses) and request.acl is not None and request.auth_requirement is AuthRequirement.REQUIRED
        )
        judged, accessor = allowed or (outcome is not None and outcome.status == 403), self._accessor(caller.accessor)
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
            token_type=caller.type,
            token_ttl=int(caller.ttl),
            token_issue_time=datetime.fromtimestamp(int(caller.creation_time), UTC),
        )
        found = encode(auth), caller.entity_id or _client_id(*caller.policies), accessor or ""
        if key and len(found[0]) <= _MAX_REMEMBERED_BYTES:
            if len(self._callers) >= _REMEMBERED:
                self._callers.clear()
            self._callers[key] = found
        return found

    def _sent(self, request: Request, mount: MountEntry | None) -> _Data:
        """Return a request's data for its audit log entry, with the rules for which of its fields are hashed.

        The name of an unknown field with an empty value is hashed too. A badly quoted body that is parsed as a form
        turns into such a name, and may contain secrets.
        """
        row, data = request.mount_route or request.route, request.data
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


def _place(mount: MountEntry | None) -> _Place:
    if mount is None:
        return "", "", "", "", ""
    return mount.prefix, mount.type, mount.accessor, PLUGIN_VERSION, "auth" if mount.table == "auth" else "secret"


def _non_hmac_keys(mount: MountEntry | None, side: str) -> Container[str]:
    return frozenset(mount.config.get(f"audit_non_hmac_{side}_keys") or ()) if mount is not None else ()


def _error(outcome: Outcome) -> str:
    return outcome.cause or _ERROR_CATEGORIES.get(outcome.status) or "; ".join(outcome.errors) or "internal error"
