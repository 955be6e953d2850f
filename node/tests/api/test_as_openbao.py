# SPDX-License-Identifier: Apache-2.0
"""Tests that requests which deviate from OpenBao's documentation are handled as OpenBao 2.6.2 handles them."""

from __future__ import annotations

import base64
from typing import Any

import pytest

from holdfast.cli.dev import start_dev

PATCH = {"Content-Type": "application/merge-patch+json"}


@pytest.fixture
async def token(api: Any) -> str:
    """Initialise and unseal the server, and return its root token."""
    return str((await start_dev(api.core))["root_token"])


@pytest.mark.parametrize("name", ["PGP_Keys", "pgp_keys", "pgp_\u212aey\u017f"])
async def test_top_level_field_names_are_case_insensitive(api: Any, name: str) -> None:
    """If `PGP_Keys` were ignored, unseal keys requested in encrypted form would be returned in plaintext."""
    answer = await api.call("PUT", "sys/init", {"Secret_Shares": 1, "SECRET_THRESHOLD": 1, name: ["no key"]})
    assert answer.status == 400
    assert not api.core.initialized()
    answer = await api.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1, "Secret_Shares": None})
    assert answer.status == 200
    assert (await api.call("PUT", "sys/unseal", {"KEY": answer.body["keys"][0]})).body["sealed"] is False


IGNORED = "Endpoint ignored these unrecognized parameters: [{}]"
REPLACED = "Endpoint replaced the value of these parameters with the values captured from the endpoint's path: [{}]"


@pytest.mark.parametrize(
    ("method", "path", "body", "warnings"),
    [
        ("POST", "auth/token/create", {"polices": ["default"], "a": 1}, [IGNORED.format("a polices")]),
        ("POST", "auth/token/create", {"policies": ["default"], "ttl": "1h"}, None),
        ("POST", "secret/data/a", {"data": {"a": 1}, "cas": 0}, [IGNORED.format("cas")]),
        ("POST", "secret/data/a", {"data": {"a": 1}, "path": "b"}, [REPLACED.format("path")]),
        ("POST", "secret/data/a", {"data": {"a": 1}, "options": {}}, None),
        ("GET", "sys/mounts?verison=1", None, [IGNORED.format("verison")]),
        ("LIST", "sys/policies/acl?after=a&limit=5", None, None),
        ("POST", "sys/capabilities-self", {"path": ["a"], "b": 1}, [IGNORED.format("b")]),
    ],
)
async def test_ignored_fields_produce_a_warning(
    api: Any, token: str, method: str, path: str, body: Any, warnings: Any
) -> None:
    answer = await api.call(method, path, body, token)
    assert (answer.status, answer.body["warnings"]) == (200, warnings)


async def test_a_mount_lookup_does_not_consume_a_token_use(api: Any, token: str) -> None:
    """`bao kv get` looks up the mount first, and must work with a single-use token."""
    made = await api.call("POST", "auth/token/create", {"num_uses": 1}, token)
    once = made.body["auth"]["client_token"]
    for path in ("sys/internal/ui/mounts/secret/a", "sys/internal/ui/mounts", "sys/internal/ui/mounts"):
        assert (await api.call("GET", path, token=once)).status == 200
    assert (await api.call("GET", "sys/mounts", token=once)).status == 200
    assert (await api.call("GET", "sys/mounts", token=once)).status == 403


async def test_mount_details_that_any_client_can_look_up(api: Any, token: str) -> None:
    body = {"type": "kv", "config": {"listing_visibility": "unauth", "max_lease_ttl": "1h"}}
    assert (await api.call("POST", "sys/mounts/open", body, token)).status == 204
    found = (await api.call("GET", "sys/internal/ui/mounts")).body["data"]
    assert found == {"auth": {}, "secret": {"open/": {"description": "", "options": {}, "type": "kv"}}}
    made = await api.call("POST", "auth/token/create", {"policies": ["none"], "no_default_policy": True}, token)
    limited = (await api.call("GET", "sys/internal/ui/mounts", token=made.body["auth"]["client_token"])).body["data"]
    assert list(limited["secret"]) == ["open/"]
    assert limited["secret"]["open/"]["config"]["max_lease_ttl"] == 3600


async def test_unused_mount_settings_are_stored(api: Any, token: str) -> None:
    wanted = {"allowed_response_headers": ["a"], "audit_non_hmac_request_keys": "b,c", "force_no_cache": True}
    assert (await api.call("POST", "sys/mounts/m", {"type": "kv", "config": wanted}, token)).status == 204
    assert (await api.call("POST", "sys/mounts/m/tune", {"allowed_response_headers": []}, token)).status == 204
    config = (await api.call("GET", "sys/mounts/m", token=token)).body["data"]["config"]
    assert (config["audit_non_hmac_request_keys"], config["force_no_cache"]) == (["b", "c"], True)
    assert "allowed_response_headers" not in config


@pytest.mark.parametrize("text", ['path "a" {\n}\n' * 9, '{"path": {"a": {"allowed_parameters": [{"x": ["1"]},],},},}'])
async def test_policies_in_other_forms(api: Any, token: str, text: str) -> None:
    encoded = base64.encodebytes(text.encode()).decode()
    assert "\n" in encoded[:-1]
    assert (await api.call("POST", "sys/policies/acl/p", {"policy": encoded}, token)).status == 204
    assert (await api.call("GET", "sys/policies/acl/p", token=token)).body["data"]["policy"] == text


async def test_null_resets_the_settings_of_a_secret(api: Any, token: str) -> None:
    path = "secret/metadata/a"
    full = {"max_versions": 5, "cas_required": True, "delete_version_after": "5m", "custom_metadata": {"a": "b"}}
    for method, headers in (("POST", {}), ("PATCH", PATCH)):
        assert (await api.call("POST", path, full, token)).status == 204
        assert (await api.call(method, path, dict.fromkeys(full), token, **headers)).status == 204
        found = (await api.call("GET", path, token=token)).body["data"]
        assert {name: found[name] for name in full} == {
            "max_versions": 0,
            "cas_required": False,
            "delete_version_after": "5m0s",
            "custom_metadata": None,
        }
    for custom in ({"a": "b\n"}, {"a\u0007": "b"}):
        assert (await api.call("POST", path, {"custom_metadata": custom}, token)).status == 400


async def test_a_client_that_sends_every_field_gets_no_warning(api: Any, token: str) -> None:
    """Send the same body as `bao token create`."""
    empty = {
        "meta": None,
        "ttl": "",
        "explicit_max_ttl": "",
        "period": "",
        "display_name": "",
        "num_uses": 0,
        "lease": "",
    }
    body = {**empty, "policies": ["default"], "renewable": True, "type": "service", "entity_alias": "", "id": ""}
    assert (await api.call("POST", "auth/token/create", body, token)).body["warnings"] is None
