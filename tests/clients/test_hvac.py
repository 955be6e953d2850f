# SPDX-License-Identifier: GPL-3.0-or-later
"""A runner for hvac's unmodified integration tests, from the checkout of version 2.4.0 in HVAC_SOURCE.

For each class, they start an in-memory server by running `vault`, which hvac_suite/vault provides. Tests that need no
unseal keys run again through a standby of a three-server cluster. hvac_suite/failing.yml lists the expected failures.
"""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys
import typing as t
from xml.etree import ElementTree

import pytest
import yaml
from tests.client.ways import OTHER, Cluster

SOURCE = os.environ.get("HVAC_SOURCE", "")
PYTHON = os.environ.get("HVAC_PYTHON", sys.executable)  # Must have the dependencies of hvac's tests.
if not SOURCE:
    pytest.skip("no HVAC_SOURCE names a checkout of hvac", allow_module_level=True)

SUITE = pathlib.Path(__file__).with_name("hvac_suite")
FAILING = {name for names in yaml.safe_load((SUITE / "failing.yml").read_text()).values() for name in names}
AUDIT_LOG = pathlib.Path("/tmp/vault.audit.log")  # The path that hvac's tests use.
ANYWHERE = (
    "v1/test_approle.py",
    "v1/test_integration.py",
    "v1/test_system_backend.py",
    *(f"api/auth_methods/test_{name}.py" for name in ("approle", "jwt", "kubernetes", "oidc", "token")),
    *(f"api/secrets_engines/test_{name}.py" for name in ("identity", "kv_v1", "kv_v2", "pki", "ssh", "transit")),
    *(f"api/system_backend/test_{name}.py" for name in ("audit", "auth", "mount", "policies", "policy", "wrapping")),
)
ALONE = tuple(f"api/system_backend/test_{name}.py" for name in ("health", "init", "key", "leader", "seal"))
WITHOUT_SHARES = "not seal and not rekey and not start_generate_root"
Run = t.Callable[..., None]


def outcomes(report: pathlib.Path) -> dict[str, str]:
    """Map each test that ran (`Class.test`) to its failure message, or to "" if it passed."""
    found: dict[str, str] = {}
    for case in ElementTree.parse(report).iter("testcase"):
        if case.find("skipped") is None:
            # hvac has two classes of this name.
            group = case.attrib["classname"].replace("test_ssh.TestPki", "TestSsh")
            name = f"{group.rpartition('.')[2]}.{case.attrib['name']}"
            found[name] = found.get(name, "") + "".join(
                part.text or "failed" for part in case if part.tag in ("failure", "error")
            )
    return found


@pytest.fixture
def run(environment: dict[str, str], tmp_path: pathlib.Path) -> t.Iterator[Run]:
    """Provide a function that runs a test file and checks that exactly the tests in FAILING fail.

    It uses a copy of the checkout, because the tests write files into it.
    """
    for folder in ("hvac", "tests"):
        shutil.copytree(pathlib.Path(SOURCE, folder), tmp_path / folder)
    search = os.pathsep.join([str(SUITE), os.path.dirname(PYTHON), environment["PATH"]])
    program = OTHER or str(pathlib.Path(sys.executable).with_name("holdfast"))

    def one(file: str, *options: str, **more: str) -> None:
        done = subprocess.run(
            [
                PYTHON,
                "-m",
                "pytest",
                "-q",
                "--tb=short",
                "--junitxml=report.xml",
                *options,
                f"tests/integration_tests/{file}",
            ],
            cwd=tmp_path,
            env={
                **environment,
                "PATH": search,
                "PYTHONPATH": str(SUITE),
                "PYTHONDONTWRITEBYTECODE": "1",
                "CLIENTS_PROGRAM": program,
                **more,
            },
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode in (0, 1), done.stdout + done.stderr
        found = outcomes(tmp_path / "report.xml")
        print(f"{file}: {done.stdout.splitlines()[-1]}")
        assert found, "all were skipped"
        failed = {name: why for name, why in found.items() if why and name not in FAILING}
        assert not failed, "\n\n".join(f"{name}\n{why}" for name, why in failed.items())
        assert OTHER or not [name for name, why in found.items() if name in FAILING and not why], (
            "these pass: take them out of failing.yml"
        )

    was_there = AUDIT_LOG.exists()
    yield one
    if not was_there:
        AUDIT_LOG.unlink(missing_ok=True)


@pytest.mark.parametrize("file", ANYWHERE + ALONE)
def test_hvac_tests_pass_on_a_single_server(run: Run, file: str) -> None:
    run(file)


@pytest.mark.parametrize("file", ANYWHERE)
def test_hvac_tests_pass_through_a_standby(run: Run, file: str, tmp_path: pathlib.Path) -> None:
    cluster = Cluster(tmp_path / "cluster", settings={"unsafe_allow_api_audit_creation": True})
    try:
        cluster.build()
        cluster.serving()
        run(
            file,
            "-p",
            "at_a_standby",
            "-k",
            WITHOUT_SHARES,
            CLIENTS_ADDRESS=cluster.standbys()[0].address,
            CLIENTS_TOKEN=cluster.token,
        )
    finally:
        cluster.close()
