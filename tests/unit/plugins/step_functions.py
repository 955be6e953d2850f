# SPDX-License-Identifier: GPL-3.0-or-later
"""Helpers for the functions that steps call, whose options the tests give like those of a module."""

from __future__ import annotations

import dataclasses
import functools
import importlib
import inspect
from unittest import mock

from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._base import symptoms
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.request import Request
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.evidence import Observation
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.state import ClusterState
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.connection import Connection
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

NAMES = {"read_cluster": "raft_info", "read_statuses": "statuses"}
HOST = {
    **dict.fromkeys(("non_voter", "present", "running", "state", "restart", "new_defaults"), False),
    **dict.fromkeys(("ca", "certificate", "tls_cert", "tls_key"), ""),
    "seal": {},
    "audit_blocks": {},
}


def warn(text):
    """Warn as a module does. Some versions of ansible-core also call the module's `log`."""
    basic.AnsibleModule.warn(mock.Mock(), text)


def named(target, options):
    """Return the name of the module or function that a step runs, and all of its options in one dictionary."""
    if isinstance(target, str):
        return target, options
    call = functools.partial(target)
    parameters = inspect.signature(call.func).parameters
    arguments = {name: value for name, value in call.keywords.items() if value != parameters[name].default}
    if request := arguments.pop("request", None):
        arguments.update(vars(request))
    return NAMES.get(call.func.__name__, call.func.__name__), {**arguments, **options}


def nodes_of(rows):
    """Return a `Node` for each row of the fields that matter to a test."""
    nodes = []
    for row in rows:
        fields = {"url": "", **row}
        if not fields.pop("reachable", True) and not fields.get("error"):
            fields["error"] = "no response"
        nodes.append(Node(**fields))
    return nodes


def state_of(facts):
    """Return a `ClusterState` with the facts that matter to a test. They are named like the results of raft_info."""
    observed = Observation.from_dict({**dataclasses.asdict(Observation(time=0)), **facts.get("observed", {})})
    if facts.get("members") and "view" not in facts.get("observed", {}):
        servers = tuple(_server_of(**row) for row in facts["members"])
        observed = dataclasses.replace(observed, view=ClusterView(servers))
    observed = dataclasses.replace(observed, membership_error=facts.get("membership_error", observed.membership_error))
    nodes = nodes_of(facts.get("nodes", ()))
    urls = [node.url for node in nodes]
    nodes += [Node(url, initialized=True) for url in facts.get("sealed", ()) if url not in urls]
    nodes += [Node(url, error="no response") for url in facts.get("not_answering", ()) if url not in urls]
    other_names = {"leader", "autopilot", "token_known", "stored_keys"} & set(facts)
    return ClusterState(nodes, observed, **{name: facts[name] for name in other_names})


def _server_of(node_id="", address="", voter=True, state="follower", healthy=None, api_address="", **_others):
    return Server(node_id, address, voter, state == "leader", healthy, api_address=api_address)


def as_returned(name, facts):
    """Return the preset facts of a test in the type that the function `name` returns. Raise a preset failure."""
    if name == "raft_info" and facts.get("failed"):
        raise RaftError(facts.get("msg", "it has failed"))
    if name == "raft_info":
        return state_of(facts)
    return nodes_of(facts["nodes"]) if name == "statuses" else facts


class StepFunction:
    """A function that `run_module` accepts in place of a module's `main`."""

    def __init__(self, function, **defaults):
        self.function = function
        self.defaults = defaults
        self.main = self
        self.__module__ = function.__name__

    def run(self, params, check):
        options = {**self.defaults, **params}
        names = list(inspect.signature(self.function).parameters)[1:]
        arguments = {name: options.pop(name) for name in names if name in options}
        if "request" in names:
            given = {
                field.name: options.pop(field.name) for field in dataclasses.fields(Request) if field.name in options
            }
            arguments["request"] = Request(**{**given, "hosts": [{**HOST, **host} for host in given["hosts"]]})
        connection = Connection.of(options, check, warn)
        try:
            return connection.call(functools.partial(self.function, **arguments))
        except RaftError as exc:
            raise ModuleFailed({"msg": str(exc), **symptoms.as_result(exc.symptoms)}) from None
        finally:
            for lab in Lab.running:
                assert lab.secrets <= connection.no_log_values, "the function has sent a secret that it does not mask"


def run_target(target, options, check=False):
    """Run the module or call the function that a step names, against the fake servers."""
    if isinstance(target, str):
        main = importlib.import_module(f"ansible_collections.holdfast.raft.plugins.modules.{target}").main
        return run_module(main, {name: value for name, value in options.items() if value is not None}, check)
    return Connection.of(options, check, warn).call(target)
