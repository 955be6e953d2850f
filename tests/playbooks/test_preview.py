# SPDX-License-Identifier: GPL-3.0-or-later
"""The preview of status, and the example pipeline's verdict on a result."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest
from framework import ROOT
from framework.single_server import HOLDFAST, SingleServer
from framework.small_site import RESULT, Site

PREVIEW = ("holdfast.raft.status", "-e", "holdfast_status_preview=true")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with SingleServer(HOLDFAST, tmp_path_factory.mktemp("server")) as server:
        yield server


@pytest.fixture
def site(tmp_path, server):
    site = Site(tmp_path, server)
    site.variables["ansible_python_interpreter"] = "/none"  # No module can run on the host.
    site.variables["holdfast_node_archive_cache"] = str(tmp_path / "cache")
    return site


def passes_verdict(site: Site) -> bool:
    verdict = ROOT / "examples" / "pipeline" / "ci" / "verdict.py"
    done = subprocess.run([sys.executable, verdict, site.directory / RESULT], capture_output=True, check=False)
    assert b"Traceback" not in done.stderr
    return done.returncode == 0


def test_an_unchanged_inventory_passes_the_verdict_only_if_the_playbook_ran(site):
    has_failed, result = site.play(*PREVIEW)
    assert (has_failed, result["changes"], result["warnings"]) == (False, [], []), result
    assert passes_verdict(site)
    (site.directory / RESULT).write_text(json.dumps({**result, "playbooks": []}))
    assert not passes_verdict(site)
    (site.directory / RESULT).unlink()
    assert not passes_verdict(site)


@pytest.mark.parametrize(
    ("variables", "named"),
    [
        ({"holdfast_audti": []}, "holdfast_audti"),
        ({"holdfast_audit": [{"type": "syslog"}]}, "holdfast_audit"),
        ({"holdfast_release": "openbao 2.7.4"}, "migrate"),
        ({"holdfast_token": "not-a-token"}, "membership"),
    ],
)
def test_a_preview_refuses(site, variables, named):
    site.variables.update(variables)
    has_failed, result = site.play(*PREVIEW)
    assert has_failed
    assert named in result["errors"][0]["message"]
