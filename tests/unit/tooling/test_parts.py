# SPDX-License-Identifier: GPL-3.0-or-later
"""The runner behind `make test` and `make test-slow` reports failures and skips."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys

import pytest

PROGRAM = pathlib.Path(__file__).resolve().parents[3] / "tools" / "ci" / "run_targets.py"
MAKEFILE = f"""
good:
\t@echo fine
bad:
\t@exit 1
hosts:
\t@echo 'replace: skipped, only root can start machines'
units:
\t@"{sys.executable}" -m pytest -q -ra --color=yes -p no:cacheprovider test_example.py
"""


def run(place: pathlib.Path, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    (place / "Makefile").write_text(MAKEFILE)
    (place / "test_example.py").write_text("import pytest\ndef test_one(): pytest.skip('curl is not installed')\n")
    environment = {"PATH": os.environ["PATH"], "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables}
    return subprocess.run(
        [sys.executable, PROGRAM, *arguments], cwd=place, env=environment, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize(
    ("arguments", "variables", "statuses", "code"),
    [
        (["good"], {}, ["passed"], 0),
        (["bad", "good"], {}, ["failed", "not run"], 1),
        (["bad", "good"], {"KEEP_GOING": "1"}, ["failed", "passed"], 1),
        (["--jobs=2", "good", "bad"], {"KEEP_GOING": "1"}, ["passed", "failed"], 1),
    ],
)
def test_target_results_and_exit_status_are_reported(
    tmp_path: pathlib.Path, arguments: list[str], variables: dict[str, str], statuses: list[str], code: int
) -> None:
    done = run(tmp_path, *arguments, **variables)
    assert (re.findall(r"(?m) min  (.+)$", done.stdout), done.returncode) == (statuses, code)
    assert ("fine\n" in done.stdout) == ("passed" in statuses)
    assert "Nothing was skipped." in done.stdout


@pytest.mark.parametrize(
    ("allowed", "unexpected"),
    [
        (None, []),
        ("only root\ncurl is not installed\n", []),
        ("# curl is not installed\n\nonly root\n", ["curl is not installed"]),
        ("", ["only root can start machines", "curl is not installed"]),
    ],
)
def test_unlisted_skips_fail_the_run(tmp_path: pathlib.Path, allowed: str | None, unexpected: list[str]) -> None:
    (tmp_path / "allowed").write_text(allowed or "")
    done = run(tmp_path, "hosts", "units", **({} if allowed is None else {"ALLOWED_SKIPS": "allowed"}))
    summary, _heading, refused = done.stdout.partition("\nSkipped:\n")[2].partition("Install what they need:")
    reasons = ["only root can start machines", "curl is not installed"]
    assert [reason for reason in reasons if reason in summary] == reasons
    assert [reason for reason in reasons if reason in refused] == unexpected
    assert done.returncode == int(bool(unexpected))


def test_a_missing_list_of_skips_is_refused_before_any_test(tmp_path: pathlib.Path) -> None:
    done = run(tmp_path, "good", ALLOWED_SKIPS="nowhere")
    assert (done.returncode, done.stdout, done.stderr) == (
        1,
        "",
        "ALLOWED_SKIPS: cannot read nowhere: No such file or directory\n",
    )
