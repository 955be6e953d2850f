# SPDX-License-Identifier: GPL-3.0-or-later
"""The other paths to a module's refusal. `run_module` repeats each refusal in check mode, and with optional options."""

from __future__ import annotations

import contextlib
import re
from unittest import mock

from ansible.module_utils import basic

from ansible_collections.holdfast.raft.plugins.module_utils._base import overrides
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

# For each module, options that must lift no refusal. A test's own values take precedence.
OPTIONS = {
    "raft_bootstrap": {"unseal": True, "wait": False},
    "raft_join": {"retry": True, "keep_role": True, "non_voter": True, "wait_for": "member", "wait": False},
    "raft_peer": {"wait": False},
    "raft_snapshot": {"backup": False, "reseal_standbys": False, "keys_were_stored": True, "wait": False},
    "raft_dump": {"backup_name": "before", "allow_ephemeral": True},
    "raft_rekey": {"rotate_root_key": True, "allow_ephemeral": True},
    "raft_gate": {"allow_damage": True, "leave_sealed": True},
    "raft_unseal": {"wait": False},
    "preflight": {"allow_ephemeral": True},
    "holdfast_node": {"audit_log_days": 7},
}
TAKES_KEYS = ("raft_join", "raft_snapshot", "raft_dump", "preflight")
KEY_OPTIONS = ("shares", "shares_file", "shares_command")
# The errors that an option is meant to lift.
LIFTED_BY = {
    "allow_damage": "may hold the only good copy",
    "allow_ephemeral": "inside an execution environment",
    "backup": "set backup=false|could not be saved before the restore|no file can be created in",
    "leave_sealed": "has been removed from the cluster",
    "wait": "has been removed from the cluster|is sealed and uses auto-unseal",
    "shares": "give the unseal keys, or unseal it first",
}
# These errors are failed attempts rather than refusals.
FAILED_ATTEMPTS = (
    "timed out",
    r"/(init|update|join|snapshot|demote) answered \d+",
    "arrived damaged or incomplete",
    "No space left on device.; nothing was changed",
    "no leader reached to confirm the join",
    "has not received the data|was restarted before it received the data",
    r"the upload to \S+ ended early",
    "could not be switched to its new configuration",
)
# The refusals that check mode does not make. It sends no key, snapshot or test entry, and downloads no snapshot.
NEEDS_REAL_RUN = {
    # Check mode only warns of these.
    "raft_bootstrap": r"(contains no unseal keys|could not be stored).*nothing was init|job: use shares_command",
    "raft_dump": "holds the state of another cluster|pg_dump failed: server version",
    "raft_join": "must be unsealed before it joins|there is no token: .*No such file",
    "raft_peer": "does not receive the Raft log|has been removed from the cluster",
    "raft_rekey": "does not accept the key shares|no unseal keys that can be used|someone else|Not a directory",
    "raft_snapshot": "the state of another cluster|with other unseal keys|with another key|snapshot: .*No such file",
    "raft_unseal": "there are no unseal keys: .*No such file|encrypted or damaged|refused the unseal keys",
    "holdfast_node": "this server keeps its unit",
}
# These modules are slower, and have no separate code for check mode. One more run covers both paths.
ONE_REPEAT = ("preflight", "holdfast_node")

are_repeated = False  # Tests with real servers also use `run_module`.


def other_paths(module, params, check, failure):
    """Yield the options and the check mode of each run that must fail as this one has."""
    error = failure["msg"]
    if not are_repeated or module not in OPTIONS:
        return
    if failure.get("changed") or re.search("|".join(FAILED_ATTEMPTS), error):
        return
    options = {name: value for name, value in _optional(module, params).items() if not _lists(LIFTED_BY, name, error)}
    options.update(params)
    # With a forecast, check mode assumes that earlier tasks create what is missing.
    is_predicted = params.get("forecast") is None and not _lists(NEEDS_REAL_RUN, module, error)
    if module in ONE_REPEAT:
        yield options, check or is_predicted
        return
    if is_predicted and not check:
        yield params, True
    if options != params:
        yield options, check


def _lists(table, name, error):
    return name in table and re.search(table[name], error)


def _optional(module, params):
    options = dict(OPTIONS[module])
    if module == "raft_peer" and params.get("state") == "absent":
        options["dr_operation_token"] = "dr-token"
    # With force, keys allow the restore of another cluster's snapshot.
    if module in TAKES_KEYS and not params.get("force") and not set(KEY_OPTIONS) & set(params):
        for cluster in _clusters():
            if params.get("token") in (cluster.token, *cluster.newer_tokens):
                options["shares"] = cluster.shares
    return options


def _nodes():
    return [node for lab in Lab.running for node in lab.nodes.values()]


def _clusters():
    return dict.fromkeys(node.cluster for node in _nodes() if node.cluster)


@contextlib.contextmanager
def unrecorded():
    """Hide a run's warnings, requests and pauses from the test. Changes to the cluster stay visible."""
    logs = [log for node in _nodes() for log in (node.requests, node.timeouts)]
    logs += [cluster.authorized for cluster in _clusters()]
    clocks = {lab.clock: lab.clock.elapsed for lab in Lab.running if lab.clock}
    logs += [clock.pauses for clock in clocks]
    lengths = [len(log) for log in logs]
    with mock.patch.object(basic.AnsibleModule, "warn", _ignore), mock.patch.object(overrides, "warn", _ignore):
        yield
    for log, length in zip(logs, lengths):
        del log[length:]
    for clock, elapsed in clocks.items():
        clock.elapsed = elapsed


def _ignore(*_arguments):
    pass
