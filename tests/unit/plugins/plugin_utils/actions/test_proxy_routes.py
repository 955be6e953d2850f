# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the meaning of holdfast_proxy."""

from __future__ import annotations

from unittest import mock

import pytest
from ansible import context

from ansible_collections.holdfast.raft.plugins.action import holdfast_node
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ProxyError
from ansible_collections.holdfast.raft.plugins.module_utils._base.symptoms import ADVISED, Symptom
from ansible_collections.holdfast.raft.plugins.module_utils._http.proxy.connect import has_routes
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.proxy import action
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.proxy.routes import Route, advice_for, find
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line


@pytest.mark.parametrize(
    ("value", "connection", "proxy"),
    [
        ("ssh", None, "ssh"),
        ("SSH\n", "ansible.builtin.ssh", "ssh"),
        ("ssh", "local", ""),
        ("socks5://p:1", "local", "socks5://p:1"),
        (False, "ssh", ""),
        ("false", "docker", ""),
    ],
)
def test_the_route_of_a_host(value, connection, proxy):
    assert Route.of("n1", {"holdfast_proxy": value, "ansible_connection": connection}).proxy == proxy


@pytest.mark.parametrize(
    ("value", "connection", "message"),
    [(True, "ssh", "holdfast_proxy of n1 is invalid"), ("ssh", "community.docker.docker", "connection docker")],
)
def test_an_impossible_route_is_refused(value, connection, message):
    with pytest.raises(ProxyError, match=message):
        Route.of("n1", {"holdfast_proxy": value, "ansible_connection": connection})


@pytest.mark.parametrize(
    ("host", "port", "owner"), [("A.", 8300, "n2"), ("a", 443, "n1"), ("fd00:0::1", 8200, "n3"), ("b", 8200, None)]
)
def test_an_address_belongs_to_its_host(host, port, owner):
    addresses = {"n1": "a", "n2": "a:8300", "n3": "[fd00::1]"}
    routes = [Route.of(name, {"holdfast_node_api_addr": address}) for name, address in addresses.items()]
    assert getattr(find(routes, host, port), "host", None) == owner


@pytest.mark.parametrize(
    ("outcomes", "advised"),
    [
        ({"a": "silent"}, True),
        ({"a": "unreachable", "b": "closed"}, True),
        ({"a": "closed"}, True),
        ({"a": "silent", "b": "open"}, False),
        ({"a": "silent", "b": "expired"}, False),
        ({"127.0.0.1": "closed"}, False),
        ({"a": "route_failed"}, False),
        ({}, False),
    ],
)
def test_the_variable_is_suggested_where_it_may_help(outcomes, advised):
    symptoms = [Symptom(kind, f"https://{host}:8200") for host, kind in outcomes.items()]
    assert ("holdfast_proxy: ssh" in advice_for(symptoms)) == advised
    assert not advice_for([*symptoms, ADVISED])


@pytest.mark.parametrize(("value", "options"), [("ssh", " -e holdfast_proxy=ssh"), ("http://me:secret@p:1", "")])
def test_a_printed_command_repeats_the_proxy_unless_it_has_a_password(monkeypatch, value, options):
    monkeypatch.setattr(context, "CLIARGS", {"extra_vars": [f"holdfast_proxy={value}"]})
    assert command_line.options([]) == options


def test_the_role_reads_the_mounts_through_the_proxy(monkeypatch):
    monkeypatch.setattr(action, "_router", lambda *_arguments: action.Router([], {}, {}, None))
    monkeypatch.setattr(holdfast_node, "use_controller", mock.Mock())
    monkeypatch.setattr(holdfast_node, "run_for_step", lambda *_arguments, **_options: {"has_routes": has_routes()})
    assert holdfast_node.ActionModule.ask_cluster(mock.Mock(), mock.Mock(), {}) == {"has_routes": True}
