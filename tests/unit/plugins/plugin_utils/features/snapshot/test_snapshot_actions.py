# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the actions that schedule, fetch and open snapshots, with preset results from the host."""

from __future__ import annotations

import contextlib
import hashlib
import pathlib
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.modules.raft_drill import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill import action as drill
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill import inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import action as migration
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.restore import snapshot_fetch
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot import action as snapshot_job
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

SCHEDULE = {"to": "/backups", "environment": {"RCLONE_S3_SECRET_ACCESS_KEY": "hunter2"}}
DOWNLOAD = {"file": "a.snap", "path": "/remote", "sha256": hashlib.sha256(b"whole").hexdigest()}
NEEDS_RCLONE = {"needs": "rclone"}


@pytest.fixture
def host(monkeypatch, tmp_path):
    monkeypatch.setattr(snapshot_job, "pack", lambda name: b"program")
    monkeypatch.setattr(snapshot_fetch.constants, "DEFAULT_LOCAL_TMP", str(tmp_path))
    monkeypatch.setattr(inputs, "keys", lambda loader, options: {})
    return mock.Mock(lacks=lambda *programs: programs)


def apply_job(host, *responses, **api):
    host.execute.side_effect = responses
    options = {"state": "present", "schedule": SCHEDULE}
    return snapshot_job.apply_job(options, lambda: api, host.execute, host.install, host.new_token)


def test_a_job_gets_what_it_lacks(host):
    assert apply_job(host, NEEDS_RCLONE, {"needs": "token"}, {"changed": True}) == {"changed": True}
    host.install.assert_called_once_with("rclone")
    assert host.execute.call_args[0][1]["token"] is host.new_token.return_value
    with pytest.raises(RaftError, match="not on the PATH"):
        apply_job(host, NEEDS_RCLONE, NEEDS_RCLONE)


def test_only_a_sealed_server_may_stay_without_a_job(host):
    host.new_token.side_effect = RaftError("denied")
    assert apply_job(host, {"needs": "token", "sealed": True})["warnings"]
    with pytest.raises(RaftError, match="denied"):
        apply_job(host, {"needs": "token", "sealed": False})


def test_a_job_gets_no_ca_key_and_no_secret_in_a_logged_option(host, tmp_path):
    certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
    (tmp_path / "ca").write_text(certificate + certificate.replace("CERTIFICATE", "PRIVATE KEY"))
    apply_job(host, {}, ca_cert=f"{tmp_path}/ca", token="operator")
    logged, hidden = host.execute.call_args[0]
    assert "hunter2" not in str(logged)
    assert (hidden["ca"], hidden["token"], hidden["environment"]) == (certificate, "", SCHEDULE["environment"])


def fetch(host, *responses, content=b"whole", check_mode=False):
    host.download.side_effect = responses
    host.fetch_file.side_effect = lambda source, target: pathlib.Path(target).write_bytes(content)
    return snapshot_fetch.fetch_snapshot(host.download, host.install, host.fetch_file, check_mode)


def test_a_fetched_snapshot_is_verified(host):
    assert pathlib.Path(fetch(host, DOWNLOAD)["path"]).read_bytes() == b"whole"
    assert fetch(host, {"failed": True}) == {"failed": True}
    with pytest.raises(RaftError, match="was damaged"):
        fetch(host, DOWNLOAD, content=b"who")


def test_only_a_real_fetch_installs_rclone(host):
    with pytest.raises(RaftError, match="Install the package rclone"):
        fetch(host, NEEDS_RCLONE, check_mode=True)
    assert fetch(host, NEEDS_RCLONE, DOWNLOAD)["changed"]
    host.install.assert_called_once_with("rclone")


def run_drill(host, check_mode=False, **changes):
    options = {name: option.get("default") for name, option in SPEC.items()}
    options.update(schedule=SCHEDULE, package="", seal={"static": {}, "transit": {}})
    options.update(changes)
    return drill.run_drill(options, "n1", lambda: host, run_inputs("drill").variables, None, check_mode)


@pytest.mark.parametrize(
    ("response", "verdict", "failed"),
    [
        ({"verdict": "passed", "source": ""}, "passed", False),
        ({"verdict": "archive_only", "source": ""}, "archive_only", False),
        ({"verdict": "failed", "source": ""}, "failed", True),
        (Refused("no sandbox"), "refused", True),
        (OSError("disk full"), "failed", True),
    ],
)
def test_the_verdict_of_a_drill(host, response, verdict, failed):
    assert run_drill(host, check_mode=True)["skipped"]
    assert not host.method_calls
    host.run.side_effect = [response]
    result = run_drill(host)
    assert (result["report"]["verdict"], result["failed"], result["changed"]) == (verdict, failed, True)
    assert host.install.call_args_list == [mock.call("bwrap"), mock.call("rclone")]
    assert host.run.call_args[1]["seal"] == {"transit": {}}


def test_a_drill_fails_on_the_snapshot_of_a_rebuilt_cluster(host, monkeypatch):
    selection = mock.Mock(warnings=["old"], check_not_empty=mock.Mock(side_effect=RaftError("rebuilt")))
    monkeypatch.setattr(inputs, "local_snapshot", lambda options: ("/saved/a.snap", selection))
    monkeypatch.setattr(drill, "as_saved", contextlib.nullcontext)
    host.run.return_value = {"verdict": "passed", "source": ""}
    result = run_drill(host, schedule=None)
    assert (result["failed"], result["report"]["warnings"]) == (True, ["old"])


@pytest.mark.parametrize(("verdict", "kind"), [("failed", RaftError), ("refused", Refused), ("archive_only", Refused)])
def test_a_migration_tells_a_bad_copy_from_an_unsuitable_host(host, verdict, kind):
    host.run.return_value = {"verdict": verdict, "reason": "why", "result": {}}
    with pytest.raises(RaftError, match="on n1, why") as error:
        migration.open_copy(host, "n1", None, mock.Mock(new=run_inputs()), "a.snap", {})
    assert error.type is kind
