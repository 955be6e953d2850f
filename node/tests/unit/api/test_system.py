# SPDX-License-Identifier: Apache-2.0
"""Mounts, policies, capabilities and routing as recorded from OpenBao 2.6.2."""

from __future__ import annotations

import asyncio
import base64
import json
from typing import Any

import pytest

from holdfast.core.request import Request
from holdfast.logical.response import ApiError, Operation
from holdfast.storage.types import EntryTooLarge, NoSpace, NotLeader, OutcomeUnknown, PreconditionFailed
from tests.stores import BACKENDS


@pytest.fixture(params=BACKENDS)
def backend(request: pytest.FixtureRequest) -> Any:
    """Run each test also on a storage backend that suspends at every call."""
    return request.param


WRAPPED = {"errors": ["1 error occurred:\n\t* permission denied\n\n"]}


async def limited(node: Any, policy: str, name: str = "ops") -> str:
    assert (await node.call("PUT", f"sys/policies/acl/{name}", {"policy": policy}))[0] == 204
    _, body = await node.call("POST", "auth/token/create", {"policies": [name]})
    token: str = body["auth"]["client_token"]
    return token


async def test_mounts_as_recorded(leader: Any) -> None:
    _, body = await leader.call("GET", "sys/mounts")
    assert set(body["data"]) == {"cubbyhole/", "identity/", "sys/"}
    assert body["sys/"] == body["data"]["sys/"]
    assert (await leader.call("POST", "sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}))[0] == 204
    status, body = await leader.call("POST", "sys/mounts/secret", {"type": "kv"})
    assert (status, body) == (400, {"errors": ["path is already in use at secret/"]})
    assert (await leader.call("POST", "sys/mounts/kv1", {"type": "kv", "description": "old"}))[0] == 204
    assert (await leader.call("POST", "sys/mounts/alias", {"type": "kv-v2"}))[0] == 204
    _, body = await leader.call("GET", "sys/mounts/secret")
    info = body["data"]
    assert set(info) == {
        "accessor", "config", "deprecation_status", "description", "external_entropy_access", "local", "options",
        "plugin_version", "running_plugin_version", "running_sha256", "seal_wrap", "type", "uuid",
    }  # fmt: skip
    assert info["options"] == {"version": "2"}
    assert info["config"] == {"default_lease_ttl": 0, "force_no_cache": False, "max_lease_ttl": 0}
    _, body = await leader.call("GET", "sys/internal/ui/mounts/secret")
    assert body["data"] == {**info, "path": "secret/"}
    _, body = await leader.call("GET", "sys/internal/ui/mounts/alias/data/x")
    assert (body["data"]["path"], body["data"]["options"]) == ("alias/", {"version": "2"})
    assert (await leader.call("GET", "sys/mounts/none"))[1] == {"errors": ["No secret engine mount at none/"]}


@pytest.mark.parametrize(
    ("path", "body", "text"),
    [
        ("x", {}, "backend type must be specified"),
        ("x", {"type": "database"}, "plugin not found in the catalog: database"),
        ("x", {"type": "kv", "options": {"version": "3"}}, "invalid version"),
        ("x", {"type": "system"}, "is not mountable"),
        ("sys", {"type": "kv"}, 'cannot mount "sys/"'),
        ("auth/x", {"type": "kv"}, 'cannot mount "auth/x/"'),
        ("secret/below", {"type": "kv"}, "path is already in use at secret/"),
        ("a*", {"type": "kv"}, "cannot be the path of a mount"),
        (
            "x",
            {"type": "kv", "config": {"default_lease_ttl": "2h", "max_lease_ttl": "1h"}},
            "greater than given max lease TTL",
        ),
        ("x", {"type": "kv", "config": {"default_lease_ttl": "769h"}}, "greater than system max lease TTL of 2764800"),
    ],
)
async def test_refused_mounts(dev: Any, path: str, body: dict[str, Any], text: str) -> None:
    before = (await dev.call("GET", "sys/mounts"))[1]["data"]
    status, answer = await dev.call("POST", f"sys/mounts/{path}", body)
    assert status == 400
    assert text in answer["errors"][0]
    assert (await dev.call("GET", "sys/mounts"))[1]["data"] == before


async def test_disable_deletes_the_data(dev: Any) -> None:
    await dev.call("POST", "secret/data/a", {"data": {"x": 1}})
    assert (await dev.call("DELETE", "sys/mounts/secret"))[0] == 204
    assert (await dev.call("DELETE", "sys/mounts/secret"))[0] == 204
    assert (await dev.call("GET", "secret/data/a"))[0] == 404
    assert await dev.core._unsealed_state.barrier.list("logical/") == []
    assert (await dev.call("DELETE", "sys/mounts/sys"))[0] == 400
    assert (await dev.call("POST", "sys/mounts/secret", {"type": "kv-v2"}))[0] == 204
    assert (await dev.call("GET", "secret/data/a"))[0] == 404


async def test_tune(dev: Any) -> None:
    path = "sys/mounts/secret/tune"
    _, body = await dev.call("GET", path)
    assert body["data"]["default_lease_ttl"] == 2764800
    assert (await dev.call("POST", path, {"default_lease_ttl": "1h", "max_lease_ttl": "2h", "description": "d"}))[
        0
    ] == 204
    _, body = await dev.call("GET", path)
    assert (body["default_lease_ttl"], body["max_lease_ttl"], body["description"]) == (3600, 7200, "d")
    assert (await dev.call("POST", path, {"default_lease_ttl": "3h"}))[0] == 400
    status, body = await dev.call("POST", path, {"options": {"version": "1"}})
    assert status == 400
    assert "cannot downgrade" in body["errors"][0]
    assert (await dev.call("POST", path, {"default_lease_ttl": "900h", "max_lease_ttl": "system"}))[0] == 204
    for body, text in (
        ({"default_lease_ttl": "x"}, 'time: invalid duration "x"'),
        (
            {"max_lease_ttl": "1h"},
            "backend max lease TTL of 3600 would be less than backend default lease TTL of 3240000",
        ),
    ):
        assert await dev.call("POST", path, body) == (400, {"errors": [text]})
    refused = (400, {"errors": ["cannot tune parameter description of sys/"]})
    assert await dev.call("POST", "sys/mounts/sys/tune", {"description": "d"}) == refused


async def test_check_and_set_of_policies(dev: Any) -> None:
    text = 'path "a" { capabilities = ["read"] }'

    async def put(name: str, **more: Any) -> str:
        status, answer = await dev.call("PUT", f"sys/policies/acl/{name}", {"policy": text, **more})
        return "" if status == 204 else str(answer["errors"][0])

    required = "check-and-set parameter required for this call"
    assert await put("a", cas_required=True) == required
    assert await put("a", cas_required=True, cas=-1) == ""
    assert await put("a") == required
    assert await put("a", cas=-1) == "check-and-set parameter set to -1 on existing entry"
    assert await put("a", cas=2) == "check-and-set parameter did not match the current version"
    assert await put("a", cas=1) == ""  # this write turns the requirement off
    assert await put("a") == ""
    assert await put("b", cas=0) == ""
    assert await put("response-wrapping") == 'cannot update "response-wrapping" policy'


async def test_older_forms_of_policies(dev: Any) -> None:
    text = 'path "a" { capabilities = ["read"] }'
    status, answer = await dev.call("PUT", "sys/policy/t/a", {"rules": text})
    assert (status, answer["warnings"]) == (200, ["'rules' is deprecated, please use 'policy' instead"])
    _, answer = await dev.call("GET", "sys/policy/t/a")
    assert (answer["rules"], answer["version"], answer["cas_required"]) == (text, 1, False)
    assert (await dev.call("GET", "sys/policies/acl"))[0] == 405
    assert (await dev.call("LIST", "sys/policies/acl/t"))[1]["data"] == {"keys": ["t/a"]}
    assert (await dev.call("LIST", "sys/policies/acl/none"))[0] == 404


async def test_policies_as_recorded(dev: Any) -> None:
    text = 'path "sys/storage/raft/configuration" { capabilities = ["read"] }'
    assert (await dev.call("PUT", "sys/policies/acl/Ops", {"policy": text}))[0] == 204
    _, body = await dev.call("GET", "sys/policies/acl/ops")
    modified = body["data"].pop("modified")
    assert modified.endswith("Z")
    assert body["data"] == {
        "allow_slashes_in_identity_templates": False,
        "allow_wildcards_in_identity_templates": False,
        "cas_required": False,
        "name": "ops",
        "policy": text,
        "version": 1,
    }
    assert (await dev.call("LIST", "sys/policies/acl"))[1]["data"] == {"keys": ["default", "ops", "root"]}
    status, body = await dev.call("PUT", "sys/policies/acl/bad", {"policy": "path {"})
    assert status == 400
    assert body["errors"][0].startswith("failed to parse policy: At 1:")
    assert (await dev.call("GET", "sys/policies/acl/bad"))[0] == 404
    _, body = await dev.call("GET", "sys/policy")
    assert body["keys"] == body["policies"] == body["data"]["policies"] == ["default", "ops", "root"]
    _, body = await dev.call("GET", "sys/policy/ops")
    assert (body["name"], body["rules"]) == ("ops", text)
    for method, name in (("PUT", "root"), ("DELETE", "root"), ("DELETE", "default")):
        assert (await dev.call(method, f"sys/policies/acl/{name}", {"policy": text}))[0] == 400
    assert (await dev.call("PUT", "sys/policies/acl/empty", {}))[0] == 400
    encoded = base64.b64encode(text.encode()).decode()
    assert (await dev.call("PUT", "sys/policy/b", {"policy": encoded}))[0] == 204
    assert (await dev.call("GET", "sys/policy/b"))[1]["rules"] == text
    status, _ = await dev.call("PUT", "sys/policies/acl/ops", {"policy": text, "cas": 7})
    assert status == 400
    assert (await dev.call("PUT", "sys/policies/acl/ops", {"policy": text, "cas": 1}))[0] == 204
    assert (await dev.call("DELETE", "sys/policies/acl/ops"))[0] == 204
    assert (await dev.call("GET", "sys/policies/acl/ops"))[0] == 404


async def test_a_token_limited_to_one_raft_path(leader: Any) -> None:
    token = await limited(leader, 'path "sys/storage/raft/configuration" { capabilities = ["read"] }')
    assert (await leader.call("GET", "sys/storage/raft/configuration", token=token))[0] == 200
    for path in ("secret/data/a", "sys/storage/raft/autopilot/state", "nowhere/x", "sys/nothing"):
        assert await leader.call("GET", path, token=token) == (403, WRAPPED)
    assert await leader.call("GET", "sys/storage/raft/snapshot", token=token) == (403, WRAPPED)
    assert (await leader.call("GET", "sys/storage/raft/snapshot"))[0] == 404  # this fixture has no snapshot support


async def test_a_changed_policy_takes_effect_at_once(dev: Any) -> None:
    token = await limited(dev, 'path "secret/data/a" { capabilities = ["read", "create"] }')
    assert (await dev.call("POST", "secret/data/a", {"data": {"x": 1}}, token))[0] == 200
    assert (await dev.call("POST", "secret/data/a", {"data": {"x": 2}}, token))[0] == 403  # that is an update
    assert (await dev.call("GET", "secret/data/a", token=token))[0] == 200
    await dev.call("PUT", "sys/policies/acl/ops", {"policy": 'path "secret/data/a" { capabilities = ["deny"] }'})
    assert (await dev.call("GET", "secret/data/a", token=token))[0] == 403


async def test_capabilities(dev: Any) -> None:
    _, body = await dev.call("POST", "sys/capabilities-self", {"paths": ["secret/data/a"]})
    assert body["data"] == {"capabilities": ["root"], "secret/data/a": ["root"]}
    assert body["secret/data/a"] == ["root"]
    token = await limited(dev, 'path "secret/*" { capabilities = ["read", "list"] }')
    _, body = await dev.call("POST", "sys/capabilities", {"token": token, "paths": ["secret/x", "other"]})
    assert body["data"] == {"secret/x": ["list", "read"], "other": ["deny"]}
    assert (await dev.call("POST", "sys/capabilities", {"token": "s.no", "path": "x"}))[0] == 400
    assert (await dev.call("POST", "sys/capabilities-self", {}))[0] == 400


@pytest.mark.parametrize(
    ("rules", "path", "capabilities", "status"),
    [
        ({"secret/data/a": ["read"]}, "secret/data/a/", ["deny"], 403),
        ({"secret/metadata/a": ["list", "read", "update"]}, "secret/metadata/a/", ["list"], 403),
        ({"secret/*": ["list", "read"]}, "secret/metadata/a/", ["list", "read"], 404),
        ({"sys/mounts/*": ["read"]}, "sys/mounts/", ["deny"], 403),
        ({"sys/mounts": ["read"]}, "sys/mounts/", ["read"], 200),
        ({"auth/*": ["read"], "auth/token/roles/a": ["deny"]}, "auth/token/roles/a/", ["deny"], 403),
        ({"auth/*": ["read"], "auth/approle/role/a": ["deny"]}, "auth/approle/role/A/", ["deny"], 403),
        ({"auth/*": ["read"], "auth/approle/role/a": ["deny"]}, "/auth//approle/role/A", ["deny"], 403),
    ],
)
async def test_capabilities_agree_with_a_read_of_a_path_with_further_slashes(
    dev: Any, rules: dict[str, list[str]], path: str, capabilities: list[str], status: int
) -> None:
    await dev.done("POST", "sys/auth/approle", {"type": "approle"})
    policy = {"path": {pattern: {"capabilities": granted} for pattern, granted in rules.items()}}
    token = await limited(dev, json.dumps(policy))
    _, body = await dev.call("POST", "sys/capabilities-self", {"path": path}, token)
    assert (body["capabilities"], (await dev.call("GET", path, token=token))[0]) == (capabilities, status)


@pytest.mark.parametrize(
    ("path", "statuses"),
    [
        ("secret/data/a", (400, 200)),
        ("secret/metadata/a", (400, 200)),
        ("cubbyhole/a", (400, 200)),
        ("identity/entity/name/a", (400, 200)),
        ("identity/group/name/a", (400, 200)),
        ("auth/token/roles/a", (204, 404)),
    ],
)
async def test_a_deletion_with_a_final_slash_deletes_or_is_refused(dev: Any, path: str, statuses: Any) -> None:
    await dev.done("POST", path, {"data": {"k": "v"}, "max_versions": 2})
    assert ((await dev.call("DELETE", path + "/"))[0], (await dev.call("GET", path))[0]) == statuses


async def test_ui_mounts_respect_permissions(dev: Any) -> None:
    token = await limited(dev, 'path "secret/data/team/*" { capabilities = ["read"] }')
    assert (await dev.call("GET", "sys/internal/ui/mounts/secret/data/x", token=token))[0] == 200
    stranger = await limited(dev, 'path "other/*" { capabilities = ["read"] }', "other")
    status, body = await dev.call("GET", "sys/internal/ui/mounts/secret", token=stranger)
    assert status == 403
    assert body["errors"] == [
        'preflight capability check returned 403, please ensure client\'s policies grant access to path "secret/"'
    ]
    assert (await dev.call("GET", "sys/internal/ui/mounts/none"))[0] == 403
    assert (await dev.call("GET", "sys/internal/ui/mounts/secret", token=""))[0] == 403
    _, body = await dev.call("GET", "sys/internal/ui/mounts", token="")
    assert body["data"] == {"auth": {}, "secret": {}}
    _, body = await dev.call("GET", "sys/internal/ui/mounts", token=token)
    assert set(body["data"]["secret"]) == {"secret/", "cubbyhole/", "sys/"}  # the default policy grants two of them


async def test_routing_error_messages(dev: Any) -> None:
    status, body = await dev.call("GET", "nowhere/x")
    assert (status, body) == (404, {"errors": ['no handler for route "nowhere/x". route entry not found.']})
    assert (await dev.call("GET", "sys/nothing"))[1] == {"errors": ["1 error occurred:\n\t* unsupported path\n\n"]}
    status, body = await dev.call("GET", "sys/seal-wrap")
    assert status == 404
    status, body = await dev.call("DELETE", "sys/key-status")
    assert (status, body) == (405, {"errors": ["1 error occurred:\n\t* unsupported operation\n\n"]})
    assert (await dev.call("POST", "secret/data/a/", {"data": {}}))[0] == 400
    assert (await dev.call("GET", "secret/../x"))[0] == 400
    assert (await dev.call("GET", "secret/\x07"))[0] == 400
    for path, status in (("sys/storage/raft/configuration", 400), ("secret/data/a", 404)):
        with pytest.raises(ApiError) as refused:
            await dev.pipeline.run(Request(Operation.READ, path, {}, dev.token, namespace="team/"))
        assert refused.value.status == status


async def test_key_status_and_auth(dev: Any) -> None:
    _, body = await dev.call("GET", "sys/key-status")
    assert body["term"] == 1
    assert body["encryptions"] >= 0
    _, body = await dev.call("GET", "sys/auth")
    assert body["token/"]["type"] == "token"
    assert body["token/"]["config"]["token_type"] == "default-service"


@pytest.mark.parametrize(
    ("error", "status"),
    [
        (NotLeader("x"), 307),
        (OutcomeUnknown("leadership was lost"), 500),
        (PreconditionFailed("k"), 409),
        (EntryTooLarge("put failed due to value being too large"), 413),
        (NoSpace("no space left"), 507),
    ],
)
async def test_storage_errors_map_to_http_statuses(
    dev: Any, monkeypatch: pytest.MonkeyPatch, error: Exception, status: int
) -> None:
    await dev.call("POST", "sys/mounts/kv1", {"type": "kv"})

    async def fail(*_: object) -> int:
        raise error

    monkeypatch.setattr(dev.storage, "transaction", fail)
    assert (await dev.call("POST", "kv1/a", {"v": 1}))[0] == status


@pytest.mark.parametrize(
    ("method", "path", "rule"),
    [
        ("GET", "sys/mounts/", "sys/mounts"),
        ("GET", "sys/mounts", "sys/mounts/"),
        ("GET", "sys/mounts/secret/", "sys/mounts/secret"),
        ("DELETE", "sys/mounts/secret/", "sys/mounts/secret"),
        ("GET", "sys/mounts/secret/tune/", "sys/mounts/secret/tune"),
        ("GET", "sys/policies/acl/", "sys/policies/acl"),
        ("GET", "sys/policies/acl/admin/", "sys/policies/acl/admin"),
        ("GET", "sys/policies/acl/ADMIN", "sys/policies/acl/admin"),
        ("GET", "sys/policies/acl/admin", "sys/policies/acl/ADMIN"),
        ("DELETE", "sys/policies/acl/Admin//", "sys/policies/acl/admin"),
        ("PUT", "sys/policy/ADMIN", "sys/policy/admin"),
        ("GET", "sys/key-status/", "sys/key-status"),
        ("GET", "sys//key-status", "sys/key-status"),
        ("GET", "auth/token/lookup-self/", "auth/token/lookup-self"),
        ("POST", "auth/token/create/", "auth/token/create"),
        ("GET", "secret/config/", "secret/config"),
    ],
)
async def test_a_denied_path_is_denied_in_every_form(dev: Any, method: str, path: str, rule: str) -> None:
    """The ACL check and the router see the same normalised path."""
    every = '["create", "read", "update", "delete", "list", "sudo"]'
    admin = {"policy": 'path "x" { capabilities = ["read"] }'}
    assert (await dev.call("PUT", "sys/policies/acl/admin", admin))[0] == 204
    text = f'path "*" {{ capabilities = {every} }}\npath "{rule}" {{ capabilities = ["deny"] }}'
    assert (await dev.call("PUT", "sys/policies/acl/most", {"policy": text}))[0] == 204
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["most"], "no_default_policy": True})
    status, _ = await dev.call(method, path, admin, answer["auth"]["client_token"])
    assert status == (404 if rule == "secret/config" else 403)
    assert (await dev.call("GET", "sys/policies/acl/admin"))[1]["data"]["version"] == 1
    assert (await dev.call("GET", "sys/mounts/secret"))[0] == 200


async def test_a_final_slash_below_a_mount_stays_part_of_the_key(dev: Any) -> None:
    assert (await dev.call("PUT", "secret/data/a", {"data": {"v": 1}}))[0] == 200
    assert (await dev.call("GET", "secret/data/a/"))[0] == 404
    assert (await dev.call("LIST", "secret/metadata/"))[1]["data"] == {"keys": ["a"]}
    assert (await dev.call("LIST", "sys/policies/acl"))[0] == (await dev.call("LIST", "sys/policies/acl/"))[0] == 200


async def test_policies_that_are_written_at_once_are_all_stored(dev: Any) -> None:
    texts = [f'path "kv/{number}" {{ capabilities = ["read"] }}' for number in range(3)]
    answers = await asyncio.gather(*(dev.call("PUT", "sys/policies/acl/p", {"policy": text}) for text in texts))
    assert [status for status, _ in answers] == [204, 204, 204]
    _, body = await dev.call("GET", "sys/policies/acl/p")
    assert body["data"]["version"] == 3
    cas = [dev.call("PUT", "sys/policies/acl/p", {"policy": text, "cas": 3}) for text in texts]
    assert sorted(status for status, _ in await asyncio.gather(*cas)) == [204, 400, 400]


async def test_tuning_a_mount_many_times_at_once_loses_nothing(dev: Any) -> None:
    assert (await dev.call("POST", "sys/mounts/kv1", {"type": "kv"}))[0] == 204
    changes: list[dict[str, Any]] = [{"description": "ours"}, {"max_lease_ttl": "2h"}, *({"options": {"a": "b"}},) * 20]
    answers = await asyncio.gather(*(dev.call("POST", "sys/mounts/kv1/tune", change) for change in changes))
    assert {status for status, _ in answers} == {204}
    _, body = await dev.call("GET", "sys/mounts/kv1/tune")
    assert (body["data"]["description"], body["data"]["max_lease_ttl"]) == ("ours", 7200)


async def test_listing_visibility_can_be_reset(dev: Any) -> None:
    """`bao secrets tune -listing-visibility=` sends an empty string. Null has the same meaning."""
    assert (await dev.call("POST", "sys/mounts/seen", {"type": "kv"}))[0] == 204
    for nothing in ("", None):
        for visibility, shown in (("unauth", True), (nothing, False)):
            assert (await dev.call("POST", "sys/mounts/seen/tune", {"listing_visibility": visibility}))[0] == 204
            _, body = await dev.call("GET", "sys/internal/ui/mounts", token="")
            assert ("seen/" in body["data"]["secret"]) is shown


async def test_mounts_are_found_by_path_prefix(dev: Any) -> None:
    mounts = dev.core.unsealed().mounts
    assert (await dev.call("POST", "sys/mounts/a/long/path/of/a/mount", {"type": "kv"}))[0] == 204
    for path, found in (
        ("a/long/path/of/a/mount/x", True),
        ("a/long/path/of/a/mount", True),
        ("a/long/path/of/a", False),
    ):
        assert (mounts.match(path) is not None) is found
    assert mounts.match("x/" * 100_000) is None
    assert mounts.match_auth("auth/token/" + "x/" * 100_000) is not None
    assert mounts.match_auth("auth/token") is not None
