# SPDX-License-Identifier: Apache-2.0
"""Tests that policies see parameters as handlers do, `create` never overwrites, and no rule is dropped silently."""

from __future__ import annotations

import asyncio
import base64
import json
import time
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.auth.approle.roles import PARAMETERS
from holdfast.core.policy import templates
from holdfast.core.policy.parameters import permits
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError
from holdfast.storage.inmem import InmemStorage
from tests.stores import BACKENDS

DECLARED = (
    *PARAMETERS,
    *router().find("sys/policies/acl/a")[0].parameters,
    Parameter("versions", "[]int"),
    Parameter("meta", "map"),
)

# Columns: parameter, the rule's values, the value sent, whether an allow rule matches, whether a deny rule matches.
CASES: list[tuple[str, list[Any], Any, bool, bool]] = [
    ("token_policies", ["app"], "app", True, True),
    ("token_policies", ["app"], ["app"], True, True),
    ("token_policies", ["app"], " APP ,", True, True),
    ("token_policies", ["App"], [" aPP"], True, True),
    ("token_policies", ["app"], ["app", "admin"], False, True),
    ("token_policies", ["app"], "admin,app", False, True),
    ("token_policies", ["app"], "apple", False, False),
    ("token_policies", ["app", "web"], "web, app", True, True),
    ("token_policies", ["app-*"], ["App-x", "app-y"], True, True),
    ("token_policies", ["app-*"], "app-x,admin", False, True),
    ("token_policies", ["*-app"], "admin,x-app", False, True),
    ("token_policies", ["1"], [1], True, True),
    ("token_policies", ["app"], [], False, False),
    ("token_policies", ["app"], None, False, False),
    ("token_policies", [""], [], True, True),
    ("token_policies", [[]], " , ", True, True),
    ("token_policies", [["app", "web"]], ["web", "app"], True, True),
    ("token_policies", ["app,web"], ["app", "web"], True, True),
    ("token_policies", ["app,web"], "app", False, False),
    ("token_policies", ["app,web-*"], "app,web-1,admin", False, True),
    ("token_policies", ["app"], [["app"]], False, False),
    ("token_bound_cidrs", ["0.0.0.0/0"], "10.0.0.0/8, 0.0.0.0/0", False, True),
    ("token_bound_cidrs", ["0.0.0.0/0"], "0.0.0.0/00", True, True),
    ("secret_id_bound_cidrs", ["0.0.0.0/0"], ["1.2.3.4/0"], True, True),
    ("secret_id_bound_cidrs", ["10.1.*"], "10.1.0.0/1", False, True),
    ("token_policies", ["*,*"], "app", False, False),
    ("token_policies", ["*,*"], ["app", "web"], True, True),
    ("token_policies", ["default,*"], "default,app", True, True),
    ("token_policies", ["admin,*"], "admin", False, False),
    ("token_policies", ["app", "web"], ["app,web"], False, True),
    ("token_type", ["default"], "", True, True),
    ("meta", ["role=*"], {"role": "admin", "a": "b"}, False, True),
    ("meta", ["*admin*"], ["role=admin"], True, True),
    ("policy", ["*sudo*"], base64.b64encode(b'capabilities = ["sudo"]').decode(), True, True),
    ("bind_secret_id", [False], "F", True, True),
    ("bind_secret_id", ["false"], 0, True, True),
    ("bind_secret_id", [False], None, True, True),
    ("bind_secret_id", [False], "", True, True),
    ("bind_secret_id", [False], "true", False, False),
    ("secret_id_num_uses", [0], "+00", True, True),
    ("secret_id_num_uses", ["0"], 0.0, True, True),
    ("secret_id_num_uses", [0], 1, False, False),
    ("secret_id_num_uses", ["x"], "y", False, False),
    ("token_ttl", ["1h"], 3600, True, True),
    ("token_ttl", [0], "0s", True, True),
    ("token_ttl", ["*m"], "5m", True, True),
    ("token_ttl", ["1h"], "2h", False, False),
    ("token_period", ["*"], 3600, False, True),
    ("role_id", ["42"], 42, True, True),
    ("role_id", ["web"], "web\n", True, True),
    ("role_id", ["web"], "Web", False, False),
    ("versions", [1], "2,01", False, True),
    ("meta", [{"a": "b"}], "a=b", True, True),
    ("of_a_secret", ["a"], "a,b", False, False),
    ("of_a_secret", ["a"], "A", False, False),
    ("of_a_secret", [1], True, False, False),
    ("of_a_secret", ["a"], ["a", "b"], False, True),
    ("of_a_secret", ["a", 1], ["a", 1], True, True),
    ("of_a_secret", [["a", "b"]], ["a", "b"], True, True),
]


@pytest.mark.parametrize(("name", "values", "sent", "allows", "denies"), CASES)
def test_parameter_values_match_allow_and_deny_rules(
    name: str, values: list[Any], sent: Any, allows: bool, denies: bool
) -> None:
    assert permits({name: values}, {}, {name: sent}, DECLARED) is allows
    assert permits({}, {name: values}, {name: sent}, DECLARED) is not denies


@pytest.mark.parametrize(
    ("allowed", "denied", "sent", "permitted"),
    [
        ({}, {"token_policies": ["admin"]}, {"policies": "admin"}, False),
        ({}, {"policies": ["admin"]}, {"token_policies": "admin"}, False),
        ({}, {"token_policies": []}, {"policies": "app"}, False),
        ({}, {"policies": []}, {"token_policies": "app"}, True),
        ({}, {"token_policies": ["admin"], "policies": ["ops"]}, {"policies": "app"}, True),
        ({"token_policies": ["app"], "*": []}, {}, {"policies": "admin"}, False),
        ({"token_policies": ["app"], "*": []}, {}, {"policies": "app"}, True),
        ({"token_policies": ["app"]}, {}, {"policies": "app"}, False),
        ({"token_policies": ["app"], "*": []}, {}, {"token_policies": "app", "policies": []}, True),
        ({"token_policies": ["app"], "*": []}, {}, {"policies": []}, False),
    ],
)
def test_a_rule_also_applies_to_the_alias_of_a_parameter(allowed: Any, denied: Any, sent: Any, permitted: bool) -> None:
    assert permits(allowed, denied, sent, DECLARED) is permitted


def test_only_patterns_limit_the_length_of_a_list() -> None:
    names = [f"p{number}" for number in range(1000)]
    assert permits({"token_policies": names}, {}, {"token_policies": names}, DECLARED)
    with pytest.raises(ApiError, match="a request parameter with 1000 items is too long"):
        permits({"token_policies": [name + "*" for name in names]}, {}, {"token_policies": names}, DECLARED)


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    return request.param


@pytest.fixture
async def node(leader: Any) -> Any:
    for kind in ("approle", "userpass"):
        await leader.done("POST", f"sys/auth/{kind}", {"type": kind})
    for version in "12":
        await leader.done("POST", f"sys/mounts/kv{version}", {"type": "kv", "options": {"version": version}})
    await leader.done("POST", "auth/approle/role/known")
    return leader


@pytest.mark.parametrize(
    ("path", "name"),
    [
        ("auth/approle/role/web", "token_policies"),
        ("auth/approle/role/known/policies", "policies"),
        ("auth/userpass/users/ann", "policies"),
        ("auth/token/create", "policies"),
    ],
)
async def test_no_path_grants_a_denied_policy(node: Any, path: str, name: str) -> None:
    rule = f'capabilities = ["create", "update", "sudo"]\n denied_parameters = {{ "{name}" = ["admin"] }}'
    token = await node.token_with(f'path "auth/*" {{ {rule} }}')
    for value in ("Admin", ["app", " ADMIN"], "app,admin"):
        assert (await node.call("POST", path, {name: value, "password": "x"}, token))[0] == 403
    await node.done("POST", path, {name: ["app"], "password": "x"}, token)


WRITES = [
    ("auth/userpass/users/ann", {"password_hash": "$2a$05$" + "." * 53}),
    ("auth/approle/role/web", {}),
    ("kv1/a", {"v": 1}),
    ("kv2/data/a", {"data": {}}),
    ("kv2/metadata/a", {"max_versions": 1}),
    ("cubbyhole/a", {"v": 1}),
]


def slow_commits(node: Any, patch: pytest.MonkeyPatch) -> None:
    real = node.storage.transaction

    async def transaction(*arguments: Any) -> Any:
        await asyncio.sleep(0.02)
        return await real(*arguments)

    patch.setattr(node.storage, "transaction", transaction)


@pytest.mark.parametrize(("path", "body"), WRITES)
async def test_create_never_overwrites(node: Any, monkeypatch: pytest.MonkeyPatch, path: str, body: Any) -> None:
    token = await node.token_with('path "*" { capabilities = ["create"] }')
    slow_commits(node, monkeypatch)
    answers = await asyncio.gather(*(node.call("POST", path, body, token) for _ in range(8)))
    assert sorted(status for status, _ in answers)[1:] == [403] * 7
    assert min(status for status, _ in answers) < 300


@pytest.mark.parametrize("backend", [InmemStorage])
@pytest.mark.parametrize(("path", "body"), WRITES[:-1])
async def test_update_never_creates(node: Any, monkeypatch: pytest.MonkeyPatch, path: str, body: Any) -> None:
    token = await node.token_with('path "*" { capabilities = ["update"] }')
    await node.done("POST", path, body)
    await node.done("POST", path, body, token)
    slow_commits(node, monkeypatch)
    _, (status, _) = await asyncio.gather(
        node.done("DELETE", path.replace("/data/", "/metadata/")), node.call("POST", path, body, token)
    )
    assert (status, (await node.call("GET", path))[0]) == (403, 404)


@pytest.mark.parametrize("path", ["sys/policies/acl/own", "sys/policy/own"])
async def test_a_rule_with_an_unknown_template_gets_a_warning(leader: Any, path: str) -> None:
    text = (
        'path "kv/{{identity.id}}/*" { capabilities = ["read"] }\n'
        'path "kv/{{identity.entity.id}}" { capabilities = ["read"] }\n'
        'path "kv/{{entity.name}}" { capabilities = ["list"] }'
    )
    status, answer = await leader.call("PUT", path, {"policy": text})
    assert (status, [warning.partition("; see")[0] for warning in answer["warnings"]]) == (
        200,
        [
            'the rule for path "kv/{{identity.id}}/*" never applies, because identity.id is not an identity template',
            'the rule for path "kv/{{entity.name}}" never applies, because entity.name is not an identity template',
        ],
    )
    assert (await leader.done("GET", "sys/policies/acl/own"))["data"]["policy"] == text


@pytest.mark.parametrize(
    "rule", ['capabilities = ["deny"]', 'policy = "deny"', 'capabilities = ["update"]\ndenied_parameters = { a = [] }']
)
async def test_a_denial_with_an_unknown_template_is_refused_but_a_stored_one_loads(leader: Any, rule: str) -> None:
    text = 'path "sys/mounts" { capabilities = ["read"] }\npath "kv/{{entity.name}}" { ' + rule + " }"
    status, answer = await leader.call("PUT", "sys/policies/acl/own", {"policy": text})
    assert (status, "it would deny nothing" in answer["errors"][0]) == (400, True)
    assert (await leader.call("GET", "sys/policies/acl/own"))[0] == 404

    stored = json.dumps({"Version": 2, "Raw": text}).encode()
    await leader.core._unsealed_state.barrier.transaction({}, {"sys/policy/own": stored})
    token = (await leader.done("POST", "auth/token/create", {"policies": ["own"]}))["auth"]["client_token"]
    assert (await leader.call("GET", "sys/mounts", None, token))[0] == 200


async def test_token_create_does_not_split_a_policy_string(leader: Any) -> None:
    rule = 'capabilities = ["update", "sudo"]\n allowed_parameters = { "policies" = ["app", "web"] }'
    token = await leader.token_with(f'path "auth/token/create" {{ {rule} }}')
    assert (await leader.call("POST", "auth/token/create", {"policies": "app,web"}, token))[0] == 403
    await leader.done("POST", "auth/token/create", {"policies": ["app", "web"]}, token)


async def test_an_update_is_not_starved_by_other_writers(node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    token = await node.token_with('path "kv1/*" { capabilities = ["update"] }')
    await node.done("POST", "kv1/a", {"v": 0})
    slow_commits(node, monkeypatch)

    async def write(pause: float, token: str | None) -> None:
        await asyncio.sleep(pause)
        for _ in range(10):
            await node.done("POST", "kv1/a", {"v": 1}, token)

    await asyncio.gather(write(0, None), write(0.01, None), write(0.015, token))


@pytest.mark.parametrize(("accessor", "warns"), [("userpass", True), ("auth_userpass_1a2b3c4d", False)])
async def test_a_mount_path_in_place_of_an_accessor_gets_a_warning(leader: Any, accessor: str, warns: bool) -> None:
    text = 'path "kv/{{identity.entity.aliases.' + accessor + '.name}}" { capabilities = ["read"] }'
    assert (await leader.call("PUT", "sys/policies/acl/own", {"policy": text}))[0] == (200 if warns else 204)


@pytest.mark.parametrize(
    "name",
    ["a" + " " * 40_000 + "b", "identity.groups.ids.a" + ".metadata." * 20_000 + "\nb"],
    ids=["spaces", "fields"],
)
def test_a_long_template_is_read_in_linear_time(name: str) -> None:
    path = "kv/{{ " + name + " }}"
    began = time.process_time()
    assert templates.names(path) == [name]
    templates.unknown(path)
    assert time.process_time() - began < 0.5


@pytest.mark.parametrize("name", ["", "a{b", "a}b"])
def test_an_empty_template_or_one_with_a_brace_is_still_a_template(name: str) -> None:
    assert templates.unknown("kv/{{" + name + "}}*") == [name]
