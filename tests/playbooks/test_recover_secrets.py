# SPDX-License-Identifier: GPL-3.0-or-later
"""The playbook recover_secrets with real servers and the real sandbox.

The rules are tested in tests/servers/test_items_server.py.
"""

from __future__ import annotations

import pathlib
import time

import pytest
from framework.drills import VALUE, RecoverSecrets, fill, needs_bwrap, save
from framework.products import LIVE_GATE
from framework.scheduled import ScheduledJob, needs_rclone
from framework.single_server import HOLDFAST, Api, SingleServer, kms_seal

from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.journal import Journal
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.names import Wanted

pytestmark = [needs_bwrap, needs_rclone]
PRODUCTS = [pytest.param(HOLDFAST, id="holdfast"), *LIVE_GATE]
POLICY = 'path "one/*" { capabilities = ["read"] }'


@pytest.mark.parametrize("program", PRODUCTS)
def test_lost_items_come_back_and_later_changes_stay(program: str, tmp_path: pathlib.Path) -> None:
    schedule = {"to": str(tmp_path / "store")}
    with SingleServer(program, tmp_path / "server") as server:
        fill(server)
        server.request("PUT", "sys/policies/acl/deploy", {"policy": POLICY}).raise_for_status()
        token = server.request("POST", "auth/token/create", {"policies": ["deploy"]}).json()["auth"]["client_token"]
        job = ScheduledJob(server, tmp_path / "job", schedule)
        job.run(snapshot=True)
        first = job.record.file
        server.request("DELETE", "one/a").raise_for_status()
        time.sleep(1)  # A snapshot's name has whole seconds.
        job.run(snapshot=True)
        second = job.record.file
        server.request("DELETE", "sys/mounts/team/two").raise_for_status()
        server.request("PUT", "sys/policies/acl/deploy", {"policy": "# nothing"}).raise_for_status()
        server.request("PUT", "one/later", {"v": "later"}).raise_for_status()
        server.request("PUT", "auth/token/revoke", {"token": token}).raise_for_status()

        given = {"holdfast_snapshot_schedule": schedule, "holdfast_items_overwrite": True}
        looked = RecoverSecrets(server, tmp_path, "--check", holdfast_items="team/two/", **given).finish()
        assert "missing: team/two/kept (would be recovered)" in looked
        assert "team/two/" not in server.request("GET", "sys/mounts").json()["data"]

        output = RecoverSecrets(
            server, tmp_path, "-vvvv", holdfast_items="one/a, team/two/, sys/policies/acl/deploy", **given
        ).finish()
        assert "recovered the items as listed above" in output
        assert f"one/a from {first}" in output
        assert f"team/two/ from {second}" in output
        assert server.request("GET", "one/a").json()["data"] == {"v": VALUE}
        assert server.request("GET", "team/two/data/kept?version=1").json()["data"]["data"] == {"v": VALUE}
        assert server.request("GET", "sys/policies/acl/deploy").json()["data"]["policy"] == POLICY
        assert server.request("GET", "one/later").ok
        assert Api(server.url, token).request("GET", "one/a").status_code == 403
        assert [secret for secret in (VALUE, server.token, *server.shares()) if secret in output] == []
        assert not list(server.home.glob("recovery-*"))


@pytest.mark.gate
@pytest.mark.parametrize("program", PRODUCTS)
def test_the_search_passes_a_rekey_and_a_damaged_snapshot(program: str, tmp_path: pathlib.Path) -> None:
    given = {"holdfast_snapshot_dir": tmp_path / "saved"}
    with SingleServer(program, tmp_path / "server") as server:
        fill(server)
        server.play("snapshot", **given)
        (tmp_path / "old.json").write_text(server.keys.read_text())
        server.request("DELETE", "one/a").raise_for_status()
        server.play("rekey", **given)
        server.play("snapshot", **given)
        server.play("snapshot", **given)
        newest = max((tmp_path / "saved").glob("*.snap"))
        newest.write_bytes(newest.read_bytes()[:-200])
        assert "holdfast_restore_shares_file" in RecoverSecrets(
            server, tmp_path, holdfast_items="one/a", **given
        ).finish(fails=True)
        given["holdfast_restore_shares_file"] = tmp_path / "old.json"
        assert (
            f"{newest.name} was skipped" in RecoverSecrets(server, tmp_path, holdfast_items="one/a", **given).finish()
        )
        assert server.request("GET", "one/a").ok
        assert "changed=0" in RecoverSecrets(server, tmp_path, holdfast_items="one/a", **given).finish()


@pytest.mark.gate
def test_without_the_key_service_the_alternative_is_named(tmp_path: pathlib.Path) -> None:
    with kms_seal() as seal, SingleServer(HOLDFAST, tmp_path / "cloud", seal={"awskms": seal}) as cloud:
        fill(cloud)
        given = {"holdfast_snapshot_file": save(cloud, tmp_path / "a.snap"), "holdfast_items": "one/a"}
        assert "equal: one/a" in RecoverSecrets(cloud, tmp_path, **given).finish()
    with SingleServer(HOLDFAST, tmp_path / "server") as server:
        assert "Restore it into a separate cluster" in RecoverSecrets(server, tmp_path, **given).finish(fails=True)


@pytest.mark.gate
def test_an_interrupted_run_whose_snapshot_is_gone_names_its_record(tmp_path: pathlib.Path) -> None:
    given = {"holdfast_snapshot_dir": tmp_path / "saved"}
    with SingleServer(HOLDFAST, tmp_path / "server") as server:
        server.play("snapshot", **given)
        Journal(str(server.home), Wanted.parse("one/a")).begin(int(time.time()) - 3600, ["one/a"])
        output = RecoverSecrets(server, tmp_path, holdfast_items="one/a", **given).finish(fails=True)
        assert f"delete {next(server.home.glob('recovery-*'))}" in output
