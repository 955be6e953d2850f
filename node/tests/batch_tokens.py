# SPDX-License-Identifier: Apache-2.0
"""One table of requests about batch tokens, with the responses that holdfast and OpenBao both give.

The collection's tests also load this file, so it imports only the standard library.
"""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, NamedTuple

Call = Callable[[str, str, Any, str], Awaitable[tuple[int, Any]]]  # Takes method, path, body and token.


class Case(NamedTuple):
    """A request such as "GET sys/auth", and its expected response.

    `expected` is a part of the error, or some fields of `auth` or `data`. Later cases use the token of the response
    with the name in `keep`. In a path or a body, `<name>` stands for that token, and `<name entity>` for its entity.
    """

    request: str
    body: dict[str, Any] | None = None
    status: int = 204
    expected: str | dict[str, Any] = ""
    token: str = "root"
    keep: str = ""


POLICY = """
path "kv/*" { capabilities = ["create", "read", "update"] }
path "auth/token/create*" { capabilities = ["update"] }
"""
TEMPLATE = 'path "kv/{{identity.entity.name}}" { capabilities = ["read"] }'
CREATE, SELF, LOGIN = "POST auth/token/create", "GET auth/token/lookup-self", "POST auth/userpass/login/ann"
ROLE, USER, APPROLE = "auth/token/roles/r", "auth/userpass/users/ann", "auth/approle/role/r"
BATCH = {"type": "batch", "policies": ["app"], "ttl": "1h"}
BATCH_ROLE = {"token_type": "batch", "orphan": True, "renewable": False}
PASSWORD = {"password": "secret"}
ISSUED = {"token_type": "batch", "accessor": "", "renewable": False}
DENIED = "permission denied"
NO_CUBBYHOLE = "cubbyhole operations are only supported by"

_SETUP = (
    Case("POST sys/mounts/kv", {"type": "kv"}),
    Case("POST sys/policies/acl/app", {"policy": POLICY}),
    Case("POST sys/policies/acl/own", {"policy": TEMPLATE}),
    Case("POST sys/auth/userpass", {"type": "userpass"}),
    Case("POST sys/auth/approle", {"type": "approle", "config": {"token_type": "default-batch"}}),
    Case("GET sys/auth/approle/tune", None, 200, {"token_type": "default-batch"}),
)
_USE = (
    Case(CREATE, {**BATCH, "meta": {"a": "b"}}, 200, {**ISSUED, "orphan": False, "lease_duration": 3600}, keep="b"),
    Case("POST kv/ann", {"a": "b"}, token="b"),
    Case("GET kv/ann", None, 200, {"a": "b"}, "b"),
    Case("GET sys/mounts", None, 403, DENIED, "b"),
    Case(SELF, None, 200, {"type": "batch", "accessor": "", "renewable": False, "meta": {"a": "b"}}, "b"),
    Case("POST auth/token/lookup", {"token": "<b>"}, 200, {"creation_ttl": 3600, "policies": ["app", "default"]}),
    Case("POST sys/capabilities", {"token": "<b>", "path": "kv/a"}, 200, {"kv/a": ["create", "read", "update"]}),
    Case("POST sys/capabilities-self", {"path": "sys/auth"}, 200, {"sys/auth": ["deny"]}, "b"),
    Case("POST sys/rotate"),
    Case("GET kv/ann", None, 200, token="b"),
)
_LIMITS = (
    Case("POST auth/token/renew-self", {}, 400, "batch tokens cannot be renewed", "b"),
    Case("POST auth/token/renew", {"token": "<b>"}, 400, "batch tokens cannot be renewed"),
    Case("POST auth/token/revoke-self", {}, 400, "batch tokens cannot be revoked", "b"),
    Case("POST auth/token/revoke", {"token": "<b>"}, 400, "batch tokens cannot be revoked"),
    Case("POST auth/token/revoke-orphan", {"token": "<b>"}, 400, "batch tokens cannot be revoked"),
    Case(CREATE, {}, 400, "batch tokens cannot create more tokens", "b"),
    Case(CREATE + "-orphan", BATCH, 400, "batch tokens cannot create more tokens", "b"),
    Case("POST cubbyhole/a", {"a": "b"}, 400, NO_CUBBYHOLE, "b"),
    Case("GET cubbyhole/a", None, 400, NO_CUBBYHOLE, "b"),
    Case("POST sys/wrapping/unwrap", {"token": "<b>"}, 400, "wrapping token is not valid"),
    Case(CREATE, {"type": "batch"}, 400, "batch tokens cannot be root tokens"),
    Case(CREATE, {**BATCH, "num_uses": 1}, 400, 'batch tokens cannot have "num_uses" set'),
    Case(CREATE, {**BATCH, "period": "1h"}, 400, 'batch tokens cannot have "period" set'),
    Case(CREATE, {**BATCH, "explicit_max_ttl": "1h"}, 400, 'batch tokens cannot have "explicit_max_ttl" set'),
    Case(CREATE, {**BATCH, "period": "0s", "explicit_max_ttl": "0s", "num_uses": 0, "renewable": True}, 200, ISSUED),
    Case(CREATE, {**BATCH, "type": "default-batch"}, 400, "invalid 'token_type' value"),
    Case(CREATE, {**BATCH, "id": "custom"}, 200, ISSUED),
    Case("POST auth/token/lookup", {"token": "custom"}, 403, "bad token"),
)
_PARENTS = (
    Case(CREATE, {"policies": ["app"]}, 200, keep="parent"),
    Case(CREATE, BATCH, 200, ISSUED, "parent", "child"),
    Case(CREATE + "-orphan", BATCH, 200, {**ISSUED, "orphan": True}, "parent", "orphan"),
    Case(CREATE, {**BATCH, "policies": ["own"]}, 400, "child policies must be subset of parent", "parent"),
    Case("POST auth/token/revoke", {"token": "<parent>"}),
    Case(SELF, None, 403, DENIED, "child"),
    Case("POST auth/token/lookup", {"token": "<child>"}, 403, "bad token"),
    Case("POST auth/token/renew", {"token": "<child>"}, 400, "token not found"),
    Case("POST auth/token/revoke", {"token": "<child>"}),
    Case(SELF, None, 200, {"orphan": True}, "orphan"),
    Case(CREATE, {"policies": ["app"]}, 200, keep="parent"),
    Case(CREATE, BATCH, 200, ISSUED, "parent", "child"),
    Case("POST auth/token/revoke-orphan", {"token": "<parent>"}),
    Case(SELF, None, 403, DENIED, "child"),
)
_ROLES = (
    Case(f"POST {ROLE}", {**BATCH_ROLE, "orphan": False}, 400, "generate non-orphan tokens"),
    Case(f"POST {ROLE}", {**BATCH_ROLE, "renewable": True}, 400, "generate renewable tokens"),
    Case(f"POST {ROLE}", {**BATCH_ROLE, "token_period": 60}, 400, "generate periodic tokens"),
    Case(f"POST {ROLE}", {**BATCH_ROLE, "token_explicit_max_ttl": 60}, 400, "tokens with an explicit max TTL"),
    Case(f"POST {ROLE}", {**BATCH_ROLE, "token_bound_cidrs": ["127.0.0.0/8"]}),
    Case(CREATE + "/r", BATCH, 200, ISSUED, keep="near"),
    Case(SELF, None, 200, {"role": "r", "bound_cidrs": ["127.0.0.0/8"], "path": "auth/token/create/r"}, "near"),
    Case(f"POST {ROLE}", {"token_bound_cidrs": ["10.0.0.0/8"]}),
    Case(CREATE + "/r", BATCH, 200, ISSUED, keep="far"),
    Case(SELF, None, 403, DENIED, "far"),
    Case(f"DELETE {ROLE}"),
    Case(SELF, None, 200, token="near"),
    Case(f"POST {ROLE}", {"token_type": "default-batch", "token_period": 7200}),
    Case(CREATE + "/r", BATCH, 200, {**ISSUED, "lease_duration": 3600}),
    Case(f"DELETE {ROLE}"),
)
_LOGINS = (
    Case(f"POST {USER}", {**PASSWORD, "token_type": "default-batch"}, 400, "invalid 'token_type' value"),
    Case(f"POST {USER}", {**PASSWORD, "token_type": "batch", "token_period": 60}, 400, "periodic tokens"),
    Case(f"POST {USER}", {**PASSWORD, "token_type": "batch", "token_num_uses": 1}, 400, "limited use count"),
    Case(f"POST {USER}", {**PASSWORD, "token_type": "batch", "token_ttl": 600}),
    Case(LOGIN, PASSWORD, 200, {**ISSUED, "orphan": True, "lease_duration": 600}, "", "ann"),
    Case(SELF, None, 200, {"display_name": "userpass-ann", "meta": {"username": "ann"}}, "ann"),
    Case("GET kv/ann", None, 403, DENIED, "ann"),
    Case("POST identity/group", {"name": "g", "policies": ["own"], "member_entity_ids": ["<ann entity>"]}, 200),
    Case("POST identity/entity/id/<ann entity>", {"name": "ann"}),
    Case("GET kv/ann", None, 200, token="ann"),
    Case("GET kv/bob", None, 403, DENIED, "ann"),
    Case("POST sys/leases/revoke-prefix/auth/userpass"),
    Case(SELF, None, 200, {"identity_policies": ["own"]}, "ann"),
    Case("POST identity/entity/id/<ann entity>", {"disabled": True}),
    Case(SELF, None, 403, DENIED, "ann"),
    Case("POST identity/entity/id/<ann entity>", {"disabled": False}),
    Case(SELF, None, 200, token="ann"),
    Case("DELETE identity/entity/id/<ann entity>"),
    Case(SELF, None, 403, DENIED, "ann"),
    Case(f"POST {APPROLE}", {"role_id": "r", "token_type": "default-batch", "secret_id_num_uses": 1}, 200),
    Case(f"GET {APPROLE}", None, 200, {"token_type": "batch"}),
    Case(f"POST {APPROLE}/custom-secret-id", {"secret_id": "once"}, 200),
    Case("POST auth/approle/login", {"role_id": "r", "secret_id": "once"}, 200, ISSUED, ""),
    Case("POST auth/approle/login", {"role_id": "r", "secret_id": "once"}, 400, "invalid role or secret ID", ""),
    Case("POST sys/auth/userpass/tune", {"token_type": "batch"}),
    Case(f"POST {USER}", {"token_type": "default", "token_num_uses": 1}),
    Case(LOGIN, PASSWORD, 200, ISSUED, "", "unlimited"),
    Case(SELF, None, 200, {"num_uses": 0}, "unlimited"),
    Case(SELF, None, 200, token="unlimited"),
    Case(f"POST {USER}", {"token_num_uses": 0}),
)
# For the type of a token role or a mount: the token's type if the request or the user names none, service and batch.
_PRECEDENCE = {
    "default-service": ("service", "service", "batch"),
    "default-batch": ("batch", "service", "batch"),
    "service": ("service", "service", "service"),
    "batch": ("batch", "batch", "batch"),
}


def _precedence() -> Iterator[Case]:
    for setting, results in _PRECEDENCE.items():
        yield Case(f"POST {ROLE}", {**BATCH_ROLE, "token_type": setting})
        yield Case(f"GET {ROLE}", None, 200, {"token_type": setting})
        yield Case("POST sys/auth/userpass/tune", {"token_type": setting})
        for wanted, result in zip(("", "service", "batch"), results, strict=True):
            yield Case(CREATE + "/r", {**BATCH, "type": wanted}, 200, {"token_type": result})
            yield Case(f"POST {USER}", {"token_type": wanted or "default"})
            yield Case(LOGIN, PASSWORD, 200, {"token_type": result}, "")


TABLE = (*_SETUP, *_USE, *_LIMITS, *_PARENTS, *_ROLES, *_LOGINS, *_precedence())


async def differences(call: Call, root: str) -> list[str]:
    """Send all requests from loopback to a new server, and describe each response that is not the expected one."""
    kept = {"root": root, "": ""}
    wrong = []

    def filled(text: str) -> str:
        return re.sub(r"<([a-z ]+)>", lambda match: kept[match[1]], text)

    for case in TABLE:
        method, path = case.request.split(" ", 1)
        body = json.loads(filled(json.dumps(case.body)))
        status, response = await call(method, filled(path), body, kept[case.token])
        response = response or {}
        fields = response.get("auth") or response.get("data") or {}
        if isinstance(case.expected, str):
            matches = case.expected in " ".join(response.get("errors") or ())
        else:
            matches = case.expected.items() <= fields.items()
        statuses = (200, 204) if case.status == 204 else (case.status,)  # Vault gives 200 for a changed entity.
        if status not in statuses or not matches:
            wrong.append(f"{case}: {status} {response.get('errors') or fields}")
        if case.keep:
            kept |= {case.keep: fields["client_token"], f"{case.keep} entity": fields["entity_id"]}
    return wrong
