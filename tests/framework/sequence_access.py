# SPDX-License-Identifier: GPL-3.0-or-later
"""A team's credentials: the root token, the manual's token for each task, or a login."""

from __future__ import annotations

import json
import re

from framework import login
from framework.sequence_controller import Task, Variables
from framework.sequence_products import CHECKOUT
from framework.sequence_servers import Servers
from framework.sequence_teams import LOGINS

USER = "ann"  # The user of framework.login.
DECLARED_POLICIES = "sys/policies/acl/declared-"
RECOVERED_SECRETS = "oracle-kv/recovered-"
RECOVERED_NAMESPACE = "outer/inner/"
PLUGIN_MOUNT = "directory"


class Access:
    """The source of each run's token. With `uses_spare_token`, runs get a root token that the team lacks."""

    def __init__(self, servers: Servers) -> None:
        self.servers = servers
        self.controller = servers.controller
        self.team = servers.controller.team
        self.login_fails = False
        self.uses_spare_token = False
        self._tokens: dict[str, str] = {}  # By the first cell of the manual's table.

    def give_clients_a_token(self) -> None:
        """Create the spare token, with which the checks ask the servers."""
        self.servers.token = self._root_token()
        response = self.servers.leader().call("auth/token/create-orphan", policies=["root"])
        self.servers.token = response["auth"]["client_token"]

    def set_up(self, ldap_settings: dict[str, str], plugin_namespaces: list[str]) -> None:
        """Create the team's credentials, and revoke the root token unless the team uses it."""
        if self.team.token == "root":
            return
        if self.team.token == "policies":
            self._create_tokens(plugin_namespaces)
        else:
            self._create_login(ldap_settings)
        self.servers.leader().call("auth/token/revoke", token=self._root_token())
        self.controller.credentials = self._credentials

    def _root_token(self) -> str:
        return json.loads(self.controller.shares_file.read_text())["root_token"]

    def _create_login(self, ldap_settings: dict[str, str]) -> None:
        leader = self.servers.leader()
        if self.team.token == "ldap":
            leader.call("sys/policies/acl/admin", policy=login.ADMINISTRATOR)
            leader.call("sys/auth/people", type="ldap")
            leader.call("auth/people/config", token_policies=["admin"], **ldap_settings)
        else:
            for path, body in login.REQUESTS.items():
                leader.call(path, **body)
        if self.team.token == "batch":
            leader.call(f"auth/people/users/{USER}", token_type="batch")
        self.servers.oracle.logins[f"auth/people/login/{USER}"] = login.PASSWORD

    def _create_tokens(self, plugin_namespaces: list[str]) -> None:
        result = self.controller.run(Task("policies"))
        assert result.succeeded, result.error
        table = manual_policies()

        def add(playbook: str, *policies: str) -> None:
            table[next(tasks for tasks in table if f"`{playbook}`" in tasks)].extend(policies)

        # The manual describes these in words.
        own_paths = {"configure": [f"{DECLARED_POLICIES}*"], "recover_secrets": [f"{RECOVERED_SECRETS}*"]}
        own_paths["recover_secrets"].append(f"{RECOVERED_NAMESPACE}{RECOVERED_SECRETS}*")
        for namespace in plugin_namespaces:
            paths = [f"sys/mounts/auth/{PLUGIN_MOUNT}/tune", "sys/plugins/reload/backend"]
            own_paths.setdefault("upgrade", []).extend(namespace + path for path in paths)
        leader = self.servers.leader()
        for playbook, paths in own_paths.items():
            rules = {path: {"capabilities": ["read", "create", "update"]} for path in paths}
            leader.call(f"sys/policies/acl/own-{playbook}", policy=json.dumps({"path": rules}))
            add(playbook, f"own-{playbook}")
        add("rebuild", "holdfast-rekey")
        if self.team.standby_reads != "default":
            add("restore", "holdfast-seal")
        if "non_voter" in self.team.features:
            add("restore", "holdfast-members")

        for tasks, policies in table.items():
            if policies:
                response = leader.call("auth/token/create-orphan", policies=policies, period="768h")
                self._tokens[tasks] = response["auth"]["client_token"]
            else:
                self._tokens[tasks] = ""

    def _credentials(self, task: Task) -> Variables:
        if self.team.token in LOGINS and not self.uses_spare_token:
            urls = [] if self.login_fails else [self.controller.url(host) for host in self.servers.hosts]
            return {"holdfast_token_command": login.command(self.controller.state, urls, self.servers.ca_cert)}
        token = self.servers.token if self.uses_spare_token else self._token_for(task)
        if not token:
            return {}
        path = self.controller.state / "token"
        path.touch(0o600)
        path.write_text(token)
        return {"holdfast_token_file": str(path)}

    def _token_for(self, task: Task) -> str:
        name = task.playbook
        if task.changes_seal or task.variables.get("holdfast_rotate_seal_key"):
            name = "holdfast_rotate_seal_key"
        elif name == "unseal" and self.controller.entry_point(task) != name:  # That play joins too.
            name = "build"
        return next(token for tasks, token in self._tokens.items() if f"`{name}`" in tasks)


def manual_policies() -> dict[str, list[str]]:
    """Return the shipped policies in each row of the manual's table of tasks."""
    page = (CHECKOUT / "docs/operate/tokens-and-policies.md").read_text()
    section = page.split("\n## A token for each task\n")[1].partition("\n## ")[0]
    rows = re.findall(r"(?m)^\| (`[^|]*)\|([^|]*)\|", section)
    return {tasks: re.findall(r"`(holdfast-[a-z-]+)`", policies) for tasks, policies in rows}
