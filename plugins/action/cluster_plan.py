# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of cluster_plan: builds a playbook's plan from the inventory and the state of the servers."""

from __future__ import annotations

import os
import typing as t

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils._ephemeral import in_execution_environment
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules.cluster_plan import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import (
    Templated,
    Values,
    run_module,
    use_controller,
    with_api_defaults,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._forked import preload
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.generated import GeneratedFiles
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.local import (
    HostsWithLocalDefaults,
    WithLocalDefaults,
    without_role_defaults,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.templates import check_templates
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.unknown import ignored_variable_warnings
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.variables import used_by
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import jobs
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.policies import with_needed_policies
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import step

PLANNING_STEPS = ("read", "plan", "verify")  # These steps return a new plan. The other steps use the existing one.

# Every playbook begins with this plugin, which Ansible imports before it starts any worker. These modules run for each server.
preload("raft_gate", "raft_info", "raft_join", "raft_unseal")


class ActionModule(ActionBase):  # type: ignore[misc]
    """Runs one planning step on the controller."""

    spec: t.ClassVar[Values] = SPEC

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        result: Values = super().run(tmp, task_vars)
        values = task_vars or {}
        self._generated = GeneratedFiles() if in_execution_environment() else None
        _result, options = self.validate_argument_spec(argument_spec=self.spec)
        given = WithLocalDefaults(values["inventory_hostname"], Templated(without_role_defaults(values), self._templar.template))
        earlier = t.cast(PlanResult, given.get("holdfast_plan") or {})
        if not options.get("playbook") and not earlier:
            return {**result, "failed": True, "msg": "there is no plan of this cluster: run the playbook from its beginning"}
        plan = Plan(
            playbook=options.get("playbook") or earlier["playbook"],
            variables=RunVariables(given),
            groups=values["groups"],
            hostvars=HostsWithLocalDefaults(values["hostvars"]),
            play_hosts=values["ansible_play_hosts"],
            initial_hosts=values["ansible_play_hosts_all"],
            environment=os.environ,
            check_mode=bool(self._task.check_mode),
            result=options.get("result", {}),
        )
        try:
            if options["step"] in PLANNING_STEPS and earlier.get("playbook") != plan.playbook:
                self._check_variables(plan, values)
            return {**result, "changed": False, **self._run_step(plan, options["step"], earlier, use_controller(self, values))}
        except (AnsibleError, RaftError) as exc:
            return {**result, "failed": True, "msg": with_needed_policies(str(exc), plan.playbook)}
        except OSError as exc:
            return {**result, "failed": True, "msg": f"{exc.filename} cannot be used: {exc.strerror}. Remove the cause, and run again"}

    def _check_variables(self, plan: Plan, values: Values) -> None:
        """Warn about ignored variables. Raise RaftError if one that the playbook uses cannot be templated for a host of the play.

        The task receives only the first host's variables, merged with the play's, so those of the other hosts are merged here.
        """
        first, names = values["inventory_hostname"], used_by(plan.playbook)
        if plan.rotates_seal_key:
            names |= used_by("build")
        of_first = values["hostvars"].raw_get(first)
        of_play = {name: value for name, value in values.items() if name not in of_first}
        if self._generated and plan.playbook not in jobs.CONFIGURING:  # A secret that it generates must not stop a recovery.
            names -= {"holdfast_config"}
        for host in plan.play_hosts:
            of_host = values if host == first else {**of_play, **values["hostvars"].raw_get(host)}
            for warning in ignored_variable_warnings(of_host):
                self._display.warning(warning)  # Ansible shows equal warnings once.
            check_templates(self._templar, host, of_host, names)

    def _run_step(self, plan: Plan, name: str, earlier: PlanResult, values: Values) -> Values:
        def run(module: str, tolerate: bool = False, **options: t.Any) -> Values:
            api = plan.api() if name in PLANNING_STEPS else earlier["api"]
            return run_module(
                self,
                values,
                module,
                tolerate,
                **with_api_defaults(module, options, {**api, "token": plan.variables.text("holdfast_token")}),
            )

        if name in ("read", "plan"):
            # This comes first, because describing the servers also templates the variables that this playbook does not use.
            jobs.check_generated(plan, run, self._generated.paths() if self._generated else ())
            jobs.check_home(plan, run)
        # The previous play has validated the run, and the files that it checked may have changed since.
        validated = name != "read" and earlier.get("playbook") == plan.playbook
        if name in PLANNING_STEPS and not validated and (fault := first_error(plan)):
            raise RaftError(fault)
        function = step(plan.playbook, name)
        found = dict(function(plan, run, earlier)) if function else {}
        if name == "plan" and in_execution_environment():
            jobs.check_planned_keys(plan, t.cast(PlanResult, found))
            jobs.mark_new_home(plan, run, t.cast(PlanResult, found))
        if name == "show" and not found["key_fault"]:
            jobs.mark_home(plan, run)
        return {"versions": earlier.get("versions", []), **plan.described(), **found} if name in PLANNING_STEPS else found
