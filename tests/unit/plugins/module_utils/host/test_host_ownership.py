# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the rules for removing a server from a host."""

from __future__ import annotations

import ssl
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import ownership as owner
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab


def configuration(url: str, cluster: str) -> str:
    return (
        f'cluster_name = "{cluster}"\n\nlistener "tcp" {{\n  address = "{url.partition("://")[2]}"\n'
        '  tls_cert_file = "a"\n}\n'
    )


def test_another_clusters_server_stays() -> None:
    text = configuration("http://127.0.0.1:1", 'a "b"').replace('"a "b""', r'"a \"b\""')
    for only in (owner.CLUSTER, owner.LEFT, owner.REMOVED):
        assert "belongs to the cluster" in owner.reason_to_keep(text, only, "other", running=True)
        assert "belongs to the cluster" in owner.reason_to_keep(text, only, "other", running=False)
        assert owner.reason_to_keep(text, only, 'a "b"', running=False) == ""
    assert owner.reason_to_keep(text, owner.ANY, "other", running=True) == ""
    assert owner.reason_to_keep("", owner.LEFT, "other", running=False) == "", "there is no server"


@pytest.mark.parametrize(
    ("only", "running", "stays"),
    [(owner.LEFT, True, True), (owner.LEFT, False, False), (owner.REMOVED, True, False), (owner.CLUSTER, True, False)],
)
@pytest.mark.parametrize("response", [TimeoutError(), ssl.SSLError(), b"<html>", b'{"errors": ["internal error"]}'])
def test_a_silent_server_goes_only_with_other_evidence(
    monkeypatch: pytest.MonkeyPatch, response: Exception | bytes, only: str, running: bool, stays: bool
) -> None:
    monkeypatch.setattr(owner, "REMOVAL_TIMEOUT_S", 0)
    outcome = mock.Mock(content=response) if isinstance(response, bytes) else response
    monkeypatch.setattr(owner, "send", mock.Mock(side_effect=[outcome]))
    reason = owner.reason_to_keep(configuration("https://127.0.0.1:1", "one"), only, "one", running)
    assert "does not report its status" in reason if stays else not reason


def test_a_member_stays_until_it_has_left(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(owner, "REMOVAL_TIMEOUT_S", 0)
    node = lab.node("n1")
    text = configuration(node.url, "one")
    member = {"initialized": True, "sealed": False, "removed_from_cluster": False}
    for status, only, running, stays in (
        (member, owner.LEFT, True, True),
        ({**member, "sealed": True}, owner.LEFT, True, True),
        ({**member, "removed_from_cluster": True}, owner.LEFT, True, False),
        ({**member, "initialized": False}, owner.LEFT, True, False),
        ({"initialized": True}, owner.LEFT, True, False),  # OpenBao never learns of its removal.
        (member, owner.LEFT, False, False),  # Another server has its port.
        (member, owner.CLUSTER, True, False),
        (member, owner.REMOVED, True, True),  # The leader's member only had the same node ID.
        ({**member, "sealed": True}, owner.REMOVED, True, False),  # A sealed Vault cannot learn of its removal.
        ({**member, "sealed": True, "commit_date": ""}, owner.REMOVED, True, True),  # holdfast can.
        ({**member, "removed_from_cluster": True}, owner.REMOVED, True, False),
    ):
        monkeypatch.setattr(node, "seal_status", status.copy)
        assert ("is a member" in owner.reason_to_keep(text, only, "one", running)) == stays, (status, only, running)
