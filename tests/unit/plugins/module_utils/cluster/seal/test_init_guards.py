# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the states in which raft_bootstrap refuses to initialise a server."""

from __future__ import annotations

import dataclasses
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, OutcomeUnknown, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._base.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import init
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

URL = "https://n1:8200"
PEER = "https://n2:8200"
EMPTY = Node(URL)
SEALED = Node(URL, initialized=True)
SILENT = Node(URL, error="timed out", silent=True)
UNTRUSTED = Node(URL, error="unknown CA", untrusted=True)
UNSEAL_KEYS = b'{"keys_base64": ["YQ=="], "root_token": "s.a"}'
RECOVERY_KEYS = b'{"keys_base64": [], "recovery_keys_base64": ["YQ=="], "root_token": "s.a"}'
LOST = "they are lost"


def bootstrap(keys=None, interrupted=False, **options):
    key_store = mock.Mock(read=lambda: keys, interrupted=lambda: interrupted)
    return init.Bootstrap(mock.Mock(url=URL), [PEER], key_store, {}, Waiter(0), **options)


@pytest.mark.parametrize(
    ("server", "peer", "store", "error", "initialises"),
    [
        (EMPTY, EMPTY, {}, "", True),
        (EMPTY, EMPTY, {"interrupted": True}, "", True),
        (EMPTY, EMPTY, {"keys": UNSEAL_KEYS}, "never overwritten", False),
        (EMPTY, EMPTY, {"keys": RECOVERY_KEYS}, "never overwritten", False),
        (EMPTY, SEALED, {"interrupted": True}, "", False),
        (EMPTY, dataclasses.replace(SEALED, removed=True), {}, "", False),
        (EMPTY, SILENT, {}, f"{PEER} did not respond", False),
        (EMPTY, UNTRUSTED, {}, f"{PEER} did not respond", False),
        (EMPTY, Node(URL, error="status 502"), {"interrupted": True}, f"{PEER} did not respond", False),
        (SILENT, EMPTY, {}, "timed out", False),
        (SEALED, SILENT, {}, "", False),
        (SEALED, EMPTY, {"interrupted": True}, LOST, False),
        (SEALED, EMPTY, {"interrupted": True, "keys": UNSEAL_KEYS}, "", False),
    ],
)
def test_only_a_cluster_that_is_known_to_be_new_is_initialised(monkeypatch, server, peer, store, error, initialises):
    monkeypatch.setattr(init, "within", lambda settings, _waiter: settings)
    monkeypatch.setattr(init, "read_node", lambda _client: server)
    monkeypatch.setattr(init, "read_nodes", lambda *_arguments: [server, dataclasses.replace(peer, url=PEER)])
    for patient in (False, True):
        job = bootstrap(**store, patient=patient)
        with expecting(error):
            job.assume([])
        with expecting(error):
            job.observe()
            job.initialize()
        assert job.client.put_raw.called == initialises


@pytest.mark.parametrize(
    ("failure", "afterwards", "error", "forgets"),
    [
        (ApiError("invalid", 400, URL), EMPTY, "^invalid", True),
        (ApiError("invalid", 400, URL), SILENT, "^invalid", False),
        (ApiError("invalid", 400, URL), SEALED, LOST, False),
        (ApiError("gateway", 504, URL), EMPTY, "^gateway", False),
        (Unreachable("not sent"), SILENT, "^not sent", True),
        (OutcomeUnknown("no response"), EMPTY, "^no response", False),
        (OutcomeUnknown("no response"), SILENT, "^no response", False),
    ],
)
def test_an_attempt_is_forgotten_only_if_it_had_no_effect(monkeypatch, failure, afterwards, error, forgets):
    monkeypatch.setattr(init, "try_node", lambda _client: afterwards)
    job = bootstrap(nodes=[EMPTY])
    job.client.put_raw.side_effect = failure
    with expecting(error):
        job.initialize()
    assert job.key_store.abandon.called == forgets


@pytest.mark.parametrize(
    ("valid", "invalid"), [((1, 1), (1, 0)), ((2, 2), (2, 1)), ((3, 3), (3, 4)), ((255, 2), (256, 2))]
)
def test_the_limits_of_shares_and_threshold(valid, invalid):
    init.check_numbers(*valid)
    with expecting("is not possible"):
        init.check_numbers(*invalid)
