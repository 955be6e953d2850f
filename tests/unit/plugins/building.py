# SPDX-License-Identifier: GPL-3.0-or-later
"""A helper that calls preflight for the fake cluster, as the build playbook does."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.preflight import preflight
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

IDS = ("n1", "n2", "n3")
LEADER_LAST = ["n2", "n3", "n1"]


class Build:
    """The preflight inputs for a build of the lab's servers."""

    def __init__(self, lab: Lab, cluster: FakeCluster, directory: pathlib.Path) -> None:
        self.lab, self.cluster = lab, cluster
        self.keys, self.ca = directory / "init.json", str(lab.tls / "ca.pem")
        self.keep({"keys_base64": cluster.shares, "root_token": cluster.token})
        self.hosts = {node_id: self.host(node_id) for node_id in lab.nodes}
        self.options: dict[str, t.Any] = {}

    def keep(self, content: dict[str, t.Any]) -> None:
        self.keys.write_text(json.dumps(content))

    def host(self, node_id: str, **extra: t.Any) -> dict[str, t.Any]:
        self.lab.nodes[node_id].holdfast = True
        entry = {"host": node_id, "node_id": node_id, "url": self.lab.nodes[node_id].url, "present": True}
        return {**entry, "running": True, "state": self.lab.nodes[node_id].initialized, **extra}

    def pending(self, *node_ids: str) -> None:
        for node_id in node_ids or tuple(self.hosts):
            self.hosts[node_id]["restart"] = True

    def run(self, check: bool = False) -> dict[str, t.Any]:
        place = {"shares_file": str(self.keys), "token_file": str(self.keys)}
        params = {"ca_cert": self.ca, "timeout": 5, "hosts": list(self.hosts.values()), **place, **self.options}
        params["url"] = [entry["url"] for entry in self.hosts.values()]
        return run_module(StepFunction(preflight).main, params, check)

    def refused(self) -> str:
        """Return the error message, and assert that no request could have changed a server."""
        with pytest.raises(ModuleFailed) as caught:
            self.run()
        assert not [path for node in self.lab.nodes.values() for method, path in node.requests if method != "GET"]
        text = str(caught.value.result["msg"])
        assert "nothing was changed" in text
        for share in self.cluster.shares:
            assert share not in json.dumps(caught.value.result)
        assert self.cluster.token not in json.dumps(caught.value.result)
        with pytest.raises(ModuleFailed):
            self.run(check=True)
        return text
