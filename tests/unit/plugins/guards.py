# SPDX-License-Identifier: GPL-3.0-or-later
"""Helpers for the tables of guards."""

from __future__ import annotations

import contextlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.overrides import CHECKS
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_store import FileKeyStore
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed

# The playbooks' overrides. Each lifts only the refusals that name it.
OVERRIDES = dict.fromkeys(
    ("holdfast_force", "holdfast_take_over", "holdfast_recover_despite_quorum", "holdfast_allow_ephemeral"), True
)


def all_checks_except(name: str) -> list[str]:
    """Return the value of holdfast_override that accepts every other risk."""
    assert name in CHECKS
    return [other for other in CHECKS if other != name]


def expecting(error: str) -> t.ContextManager[object]:
    """Return a context that must raise a RaftError which matches `error`, or nothing if that is empty."""
    return pytest.raises(RaftError, match=error) if error else contextlib.nullcontext()


def failing(error: str) -> t.ContextManager[object]:
    """Return a context in which a module must fail with `error`, or succeed if that is empty."""
    return pytest.raises(ModuleFailed, match=error) if error else contextlib.nullcontext()


def record_owners(key_file: object, *urls: str) -> None:
    """Record whose keys a file has, as raft_bootstrap does."""
    store = FileKeyStore(str(key_file), allow_ephemeral=True)
    store.lock()
    store.claim(urls)
    store.release()
