# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/policies/acl`, `sys/policy` and `sys/capabilities` (reference/api.md: Tokens and policies)."""

from __future__ import annotations

from typing import Any

from holdfast import decoding
from holdfast.core.core import HoldfastCore
from holdfast.core.paths import Paths
from holdfast.core.pipeline.mount_request import normalize_for_acl
from holdfast.core.policy.acl import Acl
from holdfast.core.policy.hcl import decode
from holdfast.core.policy.store import Policy
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical import fields
from holdfast.logical.path_spec import STORAGE_LIMIT, Grants, Parameter
from holdfast.logical.response import ApiError, Operation, Response, wrapped

_READ, _UPDATE, _DELETE, _LIST = Operation.READ, Operation.UPDATE, Operation.DELETE, Operation.LIST
_SLASHES = "allow_slashes_in_identity_templates"


async def _list_policies(core: HoldfastCore, request: Request) -> Response:
    """List the policy names. If the path includes a name, list only those that start with that name and a slash."""
    below = request.params["name"] + "/" if "name" in request.params else ""
    names = [name for name in await core.unsealed().policies.names() if name.startswith(below)]
    if not names:
        raise ApiError(404)
    return Response({"keys": names})


async def _read_policy(core: HoldfastCore, request: Request) -> Response | None:
    policy = await core.unsealed().policies.get(request.params["name"])
    return None if policy is None else Response({"policy": policy.text, **_about(policy)})


def _about(policy: Policy) -> dict[str, Any]:
    return {
        "name": policy.name,
        _SLASHES: policy.allows_slashes,
        "allow_wildcards_in_identity_templates": False,
        "cas_required": policy.cas_required,
        "version": policy.version,
        **({"modified": policy.modified} if policy.modified else {}),
    }


async def _write_legacy(core: HoldfastCore, request: Request) -> Response | None:
    older = not request.data.get("policy") and bool(request.data.get("rules"))
    if older:
        request.data["policy"] = request.data["rules"]
    warnings = ["'rules' is deprecated, please use 'policy' instead"] if older else []
    warnings += await _store_policy(core, request)
    return Response(warnings=warnings) if warnings else None


async def _write_policy(core: HoldfastCore, request: Request) -> Response | None:
    warnings = await _store_policy(core, request)
    return Response(warnings=warnings) if warnings else None


async def _store_policy(core: HoldfastCore, request: Request) -> list[str]:
    data = request.data
    text = decoding.without_mark(fields.string(data, "policy"))
    for name in ("ttl", "expiration"):
        if data.get(name):
            raise ApiError(400, f"{name} of a policy is not supported; leave it out")
    cas, cas_required = fields.check_and_set(data, "cas"), fields.boolean(data, "cas_required")
    return await core.unsealed().policies.put(
        request.params["name"], text, cas, cas_required, allows_slashes=fields.boolean(data, _SLASHES)
    )


async def _delete_policy(core: HoldfastCore, request: Request) -> None:
    await core.unsealed().policies.delete(request.params["name"])


async def _list_legacy(core: HoldfastCore, _: Request) -> Response:
    names = await core.unsealed().policies.names()
    return Response({"keys": names, "policies": names}, top_level=True)


async def _read_legacy(core: HoldfastCore, request: Request) -> Response | None:
    policy = await core.unsealed().policies.get(request.params["name"])
    return None if policy is None else Response({"rules": policy.text, **_about(policy)}, top_level=True)


async def _capabilities_self(core: HoldfastCore, request: Request) -> Response:
    return await _capabilities_response(core, request.permissions(), request.data)


async def _capabilities(core: HoldfastCore, request: Request) -> Response:
    entry = await core.unsealed().tokens.look_up(fields.string(request.data, "token"))
    if entry is None:
        raise ApiError(400, wrapped("invalid token"))
    return await _capabilities_response(core, (await core.unsealed().access.of(entry))[0], request.data)


async def _capabilities_accessor(core: HoldfastCore, request: Request) -> Response:
    found = await core.unsealed().tokens.by_accessor(fields.string(request.data, "accessor"))
    if found is None:
        raise ApiError(400, wrapped("invalid accessor"))
    return await _capabilities_response(core, (await core.unsealed().access.of(found[1]))[0], request.data)


async def _capabilities_response(core: HoldfastCore, acl: Acl | None, data: dict[str, Any]) -> Response:
    acl = acl or Acl((), Paths())  # The token's entity is disabled or deleted.
    paths = fields.strings(data, "paths") or fields.strings(data, "path")
    if not paths:
        raise ApiError(400, "paths must be supplied")
    answer: dict[str, Any] = {}
    with TimeSlicer() as rest:
        for path in paths:
            await rest()
            mount, mount_route, _ = core.unsealed().mounts.locate(core.paths.canonical(path))
            rules, judged = normalize_for_acl(acl, core.paths.canonical(path, final_slash=True), mount, mount_route)
            answer[path] = rules.capabilities(judged)
    if len(paths) == 1:
        answer["capabilities"] = answer[paths[0]]
    return Response(answer, top_level=True)


_POLICY = (
    Parameter("policy", help="The rules, in HCL or JSON, plain or in base64.", longest=STORAGE_LIMIT, normalize=decode),
    Parameter(
        "cas", "int", "Write only if this is the current version. With -1, write only if the policy does not exist."
    ),
    Parameter("cas_required", "bool", "Whether every later write must include cas."),
    Parameter(_SLASHES, "bool", "Whether a rule also grants if the value of an identity template contains a slash."),
    Parameter("ttl", "duration", "Not supported."),
    Parameter("expiration", help="Not supported."),
)
_PATHS = (
    Parameter("paths", "[]string", "The paths to check."),
    Parameter("path", "[]string", "A legacy alias of paths.", same_as="paths"),
)
_NAME = frozenset({"name"})

ROUTES = (
    Route("sys/policies/acl", {_LIST: _list_policies}, "List the policies."),
    Route(
        "sys/policies/acl/*name",
        {_READ: _read_policy, _UPDATE: _write_policy, _DELETE: _delete_policy, _LIST: _list_policies},
        "Read, write or delete a policy.",
        parameters=_POLICY,
        caseless=_NAME,
        grants=Grants.ALWAYS,
        defines_access=True,
        read_only=("version", "modified"),
    ),
    Route("sys/policy", {_READ: _list_legacy, _LIST: _list_legacy}, "List the policies (legacy endpoint)."),
    Route(
        "sys/policy/*name",
        {_READ: _read_legacy, _UPDATE: _write_legacy, _DELETE: _delete_policy},
        "Read, write or delete a policy (legacy endpoint).",
        parameters=(
            *_POLICY,
            Parameter(
                "rules",
                help="A legacy alias of policy.",
                longest=STORAGE_LIMIT,
                normalize=decode,
                same_as="policy",
            ),
        ),
        caseless=_NAME,
        grants=Grants.ALWAYS,
        defines_access=True,
        read_only=("version", "modified"),
    ),
    Route(
        "sys/capabilities",
        {_UPDATE: _capabilities},
        "Read a token's capabilities on the given paths.",
        parameters=(Parameter("token", help="The token to check."), *_PATHS),
    ),
    Route(
        "sys/capabilities-self",
        {_UPDATE: _capabilities_self},
        "Read the calling token's capabilities on the given paths.",
        parameters=(Parameter("token", help="Ignored."), *_PATHS),
    ),
    Route(
        "sys/capabilities-accessor",
        {_UPDATE: _capabilities_accessor},
        "Read a token's capabilities on the given paths, by its accessor.",
        parameters=(Parameter("accessor", help="Accessor of the token to check."), *_PATHS),
    ),
)
