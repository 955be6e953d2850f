# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of product detection and of the versions that the playbooks will install."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import kind_of, rekey_path
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.installation import check_oldest

NEW, OLD = "sys/rotate/root", "sys/rekey"


@pytest.mark.parametrize(
    ("version", "more", "product", "path"),
    [
        ("0.2.0", {"commit_date": "", "build_date": "", "removed_from_cluster": False}, "holdfast", NEW),
        ("1.19.2+holdfast.0.10.0", {"commit_date": "", "removed_from_cluster": False}, "holdfast", NEW),
        ("2.6.2", {"commit_date": ""}, "OpenBao", NEW),
        ("2.0.0-HEAD", {"commit_date": ""}, "OpenBao", NEW),
        ("2.5.5", {"build_date": "2026-06-01T00:00:00Z"}, "OpenBao", NEW),
        ("2.5.5", {"build_date": "2026-06-01T00:00:00Z", "storage_type": "postgresql"}, "OpenBao", NEW),
        ("2.4.4", {"build_date": "2025-11-24T00:00:00Z"}, "OpenBao", NEW),
        ("2.0.1", {"build_date": "2024-09-03T00:00:00Z"}, "OpenBao", OLD),
        ("2.0.1", {"build_date": "2025-12-26T02:10:41Z", "storage_type": "inmem"}, "Vault", OLD),
        ("2.0.1", {"build_date": "", "removed_from_cluster": False}, "Vault", OLD),
        ("2.1.0+ent", {"build_date": ""}, "Vault", OLD),
        ("1.15.6", {"build_date": "2024-02-28T00:00:00Z"}, "Vault", OLD),
    ],
)
def test_the_product_is_detected_from_the_seal_status(
    version: str, more: dict[str, t.Any], product: str, path: str
) -> None:
    status = {"type": "shamir", "sealed": False, "version": version, "storage_type": "raft", **more}
    assert (getattr(kind_of(status), "name", ""), rekey_path(status)) == (product, path)


@pytest.mark.parametrize(("server", "needed"), [("OpenBao 2.3.2", "2.4"), ("Vault 1.9.10", "1.10")])
def test_a_release_that_is_too_old_is_refused(server: str, needed: str) -> None:
    check_oldest(["OpenBao 2.4.0", "OpenBao 2.10.0-beta1", "Vault 1.10.0+ent", "holdfast"])
    with pytest.raises(Refused, match=f"{server}, and a new cluster needs {needed} or later; nothing was changed"):
        check_oldest([server])
