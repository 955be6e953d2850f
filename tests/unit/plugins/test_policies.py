# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that each policy of the policies playbook allows exactly the requests that its modules send.

tests/playbooks/test_limited_permissions.py runs the playbooks with these policies.
"""

from __future__ import annotations

import pathlib
import re
import typing as t
from unittest import mock

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._features.servers import version_checks
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.preflight import preflight
from ansible_collections.holdfast.raft.plugins.modules import (
    raft_gate,
    raft_info,
    raft_join,
    raft_peer,
    raft_seal,
    raft_snapshot,
    raft_step_down,
    raft_tls,
    raft_upgrade,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.configure import shipped_policies
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

OPERATIONS = {"GET": "read", "PUT": "update", "POST": "update", "DELETE": "delete"}
SUDO = {"sys/seal", "sys/step-down", "sys/audit"}
LISTS = {"sys/namespaces", "sys/quotas/rate-limit"}
# This request looks at token renewal, which the default policy allows.
NEEDLESS = {("auth/token/lookup-self", "read")}
# Only status and upgrade depend on the mounts. The other playbooks check them at their end if the token allows it.
MOUNTS = {("sys/mounts", "read"), ("sys/auth", "read"), *((path, "list") for path in LISTS)}
SEALS = ("sys/namespaces/+/seal-status", "read")
# Only holdfast-members may list the audit devices. With another policy, they are reported as not checked.
AUDIT = {("sys/audit", "read"), ("sys/audit", "sudo")}
# The scheduled job runs on the hosts. tests/servers/test_scheduled_job.py tries these permissions with real servers.
OF_THE_JOB = {
    *(("holdfast/snapshot", capability) for capability in ("create", "read", "update", "delete")),
    ("auth/token/lookup-self", "read"),
    ("auth/token/renew-self", "update"),
    ("auth/token/revoke-self", "update"),
}


class Work:
    """The operations that each policy covers, on a cluster of three servers and one joining server."""

    def __init__(self, lab: Lab, place: pathlib.Path) -> None:
        self.lab, self.cluster, self.place = lab, lab.cluster("n1", "n2", "n3"), place
        self.cluster.holdfast = True

    def run(self, module: t.Any, **wish: t.Any) -> None:
        run_module(module.main, self.lab.params(self.cluster, **wish))

    def status(self) -> None:
        self.run(raft_info)
        self.diagnose_openbao()

    def diagnose_openbao(self, **options: t.Any) -> None:
        """Send the requests that only OpenBao gets: those for namespaces, and for a standby that answers reads."""
        self.cluster.holdfast = False
        self.lab.nodes["n3"].standby_reads = True
        self.run(raft_info, **options)
        self.lab.nodes["n3"].standby_reads = False

    def snapshot(self) -> None:
        self.run(raft_snapshot, path=str(self.place / "a.snap"))

    def restore(self) -> None:
        self.cluster.holdfast = False  # This also selects the archive's layout.
        self.diagnose_openbao(read_metrics=False)  # as in the summary of every playbook but status
        self.snapshot()
        restored = {"state": "restored", "wait_timeout": 15}
        self.run(raft_snapshot, path=str(self.place / "a.snap"), **restored)
        other, path = self.lab.cluster("m1"), str(self.place / "other.snap")
        run_module(raft_snapshot.main, self.lab.params(other, path=path))
        self.run(raft_snapshot, path=path, force=True, shares=other.shares, backup_dir=str(self.place), **restored)

    def members(self) -> None:
        seal = Seal.make(5, 3)
        self.cluster.state = seal.state("holdfast")
        urls = {name: node.url for name, node in self.lab.nodes.items()}
        about = {"present": True, "running": True, "state": True}
        hosts = [
            {"host": name, "node_id": name, "url": url, "restart": name == "n2", **about} for name, url in urls.items()
        ]
        self.run(StepFunction(preflight), hosts=hosts, shares=seal.shares)
        self.run(
            StepFunction(preflight),
            hosts=hosts,
            shares=seal.shares,
            installs=False,
            servers=["OpenBao 2.6.2"],
            audit_devices='[{"type": "file"}]',
        )
        joiner = self.lab.node("n4")
        leader = {"leader_api_addr": urls["n1"], "cluster_url": list(urls.values()), "shares": self.cluster.shares}
        self.run(raft_join, url=joiner.url, node_id="n4", non_voter=True, wait_timeout=15, **leader)
        self.run(raft_join, url=joiner.url, node_id="n4", wait_timeout=15, **leader)
        self.run(raft_gate, members=urls, node_id="n2", state="dispensable", wait_timeout=15)
        self.run(raft_step_down, node_ids=["n1"])
        self.run(raft_peer, node_ids=["n1"], state="absent", wait_timeout=15)
        self.run(raft_info, read_metrics=False)  # as in the summary of every playbook but status
        # The playbook upgrade asks first if it could finish.
        run_module(raft_upgrade.main, self.lab.params(self.cluster), check=True)
        self.diagnose_openbao(read_metrics=False)

    def upgrade(self) -> None:
        self.run(StepFunction(version_checks.read_mounts))
        self.run(raft_upgrade)

    def certificates(self) -> None:
        self.run(raft_tls)

    def seal(self) -> None:
        self.run(raft_seal)


def rights(job: str) -> set[tuple[str, str]]:
    """Return the paths and capabilities that a policy allows."""
    text = (ROOT / "playbooks" / "files" / "policies" / f"{job}.hcl").read_text()
    rules = re.findall(r'path "([^"]+)" \{\s+capabilities = \[([^]]*)\]', text)
    return {(path, word) for path, words in rules for word in re.findall(r'"(\w+)"', words)}


def asked(cluster: FakeCluster) -> set[tuple[str, str]]:
    found = {(path, "list" if path in LISTS else OPERATIONS[method]) for method, path in cluster.authorized}
    return found | {(path, "sudo") for path, _operation in found if path in SUDO}


@pytest.mark.parametrize("job", ["status", "snapshot", "restore", "members", "upgrade", "certificates", "seal"])
def test_each_policy_is_sufficient_and_minimal(lab: Lab, tmp_path: pathlib.Path, job: str) -> None:
    work = Work(lab, tmp_path)
    getattr(work, job)()
    # The policy default has it, too.
    optional = {("sys/capabilities-self", "update")} if work.cluster.asked_for_capabilities else set()
    if job == "status":  # The fake has no quota. tests/playbooks/test_health_probes.py tries this permission.
        optional.add(("sys/quotas/rate-limit/*", "read"))
        # Nor has it a cert auth method. tests/servers/test_cert_logins.py runs status with and without these.
        optional |= {("auth/+/crls/*", "read"), ("auth/+/crls/*", "list")}
    if job == "upgrade":  # tests/servers/test_upgrade_token.py tries the check of differences on real servers.
        optional |= {right for right in rights(job) if right[0].startswith(("sys/policies/", "identity/"))}
    needless = NEEDLESS if job in ("status", "upgrade") else NEEDLESS | MOUNTS
    if job in ("status", "members", "restore"):
        needless = needless - {("sys/namespaces", "list")}
        assert SEALS in rights(job)
        optional.add(SEALS)  # The fake has no namespace.
    if job == "restore":  # tests/servers/test_restored_namespaces.py tries these on OpenBao.
        optional |= {right for right in rights(job) if right[0].startswith("+/") or right[0].endswith("/seal")}
    if job != "members":
        needless = needless | AUDIT
    if job == "seal":  # Without the membership, the playbook counts the inventory's voters.
        needless = needless | {("sys/storage/raft/configuration", "read")}
    assert (asked(work.cluster) - needless) | (OF_THE_JOB if job == "snapshot" else set()) == rights(job) - optional


def test_each_read_only_rule_on_a_writable_path_is_reported_and_documented() -> None:
    not_writable = {
        *("sys/storage/raft/configuration", "sys/storage/raft/autopilot/state", "sys/storage/raft/snapshot-status"),
        *("sys/ha-status", "sys/metrics", "sys/audit", "sys/mounts", "sys/auth", "sys/plugins/catalog"),
        *("auth/token/lookup-self", "sys/key-status"),
        *("+/" * depth + SEALS[0] for depth in range(4)),
    }
    manual = (ROOT / "docs/operate/tokens-and-policies.md").read_text()
    for file in (ROOT / "playbooks/files/policies").iterdir():
        name = f"holdfast-{file.stem}"
        granted = rights(file.stem)
        paths = {path for path, word in granted if word == "read" and (path, "update") not in granted} - not_writable
        if file.stem == "upgrade":
            paths.update(shipped_policies.MOUNT_RULES)
        assert set(shipped_policies.READ_ONLY_RULES.get(name, ())) == paths
        result = shipped_policies.describe_read_only_rules(mock.Mock(result={"written": [name]}), mock.Mock(), {})
        assert "warnings" not in result
        assert bool(result["note"]) == bool(paths)
        for path in paths:
            assert path in result["note"]
            assert re.search(rf"(?m)^\| `{re.escape(path)}` \|.*`{name}`", manual)


def test_every_policy_is_written_and_tested() -> None:
    files = {path.stem for path in (ROOT / "playbooks" / "files" / "policies").iterdir()}
    (written,) = re.findall(r"_hf_jobs: \[([^]]*)\]", (ROOT / "playbooks" / "policies.yml").read_text())
    assert (
        set(written.split(", "))
        == files
        == {
            "status",
            "snapshot",
            "restore",
            "members",
            "upgrade",
            "certificates",
            "seal",
            "rekey",
            "root-token",
            "metrics",
        }
    )
