# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lookup that returns the hosts of a play, and fails if there are none."""

from __future__ import annotations

DOCUMENTATION = r"""
name: cluster_hosts
short_description: Select the hosts of a play, and fail if there are none
version_added: 0.1.0
author:
  - The holdfast developers (@holdfast)
description:
  - Use this lookup in the C(hosts) keyword of a play. Without it, a misspelt or empty group or a missing inventory
    gives a successful run that does nothing.
  - It also fails if C(--limit) excludes every host.
  - If one of the collection's playbooks is imported beside other plays, or with tags or a condition, it is skipped
    instead, like any play without hosts.
  - It also fails if ansible-core is older than this collection supports, because the run would otherwise fail in the
    middle of a change.
options:
  _terms:
    description:
      - The group that must contain hosts, followed by optional groups.
      - An empty name means C(holdfast). If that group has no hosts, it means C(openbao) or C(vault), provided that only
        one of them has hosts.
    type: list
    elements: str
    required: true
  planned:
    description: A key of the plan that M(holdfast.raft.cluster_plan) made in an earlier play, such as C(restarting).
      The play runs on the hosts listed under that key, in that order. The list may be empty.
    type: str
    version_added: 0.2.0
"""

EXAMPLES = r"""
- name: Do something on every server
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', 'holdfast', 'holdfast_retired') }}"

- name: Do something on the servers that restart
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting') }}"
"""

RETURN = r"""
_raw:
  description: A pattern that matches the hosts.
  type: list
  elements: str
"""

import contextlib
import functools
import pathlib
import re
import typing as t

from ansible.errors import AnsibleLookupError
from ansible.inventory.manager import InventoryManager, split_host_pattern
from ansible.module_utils.common.yaml import yaml_load
from ansible.plugins.lookup import LookupBase
from ansible.release import __version__

from ..plugin_utils._ansible import run_state
from ..plugin_utils._ansible.bytecode import use_cache
from ..plugin_utils._ansible.versions import cache_vars_file

RUNTIME = pathlib.Path(__file__).parents[2] / "meta" / "runtime.yml"
PLAYBOOKS = pathlib.Path(__file__).parents[2] / "playbooks"
SUGGESTED_VENV = "~/.venvs/ansible"
NO_HOSTS = "all:!all"
LISTS = ("syntax", "listhosts", "listtasks", "listtags")  # command-line options that run no tasks


def _major_and_minor(version: str) -> tuple[int, ...]:
    return tuple(int(number) for number in re.findall(r"\d+", version)[:2])


def outdated(version: str, needed: str) -> str:
    """Return an error message if ansible-core `version` does not satisfy `needed` (such as `>=2.18.0`), or ""."""
    oldest = _major_and_minor(needed)
    if _major_and_minor(version) >= oldest:
        return ""
    return (
        f"this is ansible-core {version}, and the collection holdfast.raft needs {'.'.join(map(str, oldest))} or "
        "later, so nothing was done: install a newer one beside it, and run the same command with "
        f"{SUGGESTED_VENV}/bin/ansible-playbook. To install it, with Python 3.11 or later: python3 -m venv "
        f"{SUGGESTED_VENV} && {SUGGESTED_VENV}/bin/pip install ansible-core requests cryptography"
    )


@functools.cache
def _prepare_run() -> None:
    """Check the version of ansible-core, and speed up the later imports. Every playbook begins with this lookup."""
    if error := outdated(__version__, yaml_load(RUNTIME.read_text())["requires_ansible"]):
        raise AnsibleLookupError(error)
    use_cache()


def _planned(hostvars: t.Mapping[str, t.Any], group: t.Sequence[str], key: str) -> str:
    """Return an Ansible host pattern for the hosts that the playbook's plan (holdfast_plan) lists under `key`.

    The newest plan in the group is used. An unreachable host may still hold an older plan. If a condition, `--tags` or
    `--start-at-task` skipped the planning task, the pattern matches no host.
    """
    plans = []
    for host in group:
        if host_plan := hostvars[host].get("holdfast_plan"):
            plans.append(host_plan)
    start_task = run_state.cli_option("start_at_task")
    if (
        not plans
        and start_task
        and any(f"- name: {start_task}\n" in path.read_text() for path in PLAYBOOKS.rglob("*.yml"))
    ):
        raise AnsibleLookupError(
            f"the task {start_task} needs the plan that is made at the start of the playbook, so nothing was changed: "
            "run the playbook without --start-at-task. Completed steps are not repeated"
        )
    plan = max(plans, key=lambda candidate: candidate.get("made_at", 0), default={})
    return ",".join(plan.get(key) or [NO_HOSTS])


def _no_hosts_error(group: str, groups: t.Iterable[str]) -> str:
    names = ", ".join(sorted(name for name in groups if name not in ("all", "ungrouped"))) or "none"
    return (
        f"the inventory has no host in the group {group} (groups: {names}). Give the right inventory with -i, or the "
        "name of the group with -e holdfast_group=…"
    )


class LookupModule(LookupBase):  # type: ignore[misc]
    """A lookup that returns a play's host pattern, and fails if the inventory or `--limit` leaves it no hosts."""

    def run(self, terms: list[str], variables: dict[str, t.Any] | None = None, **kwargs: t.Any) -> list[str]:
        """Return the host pattern.

        Raises AnsibleLookupError if ansible-core is too old or, except during a syntax check, if the pattern would
        match no host.
        """
        _prepare_run()
        self._cache_shared_variables()
        try:
            return self._hosts(terms, variables or {}, kwargs)
        except AnsibleLookupError as exc:
            self._report(exc.message, variables or {})
            raise

    def _cache_shared_variables(self) -> None:
        """Parse vars/plan.yml once. The cache needs the path by which the play was found, which may contain links."""
        directory = pathlib.Path(self._loader.get_basedir())
        for parent in (directory, directory.parent):
            if parent.resolve() == PLAYBOOKS.resolve():
                cache_vars_file(self._loader, str(parent / "vars" / "plan.yml"))

    def _report(self, error: str, variables: dict[str, t.Any]) -> None:
        """Write the result of a run that is refused before its first task, and so before any callback hears of it."""
        # pylint: disable=import-outside-toplevel
        from ..module_utils._base.errors import RaftError
        from ..plugin_utils._plan import result_file
        from ..plugin_utils._plan.inventory.values import absolute

        if path := absolute(self._templar.template(variables.get(result_file.VARIABLE))):
            result = result_file.RunResult(check_mode=bool(run_state.cli_option("check")))
            result.add_error(error)
            with contextlib.suppress(RaftError):  # The refusal matters more.
                result.write(path)

    def _hosts(self, terms: list[str], play_variables: dict[str, t.Any], kwargs: dict[str, t.Any]) -> list[str]:
        # Imported after the version check, because these modules need features that an old ansible-core lacks.
        # pylint: disable=import-outside-toplevel
        from ..plugin_utils._ansible.task_warnings import show_warning
        from ..plugin_utils._plan.inventory.extra_vars import cut_value_errors, refusal
        from ..plugin_utils._plan.inventory.invocation import read_invocation
        from ..plugin_utils._plan.inventory.unmanaged import group_of
        from ..plugin_utils._plan.inventory.variables import variable_errors

        groups: dict[str, list[str]] = play_variables.get("groups") or {}
        group = group_of(groups, terms[0])
        if key := kwargs.get("planned"):
            if any(map(run_state.cli_option, LISTS)):
                return [group]
            if "hostvars" not in play_variables:  # No play has had a host yet, so there is no plan.
                return [NO_HOSTS]
            return [_planned(play_variables["hostvars"], groups.get(group, []), key)]
        wanted = [group, *(name for name in terms[1:] if name in groups)]
        if run_state.cli_option("syntax"):
            return [",".join(wanted)]
        # An error here would end the whole run, even if tags or a condition skip the play.
        is_own_play = pathlib.Path(self._loader.get_basedir()).resolve().is_relative_to(PLAYBOOKS.resolve())
        if is_own_play and not read_invocation(self._loader).is_direct:
            if groups.get(group):
                return [",".join(wanted)]  # The first task validates the variables.
            show_warning(f"The playbooks of holdfast.raft are skipped, because {_no_hosts_error(group, groups)}")
            return [NO_HOSTS]
        # The first task checks the names, because only it sees the templates of the inventory.
        if error := refusal(cut_value_errors() or variable_errors(play_variables)):
            raise AnsibleLookupError(error)
        self._require(group, wanted, groups, str(play_variables.get("ansible_limit") or ""))
        return [",".join(wanted)]

    def _require(self, group: str, wanted: list[str], groups: dict[str, list[str]], limit: str) -> None:
        if not groups.get(group):
            raise AnsibleLookupError(_no_hosts_error(group, groups))
        if limit and "@" not in limit:
            remaining_hosts = self._limited(limit, groups)
            if not any(host in remaining_hosts for name in wanted for host in groups[name]):
                raise AnsibleLookupError(f"--limit {limit} leaves no host of the group {' or '.join(wanted)}")

    def _limited(self, limit: str, groups: dict[str, list[str]]) -> set[str]:
        inventory = InventoryManager(self._loader, parse=False)
        for group, hosts in groups.items():
            inventory.add_group(group)
            for host in hosts:
                inventory.add_host(host, group=group)
        return {host.name for host in inventory.get_hosts(pattern=split_host_pattern(limit))}
