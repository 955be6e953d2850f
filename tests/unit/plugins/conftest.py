# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures: a fake cluster behind TLS, and a way to run a module in this process."""

from __future__ import annotations

import functools
import hashlib
import json
import os
import pathlib
import sys
import typing as t
from contextlib import ExitStack
from unittest import mock

import pytest
from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._base import overrides
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.tests.unit.plugins import refusals, sync_watch
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_clock import Clock
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab, make_tls

FIXTURES = pathlib.Path(__file__).parent / "fixtures"
KEY_STORE_MODULES = ("raft_bootstrap", "raft_rekey")  # They take keys from a key store, which masks nothing.
CACHED_SCRYPT = functools.lru_cache(hashlib.scrypt)
CONNECTION = ("BAO_ADDR", "VAULT_ADDR", "BAO_TOKEN", "VAULT_TOKEN", "BAO_CACERT", "VAULT_CACERT", "BAO_SKIP_VERIFY")


class ModuleFailed(Exception):
    """An error that represents a call to fail_json. `result` holds its arguments."""

    def __init__(self, result: dict[str, t.Any]) -> None:
        super().__init__(result["msg"])
        self.result = result


class ModuleEnded(Exception):
    def __init__(self, result: dict[str, t.Any]) -> None:
        super().__init__()
        self.result = result


def run_module(main: t.Callable[[], None], params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    """Run a module in this process and return its result, or raise ModuleFailed.

    A refusal must also hold on the other paths that refusals.py lists.
    """
    try:
        return _run_once(main, params, check)
    except ModuleFailed as failure:
        module = main.__module__.rpartition(".")[2]
        for options, check_mode in refusals.other_paths(module, params, check, failure.result):
            with refusals.unrecorded():
                try:
                    _run_once(main, options, check_mode)
                    is_refused = False
                except ModuleFailed as other:
                    is_refused = not other.result.get("changed")
            added = sorted(set(options) - set(params))
            assert is_refused, f"{module} does not refuse ({check_mode=}, {added=}): {failure}"
        raise


def _check_masked(main: t.Callable[[], None], module: basic.AnsibleModule) -> None:
    """Assert that a module masks each token and unseal key that it has sent to a fake server."""
    if main.__module__.endswith(KEY_STORE_MODULES):
        return
    for lab in Lab.running:
        assert lab.secrets <= module.no_log_values, "the module has sent a secret that it does not mask"


def _run_once(main: t.Callable[[], None], params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    def end(self: basic.AnsibleModule, **result: t.Any) -> t.NoReturn:
        _check_masked(main, self)
        raise ModuleEnded(basic.remove_values(result, self.no_log_values))

    def fail(self: basic.AnsibleModule, msg: str, **result: t.Any) -> t.NoReturn:
        if (crash := sys.exc_info()[1]) and "exception" in result and not isinstance(crash, RaftError):
            raise crash  # Otherwise a crash could pass for the refusal that a test expects.
        _check_masked(main, self)
        raise ModuleFailed(basic.remove_values({"msg": msg, **result}, self.no_log_values))

    for lab in Lab.running:
        lab.secrets.clear()
    if hasattr(main, "function"):  # It is a StepFunction.
        return main.run(params, check)
    arguments = {"ANSIBLE_MODULE_ARGS": {**params, "_ansible_check_mode": check, "_ansible_diff": True}}
    with ExitStack() as stack:
        stack.enter_context(mock.patch.object(basic, "_ANSIBLE_ARGS", json.dumps(arguments).encode()))
        if hasattr(basic, "_ANSIBLE_PROFILE"):
            stack.enter_context(mock.patch.object(basic, "_ANSIBLE_PROFILE", "legacy"))
        stack.enter_context(mock.patch.object(basic.AnsibleModule, "exit_json", end))
        stack.enter_context(mock.patch.object(basic.AnsibleModule, "fail_json", fail))
        try:
            main()
        except ModuleEnded as ended:
            return ended.result
    raise AssertionError("the module neither ended nor failed")


@pytest.fixture(autouse=True)
def no_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in CONNECTION:
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def override_notices(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Provide the warnings about the checks that a module has overridden."""
    notices: list[str] = []
    monkeypatch.setattr(overrides, "warn", notices.append)
    return notices


@pytest.fixture(scope="session")
def system_ca(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return make_tls(tmp_path_factory.mktemp("system")) / "ca.pem"


@pytest.fixture(autouse=True)
def cheap_cryptography(
    request: pytest.FixtureRequest, system_ca: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Compute each scrypt hash once, and load one CA instead of the system's, which slow tests need for pip."""
    monkeypatch.setattr(hashlib, "scrypt", CACHED_SCRYPT)
    if not request.node.get_closest_marker("slow"):
        monkeypatch.setenv("SSL_CERT_FILE", str(system_ca))


@pytest.fixture(scope="session")
def tls(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Provide ca.pem, server.pem (127.0.0.1 and localhost), named.pem (holdfast.test only) and their keys."""
    return make_tls(tmp_path_factory.mktemp("tls"))


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    """Give the plugins a clock on which waiting takes no real time."""
    fake = Clock()
    fake.install(monkeypatch)
    return fake


@pytest.fixture
def lab(tls: pathlib.Path, clock: Clock) -> t.Iterator[Lab]:
    """Provide a lab for fake servers, and stop them all afterwards."""
    place = Lab(tls, clock)
    Lab.running.append(place)
    yield place
    Lab.running.remove(place)
    place.stop()


@pytest.fixture(scope="session")
def transcripts() -> list[dict[str, t.Any]]:
    return t.cast("list[dict[str, t.Any]]", json.loads((FIXTURES / "transcripts.json").read_text()))


@pytest.fixture(autouse=True)
def shared_checks(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check every sync and repeat every refusal of a fast test."""
    if not request.node.get_closest_marker("slow"):
        monkeypatch.setattr(os, "fsync", sync_watch.checked_sync)
        monkeypatch.setattr(refusals, "are_repeated", True)
