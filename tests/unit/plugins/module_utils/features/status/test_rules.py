# SPDX-License-Identifier: GPL-3.0-or-later
"""Table-driven tests of the diagnosis. tests/playbooks/test_diagnosis.py tries it on real clusters."""

from __future__ import annotations

import dataclasses
import json
import re
import shlex

import pytest
from framework import ROOT
from framework.next_steps import SHELL_SYNTAX

from ansible_collections.holdfast.raft.plugins.module_utils._base.address import host_of
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.record import Record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Server
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.evidence import (
    DeadMount,
    LoginCrl,
    Observation,
    Probe,
    Validity,
)
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.finding import Shell, playbook
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.rules import RULES, diagnose
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.tolerance import failure_tolerance
from ansible_collections.holdfast.raft.plugins.module_utils._http.failures import rejection_in
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import (
    DAY,
    DEAD,
    DOWN,
    EMPTY,
    FOLLOWER,
    LOST,
    NO_LEADER,
    NOW,
    REFUSED,
    SEALED,
    STOPPED,
    URL,
    WRITABLE,
    audited,
    evidence,
)

VAULT = {"product": "Vault", "service": "vault"}
BEHIND = {"member": {"behind": True, "healthy": False}}
NON_VOTER = {"member": {"voter": False, "permanent_non_voter": True}}
ADMITTED = {**DEAD, "voter": False, "permanent_non_voter": False, "last_index": 0}
NO_JOB = {"report": {"snapshot_job_fault": "its host has no active timer"}}
STALE = {"probe": {"client_error": "it lacks the mount a/", "is_stale": True}}
NO_LOGIN = {**LOST, "node": {**DOWN, "error": "the SSH login has failed", "port_state": "route_failed"}}
WIPED = {**STOPPED, "report": {"has_data": False}}
HANGING = {**LOST, "node": {**DOWN, "error": "no response in time", "port_state": "stalled"}, "probe": {}}
AUTO_SEALED = {"node": {**SEALED["node"], "seal_type": "static"}}
DAMAGED = {**STOPPED, "report": {"log": ["Error: error_code=damaged_data: any words"]}}
FILES_DAMAGED = {"probe": {"file_damage": "raft/snap-1.state: wrong checksum", "file_repairs": 1}}
SOON = {"probe": {"certificate_expiry": NOW + 3 * DAY}}
NAMED = {"probe": {"certificate_names": ["10.0.0.3", "127.0.0.1"]}}
LOCAL_ONLY = {"certificate_names": ["127.0.0.1"]}
WRONG_FILE = {"report": {**LOCAL_ONLY, "certificate_expiry": NOW + 90 * DAY}}
OWN_CA = {"issues_certificates": True, "own_ca": "pki/ca.pem"}
ROTATE = "rotate_certificates -e holdfast_rotate=ca_"
TUNNEL = "https://127.0.0.1:8230"
MOVED = {"member": {**DEAD, "address": "10.9.9.9:8201"}}
MOVED_LEADER = {"member": {"address": "10.9.9.9:8201"}}
UPGRADED = {"node": {"version": "2.6.2", "applied_index": 9}}
LEAVE, MOVE = "shrink -e holdfast_remove=n3 -e holdfast_wipe=false", "(cd DATA_DIR && mkdir before-rejoin-"
REJOIN = [LEAVE, "systemctl stop holdfast", MOVE, "build"]
SEAL_TEST = "[WARN] core.autoseal: failed to decrypt seal health test value"
RECOVER = "recover_quorum -e holdfast_confirm=prod"


def with_ca(days_left, lifetime=3650, **controller):
    end = NOW + days_left * DAY
    authorities = [{"name": "root", "is_root": True, "start": end - lifetime * DAY, "end": end}]
    server = {"probe": {"authorities": authorities}}
    if days_left < 0:
        server = untrusted("certificate has expired", authorities=authorities)
    return {"controller": {**OWN_CA, **controller}, **dict.fromkeys(URL, server)}


def untrusted(error: str, **probe: object) -> dict[str, object]:
    return {"node": {**DOWN, "error": error, "untrusted": True, "rejection": rejection_in(error)}, "probe": probe}


def exited(error: str) -> dict[str, object]:
    return {**STOPPED, "report": {"log": [f"Error: {error}"]}}


def advertising(address: str, port: str = "open") -> dict[str, object]:
    return {"n3": {"member": {"api_address": address}}, "observed": {"probes": {address: Probe(port)}}}


def scheduled(record: Record | None, has_schedule: bool = True) -> dict[str, object]:
    return {"observed": {"snapshots": record}, "controller": {"has_schedule": has_schedule}}


def stored(age: int, error: str = "") -> Record:
    return Record(every=3600, stored=int(NOW) - age, error=error)


def cannot_reach(*names: str) -> dict[str, object]:
    connections = {url.replace("8200", "8201"): "timed out" if name in names else "" for name, url in URL.items()}
    return {"report": {"pid": 1, "connections": connections}}


def autopilot(**state: object) -> dict[str, object]:
    return {"observed": {"view": dataclasses.replace(evidence().observed.view, **state)}}


def valid(**days: tuple[float, float]) -> dict[str, object]:
    found = (Validity(kind, "pki/", "root", NOW + start * DAY, NOW + end * DAY) for kind, (start, end) in days.items())
    return {"observed": {"validities": tuple(found)}}


def login_crl(next_update: float) -> dict[str, object]:
    return {"observed": {"login_crls": (LoginCrl("auth/cert/crls/ca", next_update),)}}


def hindered(kind: str, *commands: str, pid: int = 7, **report: object) -> dict[str, object]:
    fault = {"kind": kind, "cause": "a", "remedy": "b", "commands": commands}
    return {"report": {"pid": pid, "obstacles": [fault], **report}}


def edited(node_id: str = "n3", **changes: object) -> dict[str, object]:
    next_start = {
        "edited": True,
        "listening": ["[::]:8200", "[::]:8201"],
        "listeners": ["https://0.0.0.0:8200", "tcp://:8201"],
        "seals": [],
        "seal_keys_edited": False,
    }
    return {"report": {"pid": 7, "node_id": node_id, "data_dir": "/data", "next_start": next_start | changes}}


BAO = {"product": "OpenBao"}
MISSES_LEADER = cannot_reach()
MISSES_LEADER["report"]["connections"]["https://10.9.9.9:8201"] = "Connection refused"
NO_RECEIVER = {**VAULT, **audited(n3={"socket/": REFUSED})}
NO_RESTART = ["restart_would_fail n3"]
OLD_KEY = edited("n1", edited=False, seal_keys=["old"])
SECOND_LEADER = {"node": {"is_leader": True, "leader_address": URL["n3"]}}
SURVIVOR = {"report": {"lost_members": ["n1", "n2"]}}
WITHOUT_N3 = {"n1": {"report": {"lost_members": ["n3"]}}}
EAST = {"expected": {"zone": "east"}}
WEST = {"expected": {"zone": "west", "non_voter": True}}
SITES = {"n1": EAST, "n2": WEST | NON_VOTER, "n3": WEST | NON_VOTER, "controller": {"active_zone": "east"}}
CUT_OFF = WEST | {"member": NON_VOTER["member"] | BEHIND["member"]}


def zones(*names: str) -> dict[str, object]:
    return {host: {"expected": {"zone": name}} for host, name in zip(URL, names)}


# The facts, the findings as "rule server", and the beginning of each command.
CASES = {
    "healthy": ({}, [], []),
    "two leaders, and the old one is asked": (
        {"n3": SECOND_LEADER | SURVIVOR | MOVED},
        ["two_leaders "],
        [RECOVER],
    ),
    "two leaders, and an old member is still lost": (
        {"n2": LOST, "n3": SECOND_LEADER | SURVIVOR},
        ["two_leaders "],
        [f"{RECOVER} -e holdfast_remove=n2"],
    ),
    "two leaders without a record": ({"n3": SECOND_LEADER | MOVED}, ["two_leaders "], []),
    "two leaders without an inventory": ({"inventory": False, "n3": SECOND_LEADER}, ["two_leaders "], []),
    "two leaders that were both recovered": ({**WITHOUT_N3, "n3": SECOND_LEADER | SURVIVOR}, ["two_leaders "], []),
    "one leader at two addresses": ({"n3": {"node": {"is_leader": True}}}, [], []),
    "a retired host leads": (
        {
            "n1": {"report": {"lost_members": ["a", "b"]}},
            "controller": {"retired_leaders": ["n4"], "retired": {"n4": "a", "n5": "b", "n6": "c"}},
        },
        ["two_leaders "],
        [f"{RECOVER} -e holdfast_remove=n4,n5"],
    ),
    "only the old side leads": (
        {"n3": SEALED | SURVIVOR},
        ["old_leader "],
        ["systemctl stop holdfast   # on n1", "systemctl stop holdfast   # on n2"],
    ),
    "an old member is never unsealed": (
        {**WITHOUT_N3, "n2": SEALED, "n3": SEALED | {"member": None}},
        ["former_member n3", "sealed n2", "two_voters "],
        [RECOVER, "unseal --limit n1,n2"],
    ),
    "an old member was wiped": ({**WITHOUT_N3, "n3": EMPTY | {"member": None}}, ["not_joined n3"], ["build"]),
    "an old member has joined again": (WITHOUT_N3, [], []),
    "a voter that is marked as a non-voter": (
        {"n1": {"member": {"permanent_non_voter": True}}},
        ["no_vote n1"],
        ["build"],
    ),
    "three zones": (zones("a", "b", "c"), [], []),
    "two zones": (zones("a", "a", "b"), ["zone_has_quorum "], []),
    "a standby site": (SITES, [], []),
    "one standby is cut off": (SITES | {"n3": CUT_OFF}, ["no_log n3"], []),
    "the standby site is cut off": (
        SITES | {"n2": CUT_OFF, "n3": CUT_OFF},
        ["no_log n2", "no_log n3", "no_standby "],
        [],
    ),
    "an interrupted switchover": (
        SITES | {"n2": WEST, "n3": WEST},
        ["unwanted_vote "],
        ["build -e holdfast_confirm=prod   # only if"],
    ),
    "the active site is lost": (
        SITES | {"n1": EAST | LOST, "observed": NO_LEADER},
        ["quorum_lost "],
        ["recover_quorum -e holdfast_remove=n1 -e holdfast_active_zone=west --check"],
    ),
    "healthy, without an inventory": ({"inventory": False}, [], []),
    "healthy, asked at one address": ({"inventory": False, "hosts": ["n2"]}, [], []),
    "healthy, with a planned non-voter": ({"n3": {**NON_VOTER, "expected": {"non_voter": True}}}, ["two_voters "], []),
    "healthy behind a load balancer": (
        {name: {"member": {"api_address": "https://lb:443"}} for name in URL}
        | {"observed": {"probes": {"https://lb:443": Probe()}}},
        [],
        [],
    ),
    "healthy, while autopilot is silent": ({"n2": {"member": {"healthy": None}}}, [], []),
    "a firewall rejects the controller": ({"n3": STOPPED | edited()}, ["port_blocked n3"], []),
    "starting, and not listening yet": ({"n3": STOPPED | edited(listening=[])}, ["stopped n3"], ["build"]),
    "data of root": ({"n3": STOPPED | hindered("host", "chown", pid=0)}, ["cannot_start n3"], ["chown", "build"]),
    "port taken, in a restart loop": (
        {"n3": {**STOPPED, "probe": {}, **hindered("port")}},
        ["cannot_start n3"],
        ["build   # only if"],
    ),
    "port taken by a TLS server": (
        {"n3": untrusted("self-signed") | hindered("port", pid=0)},
        ["cannot_start n3"],
        ["build"],
    ),
    "unreadable key": ({"n3": hindered("host", "chmod")}, NO_RESTART, ["chmod"]),
    "new certificate without its key": (
        {"n3": hindered("installed", certificate_expiry=NOW + 90 * DAY)},
        NO_RESTART,
        ["build"],
    ),
    "data deleted while running": ({"n3": hindered("data")}, NO_RESTART, REJOIN),
    "data deleted on two servers": (
        {"n2": hindered("data"), "n3": hindered("data")},
        ["restart_would_fail n2", *NO_RESTART],
        ["snapshot"],
    ),
    "audit directory replaced": ({"n3": hindered("stale")}, NO_RESTART, ["rolling_restart"]),
    "disabled unit": ({"n3": hindered("warning", "enable")}, ["restart_in_doubt n3"], ["enable"]),
    "harmless edit": ({"n3": edited()}, [], []),
    "edited node ID": ({"n3": edited("other"), **VAULT}, NO_RESTART, []),
    "edited port": ({"n3": edited(listeners=["https://:8200", "tcp://:9201"])}, NO_RESTART, ["build"]),
    "TLS switched off": ({"n3": edited(listeners=["http://:8200", "tcp://:8201"])}, NO_RESTART, ["build"]),
    "only loopback": ({"n3": edited(listeners=["https://127.0.0.1:8200", "tcp://:8201"])}, NO_RESTART, ["build"]),
    "behind a proxy": ({"n3": edited(listening=["127.0.0.1:8200"], listeners=["http://127.0.0.1:8200"])}, [], []),
    "seal removed": ({"n3": {**edited(), "node": {"seal_type": "static"}}}, NO_RESTART, ["build"]),
    "seal mistyped": ({"n3": {**edited(seals=["statik"]), "node": {"seal_type": "static"}}}, NO_RESTART, ["build"]),
    "seal added": ({"n3": edited(seals=["static"])}, NO_RESTART, ["build"]),
    "seal key replaced": ({"n1": OLD_KEY, "n3": edited(seal_keys=["new"], seal_keys_edited=True)}, NO_RESTART, []),
    "seal key rotated": ({"n1": OLD_KEY, "n3": edited(seal_keys=["new", "old"], seal_keys_edited=True)}, [], []),
    "seal key unconfirmed": ({"n3": edited(seal_keys=["new"], seal_keys_edited=True)}, ["restart_in_doubt n3"], []),
    "never initialised": (
        {"n1": EMPTY, "n2": EMPTY, "n3": EMPTY, "observed": NO_LEADER},
        ["not_initialized "],
        ["build"],
    ),
    "no token here": (
        {"controller": {"missing_files": ["/init.json"]}, "observed": {"view": None, "membership_status": 403}},
        ["missing_files "],
        [],
    ),
    "a token without permission": (
        {"observed": {"view": None, "membership_status": 403}},
        ["membership_unreadable "],
        [],
    ),
    "a login that fails, and a sealed server": (
        {"n3": SEALED, "observed": {"view": None, "membership_status": 403, "login_error": "it failed"}},
        ["sealed n3", "login_failed "],
        ["unseal"],
    ),
    "foreign keys": ({"controller": {"wrong_keys": ["the unseal keys in /k"]}}, ["wrong_keys "], []),
    "sealed": ({"n3": SEALED}, ["sealed n3"], ["unseal"]),
    "all sealed": (
        {"n1": SEALED, "n2": SEALED, "n3": SEALED, "observed": NO_LEADER},
        ["sealed n1", "sealed n2", "sealed n3"],
        ["unseal"],
    ),
    "sealed, with key holders": (
        {"n3": SEALED, "controller": {"key_holders": True}},
        ["sealed n3"],
        ["unseal -e holdfast_partial=true"],
    ),
    "sealed despite auto-unseal": (
        {**VAULT, "n3": {"node": {**SEALED["node"], "seal_type": "transit"}}},
        ["sealed n3"],
        ["systemctl restart vault", "unseal"],
    ),
    "stopped": ({"n3": STOPPED}, ["stopped n3"], ["build"]),
    "two unmanaged servers stopped": (
        {**VAULT, "n1": FOLLOWER, "n2": STOPPED, "n3": STOPPED, "observed": NO_LEADER},
        ["stopped n2", "stopped n3"],
        ["systemctl start vault   # on n2", "systemctl start vault   # on n3", "unseal"],
    ),
    "killed for memory": (
        {"n3": {**SEALED, "report": {"log": ["Failed with result 'oom-kill'."]}}},
        ["out_of_memory n3"],
        ["unseal"],
    ),
    "killed for memory long ago": ({"n3": {"report": {"log": ["Failed with result 'oom-kill'."]}}}, [], []),
    "hanging": (
        {"n3": HANGING},
        ["not_responding n3"],
        ["systemctl stop holdfast   # on n3, only if it hangs", "build"],
    ),
    "slow, while the leader hears from it": ({"n3": {**HANGING, "member": {}}}, ["not_responding n3"], []),
    "old keys after a restore": (
        {"n3": {**HANGING, "node": {**DOWN, "error": "500: decryption failed: cipher: message authentication failed"}}},
        ["not_responding n3"],
        ["systemctl stop holdfast   # on n3", "build"],
    ),
    "the wrong scheme": (
        {**{name: {"node": {**DOWN, "error": "400"}} for name in URL}, "observed": NO_LEADER},
        ["not_responding n1", "not_responding n2", "not_responding n3"],
        [],
    ),
    "two voters are sealed despite auto-unseal": (
        {"n2": AUTO_SEALED, "n3": AUTO_SEALED},
        ["sealed n2", "sealed n3"],
        ["systemctl stop holdfast   # on n2", "build"],
    ),
    "a sealed voter is needed for the quorum": (
        {"n2": AUTO_SEALED, "n3": LOST},
        ["unreachable n3", "sealed n2"],
        ["shrink"],
    ),
    "all data is lost": (
        {"n1": EMPTY, "n2": EMPTY, "n3": EMPTY, "observed": NO_LEADER, "controller": {"has_keys": True}},
        ["not_initialized "],
        [],
    ),
    "damaged data": ({"n3": DAMAGED}, ["damaged_data n3"], REJOIN),
    "damaged files of a running server": ({"n3": FILES_DAMAGED}, ["damaged_files n3"], REJOIN),
    "damaged files on two servers": (
        {"n2": FILES_DAMAGED, "n3": FILES_DAMAGED},
        ["damaged_files n2", "damaged_files n3"],
        ["snapshot"],
    ),
    "damaged files beside a stopped server": (
        {"n2": STOPPED, "n3": FILES_DAMAGED},
        ["damaged_files n3", "stopped n2"],
        ["snapshot", "build"],
    ),
    "damage that the host sees too": ({"n3": FILES_DAMAGED | hindered("data")}, ["damaged_files n3"], REJOIN),
    "repaired files": ({"n3": {"probe": {"file_repairs": 2}}}, ["files_repaired n3"], []),
    "damaged data, and no leader": (
        {"n2": DAMAGED, "n3": STOPPED, "observed": NO_LEADER},
        ["damaged_data n2", "stopped n3"],
        ["build"],
    ),
    "damaged long ago": (
        {"n3": {**STOPPED, "report": {"log": [*DAMAGED["report"]["log"], *["ready"] * 8]}}},
        ["stopped n3"],
        ["build"],
    ),
    "quorum loss with PostgreSQL": (
        {"n1": LOST, "n2": LOST, "observed": NO_LEADER, "controller": {"in_database": True}},
        ["quorum_lost "],
        [],
    ),
    "out of descriptors": (
        {"n3": {**LOST, "probe": {}, "report": {"pid": 7, "open_files": 1024, "open_files_limit": 1024}}},
        ["out_of_descriptors n3"],
        ["prlimit --pid 7 --nofile=65536"],
    ),
    "one host lost": (
        {"n3": LOST},
        ["unreachable n3"],
        ["shrink -e holdfast_remove=n3   # only if n3 is lost for good"],
    ),
    "cut off from the controller only": ({"n3": {**LOST, "member": {}}}, ["unreachable n3"], []),
    "two hosts lost": (
        {"n1": LOST, "n2": LOST, "n3": SEALED, "observed": NO_LEADER},
        ["quorum_lost "],
        ["recover_quorum -e holdfast_remove=n1,n2 --check   # only if"],
    ),
    "two logins fail, and the third server is sealed": (
        {"n1": NO_LOGIN, "n2": NO_LOGIN, "n3": SEALED, "observed": NO_LEADER},
        ["unreachable n1", "unreachable n2", "sealed n3"],
        ["unseal --limit n3"],
    ),
    "two logins fail, and the third server has no leader": (
        {"n1": NO_LOGIN, "n2": NO_LOGIN, "observed": NO_LEADER},
        ["quorum_lost "],
        ["recover_quorum -e holdfast_remove=n1,n2 --check"],
    ),
    "a firewall rejects the controller at the leader": ({"n1": STOPPED | {"member": {}}}, ["port_blocked n1"], []),
    "two servers wiped": (
        {"n1": WIPED, "n2": EMPTY, "observed": NO_LEADER},
        ["quorum_lost "],
        ["recover_quorum --check"],
    ),
    "one lost and one stopped": (
        {"n1": LOST, "n2": STOPPED, "observed": NO_LEADER},
        ["stopped n2", "unreachable n1"],
        ["build --limit n2,n3"],
    ),
    "a first server that waits for its key holders": (
        {"n1": SEALED, "n2": EMPTY, "n3": EMPTY, "observed": NO_LEADER},
        ["not_joined n2", "not_joined n3", "sealed n1"],
        ["unseal --limit n1"],
    ),
    "an election after the leader has stopped": (
        {"n1": STOPPED, "observed": NO_LEADER},
        ["stopped n1", "no_leader "],
        ["build"],
    ),
    "two servers wiped, and the survivor sealed": (
        {"n1": WIPED, "n2": WIPED, "n3": SEALED, "observed": NO_LEADER},
        ["not_joined n1", "not_joined n2", "sealed n3"],
        ["unseal --limit n3"],
    ),
    "all hosts lost": ({"n1": LOST, "n2": LOST, "n3": LOST, "observed": NO_LEADER}, ["quorum_lost "], []),
    "no survivor": ({"n1": LOST, "n2": WIPED, "n3": EMPTY, "observed": NO_LEADER}, ["quorum_lost "], []),
    "all addresses changed": (
        {"n1": FOLLOWER, "observed": NO_LEADER},
        ["no_leader "],
        ["recover_quorum -e holdfast_recover_despite_quorum=true --check"],
    ),
    "every leader fails": (
        {
            **VAULT,
            "n1": {**FOLLOWER, "report": {"errors": ["core: post-unseal setup failed: no audit"]}},
            "observed": NO_LEADER,
        },
        ["no_active_server "],
        [*["systemctl restart vault"] * 3, "unseal"],
    ),
    "a leader has failed earlier": (
        {"n2": {"report": {"errors": ["core: post-unseal setup failed: no audit"]}}},
        [],
        [],
    ),
    "two clusters": (
        {"n3": {"node": {"cluster_id": "other", "version": "1.0"}, "member": DEAD}},
        ["other_cluster n3"],
        [f"{LEAVE}   # only if it belongs", *REJOIN[1:]],
    ),
    "came back empty": ({"n3": EMPTY}, ["empty_member n3"], [LEAVE, "build"]),
    "admitted without data": (
        {"n3": {"node": {**SEALED["node"], "threshold": 3}, "member": ADMITTED}},
        ["unfinished_join n3"],
        ["shrink -e holdfast_remove=n3   # only if it needs a restart", "grow"],
    ),
    "a non-voter with auto-unseal that was admitted without data": (
        {"n3": {"node": {**AUTO_SEALED["node"], "threshold": 0}, "member": {**ADMITTED, **NON_VOTER["member"]}}},
        ["unfinished_join n3"],
        ["shrink -e holdfast_remove=n3", "grow"],
    ),
    "a sealed non-voter that a new leader has not heard from": (
        {"n3": {"node": {**SEALED["node"], "threshold": 3}, "member": {**ADMITTED, **NON_VOTER["member"]}}},
        ["sealed n3", "two_voters "],
        ["unseal"],
    ),
    "restarted before it had the data": (
        {**VAULT, "n3": {**EMPTY, "member": ADMITTED}},
        ["unfinished_join n3"],
        ["systemctl stop vault", MOVE, "systemctl start vault", "ansible localhost -m holdfast.raft.raft_join"],
    ),
    "removed before it had the data": (
        {"n3": {**EMPTY, "member": None, "report": {"has_data": True}}},
        ["not_joined n3"],
        ["shrink -e holdfast_remove=n3", "grow"],
    ),
    "stopped and empty": (
        {**VAULT, "n3": WIPED},
        ["empty_member n3"],
        [
            "ansible localhost -m holdfast.raft.raft_peer",
            "systemctl start vault",
            "ansible localhost -m holdfast.raft.raft_join",
        ],
    ),
    "removed and sealed": (
        {"n3": {"node": {**SEALED["node"], "removed": True}, "member": None}},
        ["removed n3"],
        REJOIN[1:],
    ),
    "removed without noticing": (
        {"product": "OpenBao", "n3": {"member": None}},
        ["removed n3"],
        ["systemctl stop openbao", MOVE, "build"],
    ),
    "a member under another name and address": (
        {**VAULT, "n3": {"member": {"node_id": "x", "address": "x:8201", "api_address": "https://x:8200"}}},
        ["unknown_member "],
        [],
    ),
    "an empty member that only its host can identify": (
        {**VAULT, "n3": {**EMPTY, "member": {**DEAD, "node_id": "x", "address": "x:1"}, "report": {"node_id": "x"}}},
        ["empty_member n3"],
        ["ansible localhost -m holdfast.raft.raft_peer", "ansible localhost -m holdfast.raft.raft_join"],
    ),
    "an empty member that nobody can identify": (
        {**VAULT, "n3": {**EMPTY, "member": {**DEAD, "node_id": "x", "address": "x:1"}}},
        ["dead_member x", "not_joined n3"],
        ["shrink", "ansible localhost -m holdfast.raft.raft_join"],
    ),
    "a new server without Raft": (
        {"n3": {**EMPTY, "node": {**EMPTY["node"], "storage_type": "pebbledb"}, "member": None}},
        ["not_joined n3"],
        [],
    ),
    "a new host": ({"hosts": list(URL), "n4": STOPPED}, ["not_joined n4"], ["build"]),
    "a removed host that is still listed": ({"hosts": list(URL), "n4": LOST}, ["not_joined n4"], []),
    "a dead member": ({"hosts": ["n1", "n2"], "n3": LOST}, ["dead_member n3"], ["shrink"]),
    "a dead member beside a healthy one that shrink would remove too": (
        {"hosts": ["n1"], "n3": LOST},
        ["dead_member n3", "unknown_member "],
        ["ansible localhost -m holdfast.raft.raft_peer"],
    ),
    "a dead member of an inventory that shrink refuses": (
        {"hosts": ["n1", "n2"], "n3": LOST, "controller": {"can_shrink": False}},
        ["dead_member n3"],
        ["ansible localhost -m holdfast.raft.raft_peer"],
    ),
    "a member that seems dead after this run's change": (
        {"hosts": ["n1", "n2"], "n3": LOST, "controller": {"changes_cluster": True}},
        ["dead_member n3"],
        [],
    ),
    "a dead member, without an inventory": ({"inventory": False, "hosts": ["n1"], "n3": LOST}, ["dead_member n3"], []),
    "a stopped server, without an inventory": (
        {"inventory": False, "n3": STOPPED},
        [f"stopped {URL['n3']}"],
        ["build"],
    ),
    "a healthy member that is not listed": ({"hosts": ["n1", "n2"]}, ["unknown_member "], []),
    "a member that nobody vouches for": (
        {"inventory": False, "hosts": ["n1"], "n3": {"member": {"healthy": None}}},
        ["health_unknown "],
        [],
    ),
    "stale standbys": (
        {"n2": STALE, "n3": STALE},
        ["standby_failing n2", "standby_failing n3"],
        ["rolling_restart --limit n2,n3"],
    ),
    "a missed data key": (
        {**VAULT, "n3": {"node": {"lacks_data_key": True}, "member": {"healthy": False}}},
        ["data_key_missing n3"],
        ["rolling_restart --limit n3"],
    ),
    "a standby with errors": (
        {"n3": {"probe": {"client_error": "status 500"}}},
        ["standby_failing n3"],
        ["rolling_restart --limit n3   # only if the cause is corrected"],
    ),
    "a stale standby that would not come back": (
        {"n3": STALE | hindered("host", "chmod")},
        [*NO_RESTART, "standby_failing n3"],
        ["chmod", "rolling_restart --limit n3   # only if"],
    ),
    "a stale non-voter": (SITES | {"n3": SITES["n3"] | STALE}, ["standby_failing n3"], ["rolling_restart --limit n3"]),
    "stale for lack of the log": ({"n3": STALE | BEHIND}, ["no_log n3"], []),
    "no log": ({"n3": BEHIND}, ["no_log n3"], []),
    "unhealthy": ({"n3": {"member": {"healthy": False}}}, ["unhealthy n3"], []),
    "moved": ({"n3": MOVED}, ["old_address n3"], ["build"]),
    "not moved, but upgraded to a version without heartbeats": (
        {**BAO, "service": "openbao", "n1": {"node": {"applied_index": 9}}, "n3": MOVED | UPGRADED},
        ["mixed_versions "],
        ["rolling_restart"],
    ),
    "moved, on OpenBao": (
        {"product": "OpenBao", "n3": MOVED},
        ["old_address n3"],
        [LEAVE, "systemctl stop openbao", MOVE, "build"],
    ),
    "a moved leader": (
        {**BAO, "n1": MOVED_LEADER, "n2": MISSES_LEADER, "n3": MISSES_LEADER},
        ["old_address n1"],
        ["systemctl stop openbao", "shrink -e holdfast_remove=n1 -e holdfast_wipe=false", MOVE, "build"],
    ),
    "a moved leader that the quorum needs": (
        {**BAO, "n1": MOVED_LEADER, "n2": MISSES_LEADER, "n3": SITES["n3"]},
        ["old_address n1", "two_voters "],
        ["seal", "recover_quorum"],
    ),
    "a leader that is still reached at its stored address": ({**BAO, "n1": MOVED_LEADER}, [], []),
    "moved, while autopilot calls it healthy": (
        {**VAULT, "n3": {"member": {"api_address": "", "address": "10.9.9.9:8201"}, "probe": {"behind": True}}},
        ["old_address n3"],
        [
            "ansible localhost -m holdfast.raft.raft_peer",
            "systemctl stop vault",
            MOVE,
            "systemctl start vault",
            "ansible localhost",
        ],
    ),
    "no log, and no member to match": (
        {"inventory": False, "n3": {"member": {"api_address": ""}, "probe": {"behind": True}}},
        [f"no_log {URL['n3']}"],
        [],
    ),
    "locked out": (
        {"n3": {**BEHIND, "report": {"log": ["remote error: tls: unrecognized name"]}}},
        ["locked_out n3"],
        ["systemctl stop holdfast", LEAVE, MOVE, "build"],
    ),
    "one of three has no vote": ({"n3": NON_VOTER}, ["needed_vote n3"], ["build"]),
    "one of three has no vote, without an inventory": ({"inventory": False, "n3": NON_VOTER}, ["two_voters "], []),
    "a learner": ({"n3": {"member": {"voter": False}}}, ["needed_vote n3"], []),
    "one of two has no vote": (
        {"hosts": ["n1", "n3"], "n2": {"member": None}, "n3": NON_VOTER},
        ["no_vote n3"],
        ["build"],
    ),
    "one recent election": ({"observed": {"leader_age": 5, "lost_elections": 1}}, [], []),
    "many elections long ago": ({"observed": {"leader_age": 9000, "lost_elections": 9}}, [], []),
    "many elections": ({"observed": {"leader_age": 5, "lost_elections": 3}}, ["frequent_elections "], []),
    "mixed versions": ({"n3": {"node": {"version": "1.0"}}}, ["mixed_versions "], ["upgrade"]),
    "one version from two packages": (
        {name: {"node": {"version": f"2.6.2{suffix}"}} for name, suffix in (("n1", "-1.el9"), ("n2", ""), ("n3", ""))},
        [],
        [],
    ),
    "an interrupted restore": ({"controller": {"unfinished_restore": "/record"}}, ["restore_unfinished "], []),
    "half adopted": (
        {"n3": {"report": {"awaits_adoption": True}}},
        ["adoption_unfinished "],
        ["adopt -e holdfast_confirm=prod"],
    ),
    "a certificate expires": ({"n3": SOON}, ["certificate_expiring n3"], ["build"]),
    "a certificate from elsewhere expires": (
        {
            "n3": {**SOON, "expected": {"certificate_expiry": NOW + 90 * DAY}},
            "controller": {"issues_certificates": True},
        },
        ["certificate_expiring n3"],
        ["rotate_certificates -e holdfast_override=young_certificates"],
    ),
    "a short-lived certificate": ({"n3": SOON, "controller": {"certificate_days": 2}}, [], []),
    "a certificate for ten days": (
        {"n3": {"probe": {"certificate_expiry": NOW + 3 * DAY, "certificate_lifetime": 10 * DAY}}},
        [],
        [],
    ),
    "the last day of ten": (
        {"n3": {"probe": {"certificate_expiry": NOW + DAY, "certificate_lifetime": 10 * DAY}}},
        ["certificate_expiring n3"],
        ["build"],
    ),
    "an own limit counts for any lifetime": (
        {
            "n3": {"probe": {"certificate_expiry": NOW + 3 * DAY, "certificate_lifetime": 10 * DAY}},
            "controller": {"certificate_days": 5},
        },
        ["certificate_expiring n3"],
        ["build"],
    ),
    "a certificate has expired": (
        {**VAULT, "n3": untrusted("certificate has expired", certificate_expiry=NOW - 1)},
        ["certificate_rejected n3"],
        ["systemctl reload vault"],
    ),
    "a certificate for another name": (
        {**VAULT, "n3": untrusted("IP address mismatch")},
        ["certificate_rejected n3"],
        [],
    ),
    "the API address has changed": (
        {
            "n3": {
                **untrusted("IP address mismatch", certificate_names=["localhost"]),
                "expected": {"built_names": ["localhost", host_of(URL["n3"])]},
            }
        },
        ["certificate_rejected n3"],
        ["build -e holdfast_tls_server_name=localhost"],
    ),
    "a certificate is not loaded": (
        {**VAULT, "n3": {**SOON, "report": {"certificate_expiry": NOW + 90 * DAY}}},
        ["certificate_not_loaded n3"],
        ["systemctl reload vault"],
    ),
    "a certificate file lacks the address": (
        {"n3": {**NAMED, **WRONG_FILE}},
        ["certificate_lacks_address n3"],
        ["build"],
    ),
    "the controller's certificate lacks the address too": (
        {"n3": {**NAMED, **WRONG_FILE, "expected": {"built_names": ["other"]}}},
        ["certificate_lacks_address n3"],
        [],
    ),
    "a start would load a certificate without the address": (
        {**VAULT, "n3": {**STOPPED, **WRONG_FILE}},
        ["certificate_lacks_address n3", "stopped n3"],
        [],
    ),
    "a rolling restart would load another server's wrong file": (
        {**VAULT, "n2": {"node": {"version": "2.1"}}, "n3": {**NAMED, **WRONG_FILE}},
        ["certificate_lacks_address n3", "mixed_versions "],
        [],
    ),
    "a rolling restart would install a certificate without the address": (
        {"n3": {**NAMED, "member": {"api_address": "https://127.0.0.1:8200"}, "expected": LOCAL_ONLY}},
        ["wrong_api_addr n3"],
        ["build"],
    ),
    "a certificate has only the service's name": (
        {
            **VAULT,
            "n3": {**STOPPED, "report": {"certificate_names": ["*.example.com"]}},
            "controller": {"server_name": "vault.example.com"},
        },
        ["stopped n3"],
        ["systemctl start vault", "unseal"],
    ),
    "the inventory has a tunnel": (
        {
            "n3": {"node": {"url": TUNNEL}, **WRONG_FILE, "expected": {"built_names": ["127.0.0.1"]}},
            "observed": {"probes": {TUNNEL: Probe(**NAMED["probe"]), URL["n3"]: Probe("refused")}},
        },
        ["certificate_lacks_address n3", "wrong_api_addr n3"],
        [],
    ),
    "a certificate is not installed": (
        {"n3": {"expected": {"certificate_expiry": NOW + 90 * DAY}}},
        ["certificate_not_installed n3"],
        ["build"],
    ),
    "api_addr is the loopback address": (
        advertising("https://127.0.0.1:8200"),
        ["wrong_api_addr n3"],
        ["rolling_restart"],
    ),
    "api_addr lacks TLS": (advertising("http://10.0.0.3:8200"), ["wrong_api_addr n3"], ["rolling_restart"]),
    "api_addr has a closed port": (
        advertising("https://10.0.0.3:8300", "refused"),
        ["wrong_api_addr n3"],
        ["rolling_restart"],
    ),
    "api_addr is in another network": (advertising("https://inside:8200", "silent"), ["unreachable_api_addr n3"], []),
    "one clock is wrong": (
        {"n3": {"node": {"clock_offset": -40}}},
        ["clock_skew n3"],
        ["timedatectl set-ntp true   # on n3"],
    ),
    "the controller's clock is wrong": (
        {name: {"node": {"clock_offset": 500}} for name in URL},
        ["controller_clock "],
        [],
    ),
    "the controller's clock is nearly right": ({name: {"node": {"clock_offset": -10}} for name in URL}, [], []),
    "the CA has over a year left": (with_ca(366), [], []),
    "the CA has under a year left": (with_ca(364), ["api_ca_expiring "], [f"{ROTATE}begin"]),
    "a CA for 30 years has two left": (with_ca(730, lifetime=10950), [], []),
    "a CA for a year has 40 days left": (with_ca(40, lifetime=365), [], []),
    "a CA for a year has 35 days left": (with_ca(35, lifetime=365), ["api_ca_expiring "], [f"{ROTATE}begin"]),
    "the next CA does not sign yet": (
        with_ca(9, ca_stage="switch"),
        ["api_ca_expiring "],
        [f"{ROTATE}switch   # only if"],
    ),
    "the CA's last rotation is unfinished": (
        with_ca(9, ca_stage="finish"),
        ["api_ca_expiring "],
        [f"{ROTATE}switch", f"{ROTATE}finish"],
    ),
    "the CA has expired": (with_ca(-1), ["api_ca_expired "], ["renew_certificates", "build"]),
    "the user's CA has expired": (with_ca(-1, own_ca=""), ["api_ca_expired "], ["build -e holdfast_restart=false"]),
    "the CA of unmanaged servers expires": (
        {**VAULT, **with_ca(9, own_ca="")},
        ["api_ca_expiring "],
        ["systemctl reload vault"] * 3,
    ),
    "our certificate has expired": (
        {"controller": OWN_CA, "n3": untrusted("certificate has expired", certificate_expiry=NOW - 1)},
        ["certificate_rejected n3"],
        ["renew_certificates", "build"],
    ),
    "a certificate is not valid yet": (
        {"n3": untrusted("certificate is not yet valid")},
        ["certificate_rejected n3"],
        ["build"],
    ),
    "the client certificate has expired": (
        {"controller": OWN_CA, "n3": untrusted("sslv3 alert certificate expired")},
        ["certificate_rejected n3"],
        ["renew_certificates", "systemctl stop holdfast   # on n3, only if", "build"],
    ),
    "the server has an old CA for its clients": (
        {"n3": untrusted("tlsv1 alert unknown ca")},
        ["certificate_rejected n3"],
        ["systemctl stop holdfast   # on n3, only if", "build"],
    ),
    "the CA for client certificates has expired": (
        with_ca(-1, requires_client_certificates=True),
        ["api_ca_expired "],
        [*["systemctl stop"] * 3, "renew_certificates", "build"],
    ),
    "an expired CA spoils the next start too": (
        {
            "n3": {
                **with_ca(-1)["n3"],
                "report": {
                    "pid": 7,
                    "obstacles": [{"kind": "installed", "cause": "expired", "remedy": "", "commands": []}],
                },
            }
        },
        ["api_ca_expired "],
        ["build -e holdfast_restart=false   # only if"],
    ),
    "the seal fails": (
        {"n3": {"node": {"seal_warning": "403"}}},
        ["seal_failing n3"],
        ["build   # only if holdfast_seal has new credentials"],
    ),
    "the seal works again": ({"n3": {"node": {"seal_warning": "403"}, "probe": {"seal_error": ""}}}, [], []),
    "the leader's seal fails, and so does a snapshot": (
        {**VAULT, "n1": {"probe": {"seal_error": "403"}}, "observed": {"failed_probes": ["a snapshot: it ended"]}},
        ["seal_failing n1"],
        ["rolling_restart   # only if"],
    ),
    "the seal fails on one host": ({"n3": {"report": {"seal_error": "403"}}}, ["seal_failing n3"], ["build"]),
    "the seal fails in the metrics": ({"n1": {"probe": {"seal_metric_fails": True}}}, ["seal_failing n1"], ["build"]),
    "the seal fails in the log": ({"n1": {"report": {"log": [SEAL_TEST]}}}, ["seal_failing n1"], ["build"]),
    "the seal has recovered in the log": ({"n1": {"report": {"log": [SEAL_TEST, "is now healthy again"]}}}, [], []),
    "the seal has recovered on the host": ({"n1": {"report": {"log": [SEAL_TEST], "seal_error": ""}}}, [], []),
    "the seal keeps a server from starting": (
        {"n3": {**STOPPED, "report": {"errors": ['Error configuring seal "gcpckms": denied']}}},
        ["seal_prevents_start n3"],
        ["build   # only if the seal is repaired"],
    ),
    "the seal has kept a server from starting": (
        {"n3": {**STOPPED, "report": {"errors": ['Error configuring seal "transit": 403'], "seal_error": ""}}},
        ["stopped n3"],
        ["build"],
    ),
    "a mount serves nothing": ({"observed": {"dead_mounts": [DeadMount("auth/a/", "ldap", "x")]}}, ["dead_mount "], []),
    "a host lacks a plugin": (
        {"observed": {"plugins": {"a/": "1"}}, "n1": edited("n1", plugins=["1"]), "n3": edited(plugins=["2"])},
        ["plugin_missing n3"],
        [],
    ),
    "a host has no audit receiver": (NO_RECEIVER, ["audit_unusable n3"], []),
    "a host cannot use one of two audit devices": (
        {**VAULT, **audited(n3={"socket/": REFUSED, "file/": WRITABLE})},
        ["audit_device_failing n3"],
        [],
    ),
    "a sealed namespace": ({**BAO, "observed": {"own_seals": {"team/": True}}}, ["namespace_sealed "], []),
    "a namespace with a seal": ({**BAO, "observed": {"own_seals": {"team/": False}}}, ["namespace_would_seal "], []),
    "no host has a plugin": (
        {"observed": {"plugins": {"a/": "1"}}, "n3": edited(plugins=[])},
        ["plugin_in_doubt "],
        [],
    ),
    "a plugin, without access to the hosts": ({"observed": {"plugins": {"a/": "1"}}}, [], []),
    "an unknown error": ({"observed": {"failed_probes": ["the metrics: 502"]}}, ["probe_failed "], []),
    "an unknown error on a host": ({"n2": {"report": {"failed_probes": ["the log: EIO"]}}}, ["probe_failed n2"], []),
    "the followers are apart": ({"n2": cannot_reach("n3")}, ["no_connection n3"], []),
    "holdfast needs one direction": ({"n2": cannot_reach("n3"), "n3": cannot_reach()}, ["one_way_connection n3"], []),
    "Vault needs both": ({**VAULT, "n2": cannot_reach("n3"), "n3": cannot_reach()}, ["no_connection n3"], []),
    "the host is outside its server's network": ({"n2": cannot_reach("n1", "n2", "n3")}, [], []),
    "a sealed server has no cluster port": ({"n2": cannot_reach("n3"), "n3": SEALED}, ["sealed n3"], ["unseal"]),
    "autopilot names a pair": (autopilot(failure_tolerance=0, disconnected=[["n2", "n3"]]), ["no_connection n3"], []),
    "autopilot names no pair": (autopilot(failure_tolerance=0), ["low_tolerance "], []),
    "the token expires": ({"observed": {"token_ttl": DAY}}, ["token_expiring "], []),
    "audit is blocked": (
        {**VAULT, "observed": {"view": None, "membership_status": 500}},
        ["audit_blocked n1"],
        ["systemctl reload vault"],
    ),
    "a disk is full": ({"n3": {**BEHIND, "probe": {"free_bytes": 0}}}, ["disk_full n3"], []),
    "a full disk has stopped the server": (
        {"n3": {**STOPPED, "report": {"free_bytes": 0}}},
        ["disk_full n3"],
        ["build"],
    ),
    "leases pile up": ({"observed": {"leases": 300_000}}, ["many_leases "], []),
    "no schedule": (scheduled(Record(), has_schedule=False), [], []),
    "the record of the snapshots was not read": (scheduled(None), [], []),
    "a voter has no snapshot job": (
        {**scheduled(stored(60)), "n3": NO_JOB},
        ["snapshot_job_missing n3"],
        ["snapshot_schedule"],
    ),
    "a non-voter has no snapshot job": (
        {**scheduled(stored(60)), "n3": {**NO_JOB, **NON_VOTER, "expected": {"non_voter": True}}},
        ["two_voters "],
        [],
    ),
    "no host has ever had a snapshot job": (
        {**scheduled(Record()), **dict.fromkeys(URL, NO_JOB)},
        ["snapshot_overdue "],
        ["snapshot_schedule"],
    ),
    "one snapshot is late": (scheduled(stored(7100)), [], []),
    "snapshots have stopped": (scheduled(stored(7300)), ["snapshot_overdue "], ["snapshot_schedule"]),
    "snapshots have stopped, and the inventory has no schedule": (
        scheduled(stored(7300), False),
        ["snapshot_overdue "],
        [],
    ),
    "the last snapshot was named by a clock that was ahead": (
        scheduled(stored(-86400)),
        ["snapshot_overdue "],
        ["snapshot_schedule"],
    ),
    "the last leader's clock was slightly ahead": (scheduled(stored(-60)), [], []),
    "the inventory names another target": (
        {**scheduled(stored(60)), "controller": {"has_schedule": True, "snapshot_target": "/elsewhere"}},
        ["snapshot_overdue "],
        ["snapshot_schedule"],
    ),
    "a CA expires": (valid(ca=(-300, 29), crl=(-1, 2)), ["ca_expiring "], []),
    "a short-lived CA is new, and its CRL is about to be rebuilt": (valid(ca=(-3, 20), crl=(-2.51, 0.49)), [], []),
    "a login CRL is out of date": (login_crl(NOW - 1), ["login_crl_outdated "], []),
    "two standbys answer reads": (
        {name: {"probe": {"serves_reads": True}} for name in ("n2", "n3")},
        ["standby_reads "],
        [],
    ),
    "retired servers still run": (
        {"controller": {"retired_states": {"n4": "reading", "n5": "unsealed", "n6": "sealed", "n7": "unknown"}}},
        ["retired_serving n4", "retired_unsealed n5"],
        ["shrink -e holdfast_remove=n4", "shrink -e holdfast_remove=n5"],
    ),
    "a rehearsal has stored snapshots": ({"controller": {"descendants": {"h1": ":s3:a"}}}, ["later_history "], []),
    "a login CRL is current": (login_crl(NOW + 1), [], []),
    "a CRL expires": (valid(ca=(-300, 31), crl=(-2.8, 0.2)), ["crl_expiring "], []),
    "a CA and its CRL have expired": (valid(ca=(-300, -9), crl=(-9, -6)), ["ca_expiring "], []),
    "no snapshot job has run": (scheduled(Record()), ["snapshot_overdue "], ["snapshot_schedule"]),
    "no snapshot was ever stored": (
        scheduled(Record(every=3600, error="403")),
        ["snapshot_overdue "],
        ["snapshot_schedule"],
    ),
    "one snapshot has failed": (scheduled(stored(4000, "403")), ["snapshot_failing "], ["snapshot_schedule"]),
    "snapshots look old by the controller's clock": (
        {**scheduled(stored(9000)), **{name: {"node": {"clock_offset": -8000}} for name in URL}},
        ["controller_clock "],
        [],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_each_fault_has_one_cause_and_its_commands(name: str) -> None:
    facts, expected, commands = CASES[name]
    findings = diagnose(evidence(**facts))
    assert [f"{finding.rule} {finding.server}" for finding in findings] == expected
    lines = [step.as_line() for step in Shell(playbook=str).steps(findings)]
    assert len(lines) == len(commands), lines
    assert all(line.startswith(start) for line, start in zip(lines, commands)), lines
    assert not any(SHELL_SYNTAX.search(command.note) for finding in findings for command in finding.commands), lines
    assert all(finding.cause and finding.remedy for finding in findings)


def test_every_rule_has_a_case_and_a_row_in_the_manual() -> None:
    names = [rule.name for rule in RULES]
    assert {found.split()[0] for _facts, expected, _commands in CASES.values() for found in expected} == set(names)
    page = (ROOT / "docs/reference/findings.md").read_text()
    tables = re.findall(r"(?ms)^\| (Problem|Warning) \|(.*?)\n\n", page)
    rows = [(name, title.lower()) for title, table in tables for name in re.findall(r"(?m)^\| `(\w+)` \|", table)]
    assert sorted(rows) == sorted((rule.name, rule.severity) for rule in RULES)


def test_a_rule_is_hidden_only_by_earlier_ones() -> None:
    for number, rule in enumerate(RULES):
        assert set(rule.hidden_by) <= {earlier.name for earlier in RULES[:number]}, rule.name


@pytest.mark.parametrize(
    ("facts", "tolerance"),
    [
        ({}, 1),
        ({"n3": NO_LOGIN | {"member": {}}}, 1),
        ({"n3": NO_LOGIN}, 0),
        ({**VAULT, "n3": SEALED}, 0),
        ({"n3": SEALED}, 1),  # A sealed holdfast server votes.
        ({"n2": SEALED, "n3": SEALED}, 0),
        ({"n2": cannot_reach("n3")}, 0),
        (autopilot(failure_tolerance=0), 0),
        (autopilot(failure_tolerance=2), 1),
        ({"n3": {**STOPPED, "member": {}}}, 0),
        ({"n3": SOON}, 1),
        ({"n3": FILES_DAMAGED}, 0),
        (NO_RECEIVER, 0),
        ({**VAULT, **audited(n1={"socket/": REFUSED})}, 1),  # The leader still has its connection.
        ({**VAULT, **audited(n3={"socket/": REFUSED, "file/": WRITABLE})}, 1),
        ({"observed": {"plugins": {"a/": "1"}}, "n1": edited("n1", plugins=["1"]), "n3": edited(plugins=[])}, 0),
        ({"n3": {"probe": {"file_repairs": 1}}}, 1),
        ({"n3": {"member": {"healthy": None}}}, 1),
        ({"hosts": ["n1"], "n3": {"member": {"healthy": None}}}, -1),
        ({"observed": NO_LEADER}, -1),
    ],
)
def test_the_failure_tolerance_counts_what_autopilot_has_not_noticed(facts: dict[str, object], tolerance: int) -> None:
    found = evidence(**facts)
    assert failure_tolerance(found, diagnose(found)) == tolerance


@pytest.mark.parametrize(("pairs", "tolerance"), [([], 2), (["ab"], 2), (["ab", "ac"], 1), (["ab", "cd"], 2)])
def test_five_voters_may_survive_a_broken_connection(pairs, tolerance):
    voters = tuple(Server(name, "", voter=True, healthy=True) for name in "abcde")
    assert failure_tolerance(evidence(hosts=[], **autopilot(servers=voters, disconnected=pairs)), []) == tolerance


def test_an_observation_survives_json() -> None:
    observed = evidence(n3=BEHIND).observed
    again = Observation.from_dict(json.loads(json.dumps(dataclasses.asdict(observed))))
    assert (again.view, again.probes[URL["n1"]].certificate_expiry) == (observed.view, NOW + 60 * DAY)


@pytest.mark.parametrize("name", ["prod", "my cluster", "a'; rm -rf / #", "$(id)"])
def test_a_name_stays_text_in_a_command(name: str) -> None:
    _playbook, _flag, value = shlex.split(playbook("shrink", confirm=name).text)
    assert value in (f"holdfast_confirm={name}", json.dumps({"holdfast_confirm": name}))


@pytest.mark.parametrize(
    ("facts", "words"),
    [
        ({"n1": {**FOLLOWER, "report": {"errors": ["a cause"]}}, "observed": NO_LEADER}, "The log of n1 says: a cause"),
        ({"n1": STOPPED, "n2": STOPPED, "observed": NO_LEADER}, "recover_quorum"),
        ({"hosts": ["n1"], "n1": DAMAGED, "observed": NO_LEADER}, "No other server has the data"),
        ({"hosts": ["n1"], "n1": DAMAGED, "observed": NO_LEADER}, "put them back"),
        (
            {"hosts": ["n1"], "n1": DAMAGED, "observed": NO_LEADER, "controller": {"in_database": True}},
            "The secrets are in the database",
        ),
        ({**dict.fromkeys(["n1", "n2", "n3"], DAMAGED), "observed": NO_LEADER}, "playbook rebuild"),
        ({"n1": DAMAGED, "n2": DAMAGED, "n3": FOLLOWER, "observed": NO_LEADER}, "recover_quorum"),
        ({"n3": untrusted("tlsv13 alert certificate required")}, "BAO_CLIENT_CERT"),
        ({"n3": STOPPED | edited()}, "holdfast_proxy: ssh"),
    ],
)
def test_a_finding_has_what_the_operator_needs(facts: dict, words: str) -> None:
    assert all(words in f"{finding.cause} {finding.remedy}" for finding in diagnose(evidence(**facts)) or [None])


@pytest.mark.parametrize("report", [edited(), {"member": {}}], ids=["listening", "not inspected"])
@pytest.mark.parametrize(
    ("url", "port_state", "place"),
    [
        ("https://vault3:8200", "refused_by_ssh", "/etc/hosts"),
        ("https://10.0.0.3:8200", "refused_by_ssh", "firewall"),
        ("https://vault3:8200", "refused_by_proxy", "firewall"),
        ("https://vault3:8200", "closed", "firewall"),
    ],
)
def test_a_tunnel_to_a_name_may_end_on_loopback(monkeypatch, report, url, port_state, place):
    monkeypatch.setitem(URL, "n3", url)
    node = {**STOPPED["node"], "port_state": port_state}
    (finding,) = diagnose(evidence(n3=STOPPED | report | {"node": node}))
    assert [word for word in ("/etc/hosts", "firewall") if word in finding.remedy] == [place]


@pytest.mark.parametrize(("address", "advises_removal"), [(URL["n1"], False), (URL["n3"], True)])
def test_members_behind_a_load_balancer_are_not_to_be_removed(address, advises_removal):
    (finding,) = diagnose(evidence(hosts=["n1", "n2"], n3={"member": {"api_address": address}}))
    assert finding.rule == "unknown_member"
    assert ("shrink" in finding.remedy) is advises_removal
