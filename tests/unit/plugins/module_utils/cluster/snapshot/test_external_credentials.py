# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the mounts that a restore warns of. tests/servers/test_restore_warnings.py reads real mount tables."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.external_credentials import describe

EXTERNAL = "database aws azure gcp ldap openldap ad consul nomad rabbitmq kubernetes terraform mongodbatlas"
SELF_CONTAINED = "kv generic pki transit ssh totp identity cubbyhole system ns_identity ns_system agent_registry"


@pytest.mark.parametrize("mount_type", [*EXTERNAL.split(), "openbao-plugin-secrets-aws", "our-own-plugin"])
def test_a_mount_that_may_act_elsewhere_is_named(mount_type):
    warning = describe({"1": {"path": "team/orders/", "type": mount_type}}, has_unknown=False)
    assert "team/orders/ (" in warning
    assert "recover_secrets" in warning
    assert "unknown" not in warning


@pytest.mark.parametrize("mount_type", [*SELF_CONTAINED.split(), "vault-plugin-secrets-kv"])
def test_a_self_contained_mount_gives_no_warning(mount_type):
    assert describe({"1": {"path": "a/", "type": mount_type}}, has_unknown=False) == ""


@pytest.mark.parametrize("mount_type", ["kv", "database"])
def test_unreadable_mounts_are_reported(mount_type):
    warning = describe({"1": {"path": "a/", "type": mount_type}}, has_unknown=True)
    assert "is unknown whether" in warning
    assert "recover_secrets" in warning
    assert ("a/ (" in warning) is (mount_type == "database")
