# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the responses of the unit tests' fake cluster with those of real servers: holdfast, and BAO_BIN."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest
from framework.products import LIVE
from framework.single_server import HOLDFAST, SingleServer
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import kind_of
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT, Lab, make_tls

NOBODY = {"server_id": "nobody"}
# In this order. None stands for a request without a body.
REQUESTS: list[tuple[str, str, t.Any]] = [
    *(
        ("GET", f"sys/{path}", None)
        for path in ("seal-status", "health", "init", "leader", "ha-status", "audit", "mounts")
    ),
    *(("GET", f"{RAFT}/{path}", None) for path in ("configuration", "autopilot/state", "autopilot/configuration")),
    *(("GET", f"{RAFT}/{path}", None) for path in ("upgrade", "tls", "snapshot-status", "join-status")),
    ("PUT", f"{RAFT}/verify", {"max_age": 0, "wait": 60}),
    ("GET", f"{RAFT}/verify", None),
    ("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1}),
    ("PUT", "sys/unseal", {"reset": True}),
    ("PUT", "sys/capabilities-self", {"paths": ["sys/seal"]}),
    ("PUT", f"{RAFT}/autopilot/configuration", {"max_trailing_logs": 900}),
    *(("PUT", f"{RAFT}/{path}", body) for path in ("remove-peer", "promote") for body in ({}, NOBODY)),
    ("PUT", f"{RAFT}/snapshot", b"no archive"),
    ("GET", "sys/policies/acl/a", None),
    ("PUT", "sys/policies/acl/a", {"policy": 'path "a" { capabilities = ["read"] }'}),
    ("GET", "sys/policies/acl/a", None),
    ("DELETE", "sys/policies/acl/a", None),
    ("DELETE", "cubbyhole/holdfast-check", None),
    ("PUT", "sys/seal", None),
    *(("GET", path, None) for path in ("sys/seal-status", "sys/health", f"{RAFT}/configuration")),
    ("PUT", "sys/unseal", {"reset": True}),
]


def invented(fake: t.Any, real: t.Any, where: str = "") -> list[str]:
    """Return the fields of a fake response that the real one lacks, or has with another type."""
    if isinstance(fake, dict) and isinstance(real, dict):
        return [name for key, value in fake.items() for name in invented(value, real.get(key, ...), f"{where}.{key}")]
    if isinstance(fake, list) and isinstance(real, list):
        return [name for ours, theirs in zip(fake, real) for name in invented(ours, theirs, f"{where}[]")]
    return [] if type(fake) is type(real) or (fake is None and real is not ...) else [where]


def test_the_comparison_finds_invented_fields() -> None:
    assert invented({"a": [{"b": 1, "c": 1}], "d": 1}, {"a": [{"b": "1", "c": 2}], "e": 1}) == [".a[].b", ".d"]


@pytest.mark.parametrize(
    "program",
    [pytest.param(HOLDFAST, id="holdfast"), *([pytest.param(LIVE, marks=pytest.mark.live, id="live")] if LIVE else [])],
)
def test_the_fake_invents_no_status_and_no_field(program: str, tmp_path: pathlib.Path) -> None:
    lab, differences = Lab(make_tls(tmp_path)), []
    cluster, node = lab.cluster("n1"), lab.nodes["n1"]
    try:
        with SingleServer(program, tmp_path) as server:
            until(lambda: server.request("GET", f"{RAFT}/autopilot/state").json().get("data", {}).get("servers"))
            kind = kind_of(server.request("GET", "sys/seal-status").json())
            node.holdfast = cluster.holdfast = kind.name == "holdfast"
            cluster.vault = kind.name == "Vault"
            assert kind_of(node.seal_status()) == kind
            for method, path, body in REQUESTS:
                real = server.request(method, f"{path}?sealedcode=200" if path == "sys/health" else path, body)
                status, fake = node.answer(
                    method, path, cluster.token, body if isinstance(body, bytes) else json.dumps(body).encode()
                )
                if status != real.status_code:
                    differences.append(f"{method} {path}: {status}, not {real.status_code}")
                elif status == 200:
                    differences += [f"{method} {path}: {name}" for name in invented(fake, real.json())]
    finally:
        lab.stop()
    assert not differences, "\n".join(differences)
