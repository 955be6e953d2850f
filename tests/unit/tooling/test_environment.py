# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the Makefile sets up .venv, and of the Python versions and build tools that it may use."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
import venv

import pytest
import tomllib
import yaml
from packaging.requirements import Requirement

from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.install_holdfast import OTHER_PYTHONS
from roles.holdfast_node.files.build_archive import NEWEST_PYTHON_MINOR
from tools import checkout, untested_python
from tools.checkout import ROOT
from tools.ci.pythons import VERSIONS

BUILD_CONSTRAINTS = "roles/holdfast_node/files/build-constraints.txt"
FAKE_PYTHON = """#!/bin/sh
case "$*" in
  "-m venv .venv")
    mkdir -p .venv/bin && touch .venv/pyvenv.cfg
    for name in python python3; do ln -sf "{path}" .venv/bin/$name; done
    for name in pip ruff lint-imports; do ln -sf "$PWD/fake-pip" .venv/bin/$name; done ;;
  *getsitepackages*) echo .venv ;;
  *base_prefix*) echo "{path}" ;;
  *untested_python*) echo "checked the version" ;;
  *tools.local_make*) echo "callback: $ANSIBLE_STDOUT_CALLBACK."; exit ${{PLAYBOOK_STATUS:-0}} ;;
  *tools.ci.skips*) cat ;;
  *pytest*) exit ${{TEST_STATUS:-0}} ;;
esac
"""
FAKE_PIP = """#!/bin/sh
echo "pip: user=$PIP_USER constraint=$PIP_CONSTRAINT build=$PIP_BUILD_CONSTRAINT"
exit ${PIP_STATUS:-0}
"""


@pytest.fixture(autouse=True)
def _checkout(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Enter a checkout with the fake interpreters `python3` and `other`."""
    monkeypatch.chdir(tmp_path)
    names = ["Makefile", "requirements/dev.txt", "node/pyproject.toml", "roles/holdfast_node/files/requirements.lock"]
    checkout.copy(names, tmp_path)
    programs = {name: FAKE_PYTHON.format(path=tmp_path / name) for name in ("python3", "other")}
    for name, script in {**programs, "fake-pip": FAKE_PIP}.items():
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o700)


def make(*arguments: str, fails: bool = False, **variables: str) -> str:
    environment = {"PATH": f"{os.getcwd()}:{os.environ['PATH']}", **variables}
    done = subprocess.run(["make", *arguments], env=environment, capture_output=True, text=True, check=False)
    assert bool(done.returncode) == fails, done.stdout + done.stderr
    return done.stdout


def python_of_venv() -> str:
    return pathlib.Path(".venv/bin/python").resolve().name


def test_another_python_gives_a_new_environment() -> None:
    make("cluster")
    pathlib.Path(".venv/old-package").touch()
    assert "Installing holdfast" in make("cluster", "PYTHON=other")
    assert python_of_venv() == "other"
    assert not os.path.exists(".venv/old-package")
    make("cluster", "PYTHON=python3")
    assert python_of_venv() == "python3", "the name does not mean the program in .venv"


def test_python_may_be_set_in_the_environment() -> None:
    make("cluster")
    assert "pip:" not in make("status", PYTHON="missing")
    make("cluster", PYTHON="other")
    assert python_of_venv() == "other"


def test_later_commands_keep_the_chosen_python() -> None:
    make("cluster", "PYTHON=other")
    assert "pip:" not in make("status") + make("status", "PYTHON=other") + make("status", PYTHON="python3")
    make("status", "PYTHON=missing", fails=True)
    assert "pip:" in make("status", "--what-if=requirements/dev.txt")
    assert python_of_venv() == "other"


@pytest.mark.parametrize("python", ["python3", ".venv/bin/python", sys.executable, os.path.realpath(sys.executable)])
def test_an_activated_environment_is_not_replaced_by_its_own_python(python: str) -> None:
    venv.create(".venv", symlinks=True)
    pathlib.Path(".venv/bin/.plays").touch()
    search = f"{os.getcwd()}/.venv/bin:{os.environ['PATH']}"
    assert "Setting up" not in make("plays", f"PYTHON={python}", PATH=search)


@pytest.mark.parametrize(
    ("target", "failing"), [("cluster", "PIP_STATUS"), ("cluster", "PLAYBOOK_STATUS"), ("test", "TEST_STATUS")]
)
def test_the_python_version_is_checked_only_after_a_failure(target: str, failing: str) -> None:
    assert "checked the version" in make(target, f"{failing}=1", fails=True)
    assert "checked the version" not in make(target)


def test_only_an_untested_python_is_named_as_the_cause(capsys: pytest.CaptureFixture[str]) -> None:
    version = f"3.{sys.version_info.minor}"
    untested_python.main(version)
    assert capsys.readouterr().err == ""
    untested_python.main("3.9")
    assert f"The likely cause is Python {version}," in capsys.readouterr().err


def test_each_run_of_pip_has_the_build_constraints_and_ignores_the_user_setting() -> None:
    output = make("venv", "dist", PIP_USER="1", PIP_CONSTRAINT="mine.txt")
    runs = [line for line in output.splitlines() if line.startswith("pip:")]
    assert runs == [f"pip: user=0 constraint=mine.txt {BUILD_CONSTRAINTS} build= {BUILD_CONSTRAINTS}"] * 5


@pytest.mark.parametrize(
    ("variables", "callback"),
    [
        ({}, "holdfast.raft.brief"),
        ({"ANSIBLE_STDOUT_CALLBACK": "yaml"}, "holdfast.raft.brief"),
        ({"ANSIBLE_STDOUT_CALLBACK": "community.general.yaml", "VERBOSE": "1"}, "default"),
        ({"ANSIBLE_STDOUT_CALLBACK": "minimal"}, "minimal"),
    ],
)
def test_a_callback_of_a_hidden_collection_is_replaced(variables: dict[str, str], callback: str) -> None:
    assert f"callback: {callback}." in make("status", fails=False, **variables)


def requirements_in(path: str) -> list[Requirement]:
    lines = (line.partition("#")[0].strip() for line in (ROOT / path).read_text().splitlines())
    return [Requirement(line) for line in lines if line]


@pytest.mark.parametrize("path", ["requirements/dev.in", "requirements/dev.txt"])
@pytest.mark.parametrize("version", VERSIONS)
def test_each_python_gets_one_ansible_core_that_supports_it(path: str, version: str) -> None:
    supported = {"2.19": ("3.11", "3.12", "3.13"), "2.22": ("3.13", "3.14", "3.15")}
    pins = [pin for pin in requirements_in(path) if pin.name == "ansible-core"]
    (pin,) = [pin for pin in pins if not pin.marker or pin.marker.evaluate({"python_version": version})]
    series = str(pin.specifier).removeprefix("==").rpartition(".")[0]
    assert version in supported[series]


def test_all_lists_of_tested_pythons_agree() -> None:
    assert f"\nTESTED_PYTHONS := {' '.join(VERSIONS)}\n" in (ROOT / "Makefile").read_text()
    workflow = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())
    assert workflow["jobs"]["fast"]["strategy"]["matrix"]["python"] == list(VERSIONS)
    assert list(OTHER_PYTHONS) == [f"python{version}" for version in reversed(VERSIONS)]
    assert VERSIONS[-1] == f"3.{NEWEST_PYTHON_MINOR}" == (ROOT / ".python-version").read_text().strip()


def test_each_build_tool_has_an_upper_bound() -> None:
    build_system = tomllib.loads((ROOT / "node/pyproject.toml").read_text())["build-system"]
    server_tools = [Requirement(line) for line in build_system["requires"]]
    other_tools = requirements_in(BUILD_CONSTRAINTS)
    needed_by_hatchling = {"packaging", "pathspec", "pluggy", "tomli", "tomlkit", "trove-classifiers"}
    assert {tool.name for tool in server_tools} >= needed_by_hatchling
    assert {tool.name for tool in other_tools} >= {"setuptools", "wheel", "packaging", "editables"}
    assert [tool for tool in server_tools + other_tools if tool.specifier.contains("99999")] == []


def test_ansible_starts_without_a_warning_of_the_pinned_libraries() -> None:
    program = pathlib.Path(sys.executable).with_name("ansible-playbook")
    done = subprocess.run([program, "--version"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True)
    assert done.stderr == ""
