# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the oracle notices a difference in each part of its model, and names the server."""

from __future__ import annotations

import dataclasses

import pytest
from framework.oracle import GROUP, KEY, LATEST, POLICY, TRANSIT, WRITTEN, Listing, Mismatch, Model, Oracle
from framework.single_server import Api

pytestmark = pytest.mark.slow

SNAPSHOT = "sys/storage/raft/snapshot"
ALL_PARTS = {"mounts", "policies", "secrets", "transit keys", "tokens", "groups", "writes"}
WIDE_POLICY = 'path "*" { capabilities = ["read"] }'


@pytest.fixture
def oracle(server):
    """Provide an oracle that has advanced twice, and empty the server afterwards."""
    empty = server.request("GET", SNAPSHOT).content
    oracle = Oracle()
    oracle.advance({"n1": server})
    oracle.advance({"n1": server})
    yield oracle
    restore(server, empty)


def restore(server, snapshot):
    server.request("POST", SNAPSHOT, snapshot).raise_for_status()


def mismatch(oracle, servers, **options):
    with pytest.raises(Mismatch) as error:
        oracle.compare(servers, lag=0, **options)
    return error.value


@pytest.mark.parametrize(
    ("method", "path", "body", "part", "message"),
    [
        ("DELETE", "sys/mounts/oracle-1", {}, "mounts", "a read in oracle-1 gives 404"),
        ("POST", "sys/mounts/oracle-0", {"type": "kv"}, "mounts", "a write in oracle-0 gives 204"),
        ("DELETE", f"sys/policies/acl/{POLICY}", {}, "policies", "403 instead of 200"),
        ("POST", f"sys/policies/acl/{POLICY}", {"policy": WIDE_POLICY}, "policies", "404 instead of 403"),
        ("POST", LATEST, {"value": "0"}, "secrets", "'0' instead of '1'"),
        ("POST", "oracle-kv/0", {"value": "0"}, "secrets", "'0' instead of 404"),
        ("POST", f"{TRANSIT}/keys/{KEY}/rotate", {}, "transit keys", "encrypts gives 3 instead of 2"),
        ("POST", f"{TRANSIT}/keys/{KEY}/config", {"min_decryption_version": 2}, "transit keys", "0 gives 400"),
        ("POST", GROUP, {"member_entity_ids": []}, "groups", "user 1 gives 403 instead of 200"),
        ("DELETE", f"{WRITTEN}/0", {}, "writes", "lost, such as ['0']"),
    ],
)
def test_a_change_of_one_part_is_noticed(server, oracle, method, path, body, part, message):
    server.call(path, method, **body)
    error = mismatch(oracle, {"n1": server})
    assert error.parts == {"n1": {part}}
    assert message in str(error)


def test_a_former_member_who_keeps_access_is_noticed(server, oracle):
    server.call(GROUP, member_entity_ids=server.call("identity/entity/id", "LIST")["data"]["keys"])
    error = mismatch(oracle, {"n1": server})
    assert error.parts == {"n1": {"groups"}}
    assert "user 0 gives 200 instead of 403" in str(error)


def test_a_plugin_that_does_not_serve_is_noticed(server, oracle):
    model = dataclasses.replace(oracle.model, has_plugin=True)
    assert mismatch(oracle, {"n1": server}, model=model).parts == {"n1": {"plugins"}}


def test_a_restore_must_change_every_part(server, oracle):
    servers = {"n1": server}
    saved = oracle.model
    snapshot = server.request("GET", SNAPSHOT).content
    oracle.advance(servers)
    assert mismatch(oracle, servers, model=saved).parts == {"n1": ALL_PARTS}
    assert mismatch(oracle, servers, model=Model()).parts == {"n1": ALL_PARTS}

    restore(server, snapshot)
    message = str(mismatch(oracle, servers))
    assert "token 1 gives 200 instead of 403" in message, "a revoked token works again"
    assert "token 2 gives 403 instead of 200" in message
    oracle.model = saved
    oracle.compare(servers, lag=0)
    oracle.advance(servers)


def test_every_server_is_asked(server, oracle):
    servers = {
        "n1": server,
        "refusing": Api(server.url, "not a token"),
        "unreachable": Api(server.url.replace("http:", "https:")),
    }
    root_token_parts = ALL_PARTS - {"tokens", "groups"}
    assert mismatch(oracle, servers).parts == {"refusing": root_token_parts, "unreachable": {"connection"}}


def test_the_writes_of_other_clients_are_compared(server, oracle):
    servers = {"n1": server}
    oracle.compare(servers, listing=Listing(WRITTEN, present={"0"}, absent={"2"}), lag=0)
    message = str(mismatch(oracle, servers, listing=Listing(WRITTEN, present={"2"}, absent={"0"})))
    assert "lost, such as ['2']" in message
    assert "still exist, such as ['0']" in message
