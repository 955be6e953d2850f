# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that holdfast_report_file is this run's result, however the run ends, and hides what the console hides."""

from __future__ import annotations

import time

import pytest
from framework.single_server import HOLDFAST, SingleServer
from framework.small_site import RESULT, Site

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.versions import CORE

CONFIGURE = {"ansible.builtin.import_playbook": "holdfast.raft.configure"}
FAILING = {"hosts": "all", "gather_facts": False, "tasks": [{"ansible.builtin.fail": {"msg": "no base system"}}]}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with SingleServer(HOLDFAST, tmp_path_factory.mktemp("server")) as server:
        yield server


@pytest.fixture
def site(tmp_path, server):
    return Site(tmp_path, server)


def test_a_play_before_the_import_fails(site):
    before = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    has_failed, result = site.play(site.write("site.yml", [FAILING, CONFIGURE]))
    assert (has_failed, result["failed"], result["written"], result["playbooks"]) == (True, True, [], [])
    assert [error["message"] for error in result["errors"]] == ["no base system"]
    assert result["started"] >= before


def test_tags_skip_our_tasks_and_a_later_file_cannot_be_loaded(site):
    first = site.write("first.yml", [CONFIGURE])
    second = site.write("second.yml", [{"hosts": "all", "roles": ["missing"]}])
    has_failed, result = site.play(first, second, "--tags", "other")
    assert (has_failed, result["failed"], result["written"], result["playbooks"]) == (True, True, [], [])


def test_a_skipped_cluster_is_a_warning(site):
    site.variables["holdfast_config"] = [{"path": "sys/mounts/apps", "data": {"type": "kv"}}]
    plays = [{**CONFIGURE, "vars": {"holdfast_group": group}} for group in ("missing", "holdfast")]
    has_failed, result = site.play(site.write("site.yml", plays))
    assert (has_failed, result["failed"], result["playbooks"]) == (False, False, ["configure"])
    assert ["no host in the group missing" in warning for warning in result["warnings"]] == [True]


def test_encrypted_variables_hide_text_but_misdirect_nothing(site):
    """The values are a part of the file's path, of a declared path, and of the names of results and fields."""
    secrets = site.write("group_vars/all/vault.yml", {"user": "deploy", "a": "written", "b": "changed", "c": "begun"})
    assert site.run("ansible-vault", "encrypt", secrets).returncode == 0
    site.variables["holdfast_config"] = [{"path": "sys/mounts/deploy", "data": {"type": "kv"}}]
    has_failed, result = site.play("holdfast.raft.configure")
    assert (has_failed, result["failed"], result["changed"], result["playbooks"]) == (False, False, True, ["configure"])
    assert result["written"] == ["sys/mounts/$REDACTED$" if CORE >= (2, 22) else "sys/mounts/deploy"]
    assert list(site.directory.rglob("result.json")) == [site.directory / RESULT]
