# SPDX-License-Identifier: GPL-3.0-or-later
"""The usual ways to write a task that has an address and options of its own for each host of a play."""

from __future__ import annotations

import dataclasses
import typing as t

Values = dict[str, t.Any]
URL = "{{ own.url }}"  # `own` has the options of the task's host, or of the loop's item.


@dataclasses.dataclass(frozen=True)
class Form:
    """The keywords of a play and of its task, and the source of the task's address."""

    play: Values = dataclasses.field(default_factory=dict)
    task: Values = dataclasses.field(default_factory=dict)
    url_from: t.Literal["option", "module_defaults", "environment"] = "option"

    def serves(self, hosts: list[str]) -> list[str]:
        """Return the hosts for which the task runs."""
        is_once = self.task.get("run_once") and "loop" not in self.task and not self.play
        return hosts[:1] if is_once else hosts

    def written(self, module: str, hosts: list[str], options: Values) -> Values:
        """Return a play that calls the module."""
        play = {"hosts": hosts, "gather_facts": False, **self.play}
        task = {**self.task, "vars": {"own": "{{ by_host[item | default(inventory_hostname)] }}"}}
        if self.url_from == "module_defaults":
            play["module_defaults"] = {"group/holdfast.raft.raft": {"url": URL}}
        elif self.url_from == "environment":
            play["environment"] = {"VAULT_ADDR": URL}
        if self.url_from == "option" or (self.url_from, module) == ("environment", "raft_join"):  # It needs `url`.
            options = {"url": URL, **options}
        return {**play, "tasks": [{**task, f"holdfast.raft.{module}": options}]}


FORMS = {
    "each_host": Form(),
    "run_once": Form(task={"run_once": True}),
    "serial": Form(play={"serial": 1}, task={"run_once": True}),
    "free": Form(play={"strategy": "free"}, task={"run_once": True}),
    "loop": Form(task={"run_once": True, "loop": "{{ ansible_play_hosts_all }}"}),
    "delegate_to": Form(task={"delegate_to": "localhost"}),
    "module_defaults": Form(url_from="module_defaults"),
    "environment": Form(url_from="environment"),
}
