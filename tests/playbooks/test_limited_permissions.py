# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of each playbook with a token that has only the intended policies.

The tests depend on each other and run in order.
"""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


@pytest.fixture(scope="module", autouse=True)
def built(cluster: LocalCluster) -> None:
    cluster.play("build")
    first, second = cluster.play("policies"), cluster.play("policies")
    assert (first.changed, second.changed) == (2, 0)
    assert "stored the token role holdfast-snapshot" in first.output
    assert "stored the policies holdfast-" in first.output
    assert "cannot write the named paths" in first.output
    assert "WARNING" not in first.output
    assert "cannot write the named paths" not in second.output
    assert "nothing changed" in second.output
    given(cluster, "restore")  # Create this token before the snapshot, because a restore removes newer tokens.


def there(cluster: LocalCluster) -> set[str]:
    """Return the servers that have not been removed."""
    return {path.name for path in (cluster.state / "cluster" / "lib").iterdir()}


def given(cluster: LocalCluster, *jobs: str) -> tuple[str, str]:
    """Return playbook arguments with a token that has the policies for `jobs`."""
    path = cluster.state / f"token-{'-'.join(jobs)}"
    if not path.exists():
        body = {"policies": [f"holdfast-{job}" for job in jobs], "no_default_policy": True, "no_parent": True}
        answer = cluster.session().post(
            f"{cluster.url(min(there(cluster)))}/v1/auth/token/create", json=body, timeout=20
        )
        answer.raise_for_status()
        path.write_text(answer.json()["auth"]["client_token"])
    return "-e", f"holdfast_token_file={path}"


def test_the_unseal_keys_generate_a_new_root_token(cluster: LocalCluster) -> None:
    """The test follows docs/operate/tokens-and-policies.md and revokes the first root token."""
    option = given(cluster, "root-token")[1]
    keeper = {"X-Vault-Token": pathlib.Path(option.partition("=")[2]).read_text()}
    kept = json.loads(cluster.shares_file.read_text())
    api, session = f"{cluster.url(cluster.leader())}/v1", cluster.session()

    def ask(path: str, body: dict[str, str], headers: dict[str, str]) -> dict[str, t.Any]:
        answer = session.put(f"{api}/{path}", json=body, headers=headers, timeout=20)
        answer.raise_for_status()
        data: dict[str, t.Any] = answer.json()["data"] if answer.content else {}
        return data

    root = {"X-Vault-Token": kept["root_token"]}
    assert session.put(f"{api}/sys/mounts/x", json={"type": "kv"}, headers=keeper, timeout=20).status_code == 403
    ask("auth/token/revoke-self", {}, root)
    attempt = ask("sys/generate-root-token/attempt", {}, keeper)
    for share in kept["keys"]:
        given_so_far = ask("sys/generate-root-token/update", {"key": share, "nonce": attempt["nonce"]}, keeper)
        if given_so_far["complete"]:
            break
    new = ask("sys/decode-token", {"encoded_token": given_so_far["encoded_token"], "otp": attempt["otp"]}, {})["token"]
    assert cluster.play("policies", "-e", f"holdfast_token={new}").changed == 0
    cluster.shares_file.write_text(json.dumps({**kept, "root_token": new}))


def test_the_metrics_token_reads_only_metrics(cluster: LocalCluster) -> None:
    """Every server responds to Prometheus, as docs/operate/monitoring.md describes."""
    token = pathlib.Path(given(cluster, "metrics")[1].partition("=")[2]).read_text()
    session, headers = cluster.session(), {"X-Vault-Token": "", "Authorization": f"Bearer {token}"}
    for name in there(cluster):
        answer = session.get(f"{cluster.url(name)}/v1/sys/metrics?format=prometheus", headers=headers, timeout=20)
        assert "holdfast_listener_certificate_expiry_timestamp_seconds{" in answer.text
        assert session.get(f"{cluster.url(name)}/v1/sys/mounts", headers=headers, timeout=20).status_code == 403


def test_snapshot_needs_more_than_the_status_policy(cluster: LocalCluster) -> None:
    cluster.play("status", *given(cluster, "status"))
    snapshot = ("-e", f"holdfast_snapshot_file={cluster.state}/a.snap")
    cluster.play("snapshot", *given(cluster, "snapshot"), *snapshot)
    refused = cluster.play("snapshot", *given(cluster, "status"), *snapshot, fails=True)
    assert "permission denied" in refused.output


def test_missing_permissions_are_detected_before_any_change(cluster: LocalCluster) -> None:
    """The check must come before any certificate or server is replaced."""
    pki = cluster.ca_cert.parent
    before = [path.read_bytes() for path in sorted(pki.iterdir()) if path.is_file()]
    token = given(cluster, "members", "snapshot")
    for playbook, option in (
        ("rotate_certificates", "holdfast_pki_valid_days=400"),
        ("upgrade", "holdfast_finish_upgrade=true"),
    ):
        refused = cluster.play(playbook, *token, "-e", option, fails=True)
        assert "permission denied" in refused.output
        assert refused.changed == 0
    absent = cluster.play("rotate_certificates", "-e", f"holdfast_token_file={pki}/none", fails=True)
    assert "there is no token" in absent.output
    assert [path.read_bytes() for path in sorted(pki.iterdir()) if path.is_file()] == before


def test_rekey_needs_its_own_policy(cluster: LocalCluster) -> None:
    refused = cluster.play("rekey", *given(cluster, "members"), fails=True)
    assert "permission denied" in refused.output
    before = cluster.shares_file.read_text()
    cluster.play("rekey", *given(cluster, "rekey"))
    assert cluster.shares_file.read_text() != before
    cluster.play("snapshot", *given(cluster, "snapshot"), "-e", f"holdfast_snapshot_file={cluster.state}/a.snap")


def test_the_members_policy_allows_membership_changes(cluster: LocalCluster) -> None:
    """This includes demoting a voter and promoting it again."""
    token = given(cluster, "members")
    cluster.play("grow", *token, nodes=5)
    other = cluster.state / "other.yml"
    other.write_text(json.dumps({"all": {"hosts": {"n4": {"holdfast_node_non_voter": True}}}}))
    cluster.play("build", *token, "-i", str(other), nodes=5)
    assert cluster.members() == {"n1": True, "n2": True, "n3": True, "n4": False, "n5": True}
    cluster.play("build", *token, "-e", "holdfast_node_non_voter=false", nodes=5)
    assert all(cluster.members().values())
    leader = cluster.leader()
    cluster.play("shrink", *token, "-e", f"holdfast_remove={leader},{'n5' if leader != 'n5' else 'n4'}", nodes=5)


def test_the_restore_policy_allows_a_restore(cluster: LocalCluster) -> None:
    gone = ",".join({"n1", "n2", "n3", "n4", "n5"} - there(cluster))
    options = (
        *given(cluster, "restore"),
        "-e",
        f"holdfast_snapshot_file={cluster.state}/a.snap",
        "-e",
        f"holdfast_remove={gone}",
    )
    cluster.play("restore", *options, nodes=5)
    cluster.play("restore", *options, "-e", "holdfast_force=true", nodes=5)
