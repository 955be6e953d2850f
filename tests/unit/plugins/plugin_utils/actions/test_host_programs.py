# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the programs that are packed for the hosts, which have no Ansible."""

from __future__ import annotations

import re
import subprocess
import sys
import zipfile

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.host_programs import PACKAGE, SOURCES, pack
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.host_python import ADVICE, explain_old_python


@pytest.mark.parametrize(
    "modules",
    [
        ("_features.drill.host", "_features.drill.inside"),
        ("_features.drill.host", "_features.recover_secrets.extract"),
        ("_features.drill.host", "_features.migrate.copy"),
        ("_features.snapshot.job",),
    ],
)
def test_a_packed_program_needs_only_the_standard_library(modules: tuple[str, ...], tmp_path) -> None:
    program = tmp_path / "program.pyz"
    program.write_bytes(pack(*modules))
    lines = ["import sys", "sys.path.insert(0, sys.argv[1])"]
    lines += [f"from {PACKAGE}.{module} import main" for module in modules]
    subprocess.run([sys.executable, "-I", "-S", "-c", "\n".join(lines), program], check=True)
    with zipfile.ZipFile(program) as archive:
        late_imports = [
            name for name in archive.namelist() if re.search(rb"(?m)^ +from (\.|ansible)", archive.read(name))
        ]
    assert late_imports == []


def test_code_for_hosts_avoids_the_newer_features_that_vermin_overlooks() -> None:
    newer = re.compile(
        r"\.(removeprefix|removesuffix|is_relative_to|with_stem|hardlink_to|bit_count)\(|extra_groups|cancel_futures"
    )
    # These run on the controller.
    sources = [path for path in SOURCES.rglob("*.py") if path.parent.name not in ("configure", "export_config")]
    assert sources
    assert [path.name for path in sources if newer.search(path.read_text(encoding="utf-8"))] == []


@pytest.mark.parametrize(
    ("result", "is_old"),
    [
        ({"module_stderr": '  File "<stdin>", line 3\nSyntaxError: future feature annotations is not defined\n'}, True),
        ({"module_stdout": "    ^\r\nSyntaxError: invalid syntax\r\n"}, True),
        ({"msg": "Ansible requires Python 3.8 or newer on the target. Current version: 3.7.16"}, True),
        ({"msg": "ansible-core requires a minimum of Python version 3.8. Current version: 3.7.16"}, True),
        ({"msg": "the installer failed:\nSyntaxError: invalid syntax", "invocation": {}}, False),
        ({"module_stderr": "sudo: a password is required"}, False),
    ],
)
def test_an_old_python_gets_advice_instead_of_a_traceback(result: dict, is_old: bool) -> None:
    failure = {"failed": True, **result}
    assert explain_old_python(failure) == ({"failed": True, "changed": False, "msg": ADVICE} if is_old else failure)
