# SPDX-License-Identifier: GPL-3.0-or-later
"""A real holdfast server for each test module.

It is for code that a fake could not test without inventing the server's behaviour.
"""

from __future__ import annotations

import pytest
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with SingleServer(
        HOLDFAST, tmp_path_factory.mktemp("server"), settings={"unsafe_allow_api_audit_creation": True}
    ) as found:
        yield found


@pytest.fixture(scope="module", autouse=True)
def one_system_ca(tmp_path_factory):
    """Replace the system's CAs, because loading them for each module call would take most of the tests' time."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SSL_CERT_FILE", str(make_tls(tmp_path_factory.mktemp("system")) / "ca.pem"))
        yield
