# SPDX-License-Identifier: GPL-3.0-or-later
"""A real holdfast server for each test module, for code that a fake could not test without inventing the server's behaviour."""

from __future__ import annotations

import sys

import pytest

from ansible_collections.holdfast.raft.tests.unit.conftest import ROOT
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls

sys.path += [str(ROOT / "tools"), str(ROOT / "tests" / "playbooks")]

from single_server import HOLDFAST, SingleServer


class Server(SingleServer):
    def options(self, **more):
        """Return the options of a module. They name a CA, because loading the system's would take most of the tests' time."""
        return super().options(ca_cert=self.home / "ca.pem", **more)

    def call(self, path, method="POST", **body):
        """Send a request that must succeed, and return the response's body."""
        response = self.request(method, path, body or None)
        assert response.ok, f"{path}: {response.text}"
        return response.json() if response.text else {}

    def read(self, path):
        """Return the data at `path`, or None if nothing is there."""
        response = self.request("GET", path)
        assert response.status_code in (200, 404), f"{path}: {response.text}"
        return response.json()["data"] if response.ok else None


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with Server(HOLDFAST, make_tls(tmp_path_factory.mktemp("server")), settings={"unsafe_allow_api_audit_creation": True}) as found:
        yield found
