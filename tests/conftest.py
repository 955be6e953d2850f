# SPDX-License-Identifier: GPL-3.0-or-later
"""Markers that decide where a test runs. They are registered here because ansible-test does not read pytest.ini."""

from __future__ import annotations

import gc
import locale
import os
import pathlib
import sys
import typing as t

import pytest

sys.path.append(str(pathlib.Path(__file__).parent))  # ansible-test does not add it.

from framework import ROOT

LIVE = ROOT / "tests" / "live"
PLAYBOOKS = ROOT / "tests" / "playbooks"
OPEN_FILES_BEFORE_COLLECTION = 100  # Some shells allow only 256.
MARKERS = (
    "slow: takes several seconds, or needs a large program such as promtool; set for every test in tests/playbooks",
    "fast: runs in `make test`, although it is in tests/playbooks",
    "prepared: the fixture `cluster` of this file is already built",
    "root(reason): needs root, and is skipped without it",
    "postgres: needs PostgreSQL; set for every test that uses the fixture `postgres`",
    "live: needs OpenBao or Vault; set for every test in tests/live",
    "gate: a variant of a slow test, or one that takes minutes; runs only in `make gates` and `make nightly`",
    "promise(text): the real test that CI runs for one of the promises about recovery",
)


def _use_english_messages() -> None:
    """Turn off the translations of the C library and of other programs, whose messages the tests compare.

    The rest of the locale stays. A test of another language sets LC_ALL.
    """
    if overriding_locale := os.environ.pop("LC_ALL", ""):
        for name in [name for name in os.environ if name.startswith("LC_")]:
            del os.environ[name]
        os.environ["LANG"] = overriding_locale
    os.environ.pop("LANGUAGE", None)
    os.environ["LC_MESSAGES"] = "C"
    locale.setlocale(locale.LC_MESSAGES, "C")


def pytest_configure(config: pytest.Config) -> None:
    _use_english_messages()
    os.environ.pop("CI", None)  # The guard of CI jobs refuses new keys, and has its own tests.
    gc.set_threshold(100_000)  # Collecting the tests creates many objects, and little garbage.
    for marker in MARKERS:
        config.addinivalue_line("markers", marker)


def pytest_collection_finish() -> None:
    gc.freeze()  # Otherwise each full collection would walk through all modules and tests.


@pytest.fixture(scope="module", autouse=True)
def _close_unused_connections() -> t.Iterator[None]:
    """Collect garbage after each file. A module leaves its connections to its exit, which never comes in a test."""
    yield
    gc.collect()
    gc.freeze()  # Otherwise each collection would walk through the reports and caches of all earlier files.


@pytest.fixture(scope="module", autouse=True)
def _forget_secrets() -> None:
    """Forget the secrets of earlier files. ansible-core 2.22 masks them in the whole process, even a single letter."""
    if secrets := sys.modules.get("ansible.module_utils._internal._secrets"):
        secrets._secret_masker.__init__()


def pytest_runtest_setup() -> None:
    """Close unused connections earlier if the tests of one file have left many."""
    if len(os.listdir("/dev/fd")) > OPEN_FILES_BEFORE_COLLECTION:
        gc.collect()


def pytest_itemcollected(item: pytest.Item) -> None:
    if "postgres" in getattr(item, "fixturenames", ()):
        item.add_marker("postgres")
    if LIVE in item.path.parents:
        item.add_marker("live")
    if PLAYBOOKS in item.path.parents and not item.get_closest_marker("fast"):
        item.add_marker("slow")
    if root := item.get_closest_marker("root"):
        item.add_marker(pytest.mark.skipif(os.geteuid() != 0, reason=root.kwargs["reason"]))
