# SPDX-License-Identifier: Apache-2.0
"""Tests that the handlers of every route get only the fields that it declares, and that other fields are reported."""

from __future__ import annotations

import re
from typing import Any

import pytest

from holdfast.auth.registry import AUTH
from holdfast.core.request import BodyFormat, Request
from holdfast.engines.registry import ENGINES
from holdfast.logical.ignored import is_empty
from holdfast.logical.path_spec import Grants
from holdfast.logical.response import Operation


@pytest.fixture
async def routes(dev: Any) -> list[tuple[str, Any]]:
    """Mount every type of backend, and return each route with a path that leads to it."""
    for table, kinds in (("auth", AUTH), ("mounts", ENGINES)):
        for name in (name for name, kind in kinds.items() if kind.mountable):
            await dev.done("POST", f"sys/{table}/{name}", {"type": name})
    found = [(route.path, route) for route in dev.pipeline.router.routes if route.form is not BodyFormat.STREAM]
    for mount in dev.core.unsealed().mounts.all():
        found += [
            (mount.entry.prefix + route.path, route) for route in (mount.engine.routes.rows if mount.engine else ())
        ]
    return [(re.sub(r"[:*]\w+", "name", path), route) for path, route in found if not route.any_fields]


async def test_no_handler_gets_an_undeclared_field(dev: Any, routes: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    seen: list[set[str]] = []

    async def handler(_: Any, request: Any) -> None:
        seen.append(set(request.data))

    every_name = dict.fromkeys({name for _, route in routes for name in route.parameter_names} - {"after", "limit"})
    root = await dev.core.unsealed().tokens.use(dev.token, "", count=False)
    assert len(routes) > 150
    for path, route in routes:
        for operation in list(route.handlers):
            monkeypatch.setitem(route.handlers, operation, handler)
            request = Request(operation, path, dict(every_name), dev.token)
            request.route, request.params = dev.pipeline.router.find(path)
            request.client = None if getattr(route, "login", False) else root
            if request.route.mounted:
                request.mount, request.mount_route, request.params = dev.core.unsealed().mounts.locate(path)
            await dev.pipeline._handle(request, request.route)
            assert seen.pop() == route.parameter_names - {"after", "limit"}, (path, operation)
            assert request.data == every_name, "the audit log must get every field"


async def test_a_route_with_a_field_for_policies_or_members_says_that_it_grants(routes: Any) -> None:
    """The report before an upgrade relies on that. The first only lists policies, and a role limits the second."""
    granting = re.compile(r"polic(y|ies)$|^member_|^canonical_id$")
    unmarked = [
        path
        for path, route in routes
        if route.grants is Grants.NEVER and any(map(granting.search, route.parameter_names))
    ]
    assert unmarked == ["sys/storage/raft/upgrade", "auth/token/create/name"]


@pytest.mark.parametrize(
    ("path", "body", "status", "text"),
    [
        ("auth/token/roles/a", {"orphann": True}, 200, "[orphann]"),
        ("auth/token/roles/a", {"orphann": False, "bound_claims": None, "role_name": "a"}, 204, ""),
        ("auth/token/roles/a", {"bound_claims": {"a": "b"}}, 400, "cannot enforce bound_claims"),
        ("auth/token/create", {"token_bound_cidrs": "10.0.0.0/8"}, 200, "no effect here; use a token role"),
        ("auth/token/create", {"ttl": "1h", "max_ttl": "4h"}, 200, "max_ttl has no effect here; use explicit_max_ttl"),
        ("auth/token/roles/a", {"max_ttl": "4h"}, 400, "cannot enforce max_ttl; use token_explicit_max_ttl"),
        ("auth/token/roles/a", {"max_ttl": "4h", "token_explicit_max_ttl": "5h"}, 400, "cannot enforce max_ttl"),
        ("auth/token/roles/a", {"max_ttl": "4h", "token_explicit_max_ttl": "4h"}, 200, "max_ttl has no effect"),
        ("auth/token/roles/a", {"max_ttl": "4h", "token_explicit_max_ttl": 14400}, 200, "max_ttl has no effect"),
        ("auth/token/roles/a", {"max_ttl": "0", "disabled": "false", "name": "a"}, 204, ""),
        ("sys/policies/acl/a", {"policy": "#", "version": 1, "modified": "2026-01-01T00:00:00Z"}, 204, ""),
        ("sys/policies/acl/a", {"policy": "#", "allow_wildcards_in_identity_templates": True}, 200, "allow_wildcards"),
        ("sys/mounts/a", {"type": "kv", "config": {"colour": "red", "plugin_name": ""}}, 200, "[config.colour]"),
        ("sys/mounts/a", {"type": "kv", "config": {"max_ttl": "1h"}}, 200, "use config.max_lease_ttl"),
        ("identity/group", {"disabled": True}, 400, "cannot enforce disabled"),
        ("identity/lookup/entity", {"name": "nobody", "other": 1}, 204, ""),
    ],
)
async def test_an_ignored_setting_is_named(dev: Any, path: str, body: Any, status: int, text: str) -> None:
    before = await dev.stored()
    found, answer = await dev.call("POST", path, body)
    assert (found, text in str(answer)) == (status, True), answer
    assert status != 400 or await dev.stored() == before


async def test_every_role_and_user_refuses_a_restriction_that_it_would_ignore(dev: Any, routes: Any) -> None:
    paths = [path for path, _ in routes if re.search(r"/(roles?|users)/name$", path)]
    assert len(paths) >= 8
    for path in paths:
        status, response = await dev.call("POST", path, {"bound_planets": "earth"})
        assert (status, "cannot enforce bound_planets" in str(response)) == (400, True), path


async def test_no_request_of_an_application_is_refused_for_a_surplus_field(dev: Any, routes: Any) -> None:
    of_applications = re.compile(
        r"/(login|password|create|renew|lookup|data|metadata|issue|sign|encrypt|wrapping)\b|secret-id$"
    )
    paths = [path for path, route in routes if of_applications.search(path) and Operation.UPDATE in route.handlers]
    paths.remove("auth/approle/role/name/bind-secret-id")  # This is a setting of the role.
    assert len(paths) > 25
    for path in paths:
        _, response = await dev.call("POST", path, {"bound_planets": "earth"})
        assert "cannot enforce" not in str(response), path


@pytest.mark.parametrize(
    ("field", "advice"), [("secret_id_num_uses", "use num_uses"), ("token_num_uses", "set it in the role itself")]
)
async def test_a_secret_id_names_the_field_that_works(dev: Any, field: str, advice: str) -> None:
    await dev.done("POST", "sys/auth/approle", {"type": "approle"})
    await dev.done("POST", "auth/approle/role/web", {})
    response = await dev.done("POST", "auth/approle/role/web/secret-id", {field: 1})
    assert response["warnings"][1:] == [f"{field} has no effect here; {advice}"]


@pytest.mark.parametrize("value", [None, 0, False, [], {}, [""], "", " ", "0", "0s", "0h0m0s", "False", "[]", "null"])
def test_empty_values(value: object) -> None:
    assert is_empty(value)


@pytest.mark.parametrize("value", [1, True, ["0"], "10", "01", "0.5", "0h1m", "true", "0.0.0.0/8"])
def test_values_that_set_something(value: object) -> None:
    assert not is_empty(value)
