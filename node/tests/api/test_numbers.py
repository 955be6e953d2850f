# SPDX-License-Identifier: Apache-2.0
"""Tests that numbers in secrets are returned as written, and always as valid JSON."""

from __future__ import annotations

import json
from typing import Any

import pytest

from holdfast.cli.dev import start_dev
from tests.stores import values_of

TEXTS = '["a",1e2,1E+2,1.10,-0,0.1000000000000000055511151231257827,12345678901234567890123,-1.5,7]'


@pytest.fixture
async def token(api: Any) -> str:
    """Initialise and unseal the server, and return its root token."""
    return str((await start_dev(api.core))["root_token"])


@pytest.mark.parametrize("path", ["kv1/n", "cubbyhole/n", "secret/data/n"])
async def test_numbers_are_kept_as_written(api: Any, token: str, path: str) -> None:
    assert (await api.call("POST", "sys/mounts/kv1", {"type": "kv"}, token)).status == 204
    body = f'{{"v":{TEXTS},"w":{{"x":1e2}}}}'
    body = f'{{"data":{body}}}' if "data/" in path else body
    assert (await api.call("PUT", path, body.encode(), token)).status in (200, 204)
    raw = (await api.call("GET", path, token=token)).raw
    assert f'"v":{TEXTS},"w":{{"x":1e2}}'.encode() in raw
    if "data/" in path:
        patch = b'{"data":{"w":{"y":2.50}}}'
        headers = {"Content-Type": "application/merge-patch+json"}
        assert (await api.call("PATCH", path, patch, token, **headers)).status == 200
        assert f'"v":{TEXTS},"w":{{"x":1e2,"y":2.50}}'.encode() in (await api.call("GET", path, token=token)).raw


@pytest.mark.parametrize("number", ["1e400", "-1e999", "NaN", "Infinity"])
async def test_numbers_out_of_range_are_not_stored(api: Any, token: str, number: str) -> None:
    for path, body in (("secret/data/n", f'{{"data":{{"v":{number}}}}}'), ("cubbyhole/n", f'{{"v":[{number}]}}')):
        assert (await api.call("PUT", path, body.encode(), token)).status == 400
        assert (await api.call("GET", path, token=token)).status == 404


async def test_infinity_stored_by_an_earlier_version_does_not_break_reads(api: Any, token: str) -> None:
    assert (await api.call("PUT", "cubbyhole/n", b'{"v":1,"other":"x"}', token)).status == 204
    barrier = api.core._unsealed_state.barrier
    values = await values_of(barrier, "logical/")
    key = next(key for key, value in values.items() if value == b'{"v":1,"other":"x"}')
    await barrier.transaction({}, {key: b'{"v":Infinity,"w":[-Infinity,NaN],"other":"x"}'})
    body = (await api.call("GET", "cubbyhole/n", token=token)).raw

    def refuse(name: str) -> None:
        raise AssertionError(name)

    data = json.loads(body, parse_constant=refuse)["data"]
    assert data == {"v": "Infinity", "w": ["-Infinity", "NaN"], "other": "x"}


async def test_settings_take_such_numbers_too(api: Any, token: str) -> None:
    answer = await api.call("POST", "auth/token/create", b'{"ttl":3.6e3,"num_uses":1e1,"meta":{"n":1e2}}', token)
    auth = answer.body["auth"]
    assert (auth["lease_duration"], auth["num_uses"], auth["metadata"]) == (3600, 10, {"n": "1e2"})
