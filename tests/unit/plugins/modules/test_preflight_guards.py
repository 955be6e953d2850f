# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of preflight's refusals with their overrides, and with facts that it cannot learn."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.overrides import CHECKS
from ansible_collections.holdfast.raft.tests.unit.plugins.building import IDS
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import RAFT
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import all_checks_except, failing

OVERRIDES = {"override": list(CHECKS), "allow_ephemeral": True}
STATIC = {"static": {"disabled": False, "fingerprints": {"a": "b"}, "key_name": ""}}
DEVICE = {"type": "file", "path": "file", "options": {"file_path": "/var/log/audit.log"}}


def use_openbao(build, seal_type="shamir"):
    build.options["servers"] = ["OpenBao"]
    for node in build.lab.nodes.values():
        node.holdfast = False
        node.seal_type = seal_type


@pytest.mark.parametrize("leave_sealed", [False, True])
@pytest.mark.parametrize(
    ("host", "server", "options", "error"),
    [
        ({"present": False}, {"sealed": True}, {}, "n3 is sealed"),
        ({"state": False}, {"cluster": None, "sealed": True}, {}, "n3 is a voter of this cluster already"),
        ({"node_id": "renamed"}, {}, {}, "the inventory calls it renamed"),
        ({"node_id": "renamed", "state": False}, {}, {}, "the inventory calls it renamed"),
        ({}, {"holdfast": False}, {}, "this playbook installs servers of holdfast"),
        ({}, {}, {"servers": ["holdfast 1.0.0"]}, "no older version can follow"),
        ({}, {}, {"token": "s.revoked", "token_file": ""}, "this needs a token"),
        ({}, {}, {"token": "s.revoked", "token_file": "", "recovery": True}, "this needs a token"),
    ],
)
def test_no_override_lifts_these_refusals(build, host, server, options, error, leave_sealed):
    build.pending("n2")
    build.hosts["n3"].update(host)
    vars(build.lab.nodes["n3"]).update(server)
    build.options = {**OVERRIDES, **options, "leave_sealed": leave_sealed}
    with failing(error):
        build.run()


@pytest.mark.parametrize(
    ("key_count", "new_defaults", "options", "error", "waits"),
    [
        (3, True, {}, "", False),
        (2, True, {}, "", True),
        (0, True, OVERRIDES, "", True),
        (3, True, {"leave_sealed": True}, "", True),
        (2, False, OVERRIDES, "needs the unseal keys", False),
        (2, True, {**OVERRIDES, "recovery": True}, "needs the unseal keys", False),
    ],
)
def test_no_restart_leaves_a_server_sealed_by_surprise(build, key_count, new_defaults, options, error, waits):
    build.keep({"keys_base64": build.cluster.shares[:key_count], "root_token": build.cluster.token})
    build.hosts["n2"].update(restart=True, new_defaults=new_defaults)
    build.options = options
    with failing(error):
        result = build.run()
        assert (result["postponed_restarts"], result["restarting"]) == ((["n2"], []) if waits else ([], ["n2"]))


@pytest.mark.parametrize(("status", "fails"), [(204, False), (404, False), (500, True), (502, True), (0, True)])
def test_the_leaders_seal_is_tested_for_all_servers(build, status, fails):
    use_openbao(build, "transit")
    build.lab.nodes["n1"].responses[f"{RAFT}/bootstrap/challenge"] = (status, ["no key"] if status >= 400 else None)
    build.pending()
    assert list(build.run()["seal_errors"]) == (list(IDS) if fails else [])


def test_the_seal_that_protects_the_data_cannot_be_left_out(build):
    use_openbao(build, "static")
    build.cluster.state = build.cluster.seal.state(kind="static")
    for host in build.hosts.values():
        host["seal"] = {"configured": STATIC, "wanted": {}, "missing": []}
    with failing("static.*Nothing was changed"):
        build.run()


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"override": all_checks_except("seal_change")}, "holdfast_override=seal_change"),
        ({"override": ["seal_change"]}, ""),
    ],
)
def test_another_transit_key_needs_its_override(build, options, error):
    use_openbao(build, "transit")
    build.cluster.state = build.cluster.seal.state(kind="transit")
    old, new = ({"transit": {"disabled": False, "fingerprints": {}, "key_name": name}} for name in ("old", "new"))
    for host in build.hosts.values():
        host["seal"] = {"configured": old, "wanted": new, "missing": []}
    build.options.update(options)
    with failing(error):
        build.run()


@pytest.mark.parametrize(
    ("enabled_devices", "error", "error_with_force"),
    [
        ((200, {"data": {}}), "", ""),
        ((200, {"data": {"file/": DEVICE}}), "file/.*Nothing was changed", "file/.*Nothing was changed"),
        ((403, ["permission denied"]), "a token that may read sys/audit", ""),
        ((500, ["it broke"]), "it broke", "it broke"),
        (None, "cannot be read without a leader", ""),
    ],
)
def test_a_new_audit_device_must_not_conflict_with_an_enabled_one(build, enabled_devices, error, error_with_force):
    use_openbao(build)
    build.options["audit_devices"] = json.dumps([DEVICE])
    for node_id, node in build.lab.nodes.items():
        build.hosts[node_id].update(restart=True, audit_blocks={"configured": [], "added": ["file/"]})
        node.responses["sys/audit"] = enabled_devices
        node.sealed = enabled_devices is None
    build.options["override"] = all_checks_except("audit_conflict")
    with failing(error):
        build.run()
    for options in ({"override": ["audit_conflict"]}, {"override": [], **OVERRIDES}):
        build.options.update(options)
        with failing(error_with_force):
            build.run()


def test_a_recovery_must_trust_unmanaged_servers(build):
    build.options = {**OVERRIDES, "recovery": True, "installs": False}
    assert build.run()["unsealing"] == list(IDS)
    build.options["tls_server_name"] = "other.test"
    with failing("The recovery needs the API"):
        build.run()


@pytest.mark.parametrize(
    ("host", "options", "error"),
    [
        ({}, {}, "holds unseal keys already"),
        ({}, {"ha_storage": True}, ""),  # The keys may be those of the database.
        ({}, {"servers": ["OpenBao 2.3.0"]}, "a new cluster needs 2.4"),
        ({"present": False}, {"ha_storage": True}, "not known whether they have a cluster"),
        ({"state": True}, {"servers": ["OpenBao 2.3.0"]}, ""),
    ],
)
def test_stopped_servers_become_a_new_cluster_only_if_all_are_known_to_be_empty(build, host, options, error):
    build.lab.stop()
    for entry in build.hosts.values():
        entry.update(running=False, state=False)
    build.hosts["n3"].update(host)
    build.options = {**OVERRIDES, **options}
    with failing(error):
        assert build.run()["initialized"] == build.hosts["n3"]["state"]


@pytest.mark.parametrize(("status", "error"), [(403, None), (404, None), (500, "it broke")])
def test_a_data_format_that_cannot_be_read(build, status, error):
    build.lab.nodes["n1"].responses[f"{RAFT}/upgrade"] = (status, ["it broke"])
    build.pending()
    build.options = OVERRIDES
    with failing(error):
        assert "old_format" not in build.run()


@pytest.mark.parametrize(
    ("is_sealed", "options", "keeps", "postponed"),
    [
        (True, {"changes_program": True}, True, 3),
        (True, {"changes_program": True, "checks_after_unseal": True}, False, 0),
        (True, {}, False, 0),
        (False, {}, False, 3),
    ],
)
def test_without_a_leader_no_unchecked_restart_is_planned(build, is_sealed, options, keeps, postponed):
    build.pending()
    for node in build.lab.nodes.values():
        node.sealed = is_sealed
        node.responses["sys/leader"] = (200, {"is_self": False, "leader_address": ""})
    build.options = {"repairs": True, **options}
    result = build.run()
    assert (result["keeps_programs"], len(result["postponed_restarts"])) == (keeps, postponed)
