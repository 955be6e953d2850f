# SPDX-License-Identifier: GPL-3.0-or-later
"""Helpers that build a run's inputs from a one-line inventory, and the module results that its steps read."""

from __future__ import annotations

import dataclasses
import typing as t
from unittest import mock

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import ModuleResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.run_inputs import RunInputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import runner
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import (
    find_playbook,
    find_step,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.step_refusals import on_all_paths
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import as_returned, named

HOSTS: dict[str, dict[str, t.Any]] = {name: {} for name in ("n1", "n2", "n3")}
HOME = "/home/ada"
URLS = [f"https://n{number}:8200" for number in (1, 2, 3)]
# The result of preflight for a running cluster.
JUDGED: ModuleResult = {
    "seal_errors": {},
    "product": "holdfast",
    "initialized": True,
    "automatic": False,
    "seal_type": "",
    "stuck": [],
    "nothing_due": False,
    "has_leader": True,
    "leader": "",
    "roles": {},
    "versions": [],
    "certificates_due": False,
    "restarting": [],
    "postponed_restarts": [],
    "without_data": [],
    "unsealing": [],
    "joining": [],
    "called": {},
    "shares": True,
    "token": True,
    "urls_to_call": URLS,
}


def run_inputs(
    playbook: str = "build", limit: t.Sequence[str] = (), env: t.Mapping[str, str] | None = None, **given: t.Any
) -> RunInputs:
    """Return a run's inputs for three servers in the group holdfast.

    `hosts` gives other host variables, and `groups` other groups. All remaining arguments act as extra variables (-e).
    """
    hosts, groups = given.pop("hosts", HOSTS), given.pop("groups", {})
    check_mode, result = given.pop("check_mode", False), given.pop("result", {})
    groups = {"holdfast": [host for host in hosts if not any(host in others for others in groups.values())], **groups}
    here = [host for host in next(filter(None, groups.values()), []) if not limit or host in limit]
    return RunInputs(
        playbook=find_playbook(playbook),
        variables=RunVariables({"holdfast_home": f"{HOME}/prod", **given}),
        groups={"all": list(hosts), **groups},
        hostvars=hosts,
        play_hosts=here,
        initial_hosts=here,
        environment=env or {},
        check_mode=check_mode,
        result=result,
        as_written=hosts.__getitem__,
    )


def step(playbook: str, name: str):
    """Return the function of a playbook's step."""
    return on_all_paths(find_step(find_playbook(playbook), name).function)


def run_step(inputs, name, plan, run_module, generated=(), **other_inputs):
    """Run a step with its checks, but without the lock. `generated` has the files that lookups have created."""
    files = mock.NonCallableMagicMock(paths=lambda: set(generated))
    with mock.patch.object(runner, "take_lock"):
        return runner.run_step(dataclasses.replace(inputs, **other_inputs), name, plan, run_module, files)


def members(*names: str) -> ModuleResult:
    """Return a raft_info result for a cluster with these members."""
    rows = [
        {
            "node_id": name,
            "address": f"{name}:8201",
            "api_address": f"https://{name}:8200",
            "voter": True,
            "healthy": True,
        }
        for name in names
    ]
    return {
        "members": rows,
        "nodes": [],
        "membership_error": "" if names else "nobody leads",
        "leader": URLS[0],
        "sealed": [],
    }


UNRECORDED = {"statuses": [], "update_record": None, "read_kind_obstacle": ""}


class Servers:
    """A fake module runner that returns preset results and records its calls.

    `statuses` has the `nodes` for read_statuses. By default no server leads, and the call is not recorded.
    Likewise, the cluster has no record of its history by default, and the run has a service token.
    """

    def __init__(self, **answers: t.Any) -> None:
        self.answers, self.asked = answers, list[tuple[str, ModuleResult]]()

    def __call__(self, module: str, tolerate: bool = False, **options: t.Any) -> ModuleResult:
        name, options = named(module, options)
        if name not in self.answers and name in UNRECORDED:
            return UNRECORDED[name]
        self.asked.append((name, options))
        found = self.answers[name]
        found = found.pop(0) if isinstance(found, list) else found
        if isinstance(found, RaftError):
            raise found
        return as_returned(name, found)
