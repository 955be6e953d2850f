# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a playbook knows of a cluster before it asks anybody: the inventory, and what the run was given. Pure but for the clock."""

from __future__ import annotations

import dataclasses
import functools
import os
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.hosts import Member, refuse_taken
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.paths import ControllerPaths
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.unmanaged import group_of, refusal
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import RunVariables, Variables, absolute, flag

RETIRED = "holdfast_retired"
TURN = 30  # seconds; a restart begins a few seconds after the look at the others
TURN_OF_A_REBOOT = 60
Ask = t.Callable[..., t.Dict[str, t.Any]]  # runs a module on the controller, with its options, and returns its result
PlanResult = t.Dict[str, t.Any]


@dataclasses.dataclass(frozen=True)
class Plan:
    """C(playbook) says what for. C(given): the variables of the play, C(hostvars): those of each host. C(here): the hosts that take part,
    fewer than the group with --limit; C(called): those that did at the beginning."""

    playbook: str
    given: RunVariables
    groups: t.Mapping[str, t.Sequence[str]]
    hostvars: t.Mapping[str, Variables]
    here: t.Sequence[str]
    called: t.Sequence[str]
    environment: t.Mapping[str, str]
    check_mode: bool = False

    @functools.cached_property
    def group(self) -> str:
        return group_of(self.groups, self.given.text("holdfast_group"))

    @functools.cached_property
    def name(self) -> str:
        return self.given.text("holdfast_cluster_name", "holdfast")

    @functools.cached_property
    def service(self) -> str:
        """The systemd unit of servers that somebody else has installed."""
        return self.given.text("holdfast_service")

    def service_of(self, host: str) -> str:
        """That of a host, where they differ."""
        return str(self.hostvars[host].get("holdfast_service") or self.service)

    @functools.cached_property
    def release(self) -> str:
        """The release file of the servers that the hosts get instead of holdfast."""
        return self.given.text("holdfast_release")

    def foreign(self, installs: bool) -> str:
        """Why a playbook must not run on servers that somebody else has installed. With a release, a group openbao or vault is ours."""
        return refusal(self.group, self.given.text("holdfast_group") or self.release, self.service, installs)

    @functools.cached_property
    def places(self) -> ControllerPaths:
        return ControllerPaths.of(self.given, self.name, not self.foreign(installs=True), self.environment)

    @functools.cached_property
    def removed(self) -> list[str]:
        """The hosts that are to leave."""
        return self.given.names("holdfast_remove")

    @functools.cached_property
    def wanted(self) -> list[str]:
        """The hosts that are to be members."""
        return [host for host in self.groups[self.group] if host not in self.removed]

    @functools.cached_property
    def members(self) -> dict[str, Member]:
        """Of the wanted hosts. Raises AnsibleFilterError for wrong variables of one."""
        for host in self.wanted:
            refuse_taken(host, self.hostvars[host])
        return self.servers(self.wanted)

    def servers(self, hosts: t.Iterable[str]) -> dict[str, Member]:
        """What the inventory says of any hosts."""
        return {host: Member.of(host, self.hostvars[host]) for host in hosts}

    @functools.cached_property
    def leavers(self) -> list[str]:
        """The hosts that leave or have left this cluster, as far as the inventory tells: it may have several. Of those that name none the
        host itself knows."""
        given = list(dict.fromkeys([*self.groups.get(RETIRED, ()), *self.removed]))
        named = {host: str(self.hostvars[host].get("holdfast_cluster_name") or self.name) for host in given if host in self.groups["all"]}
        return [host for host, name in named.items() if name == self.name]

    @functools.cached_property
    def pgp_keys(self) -> list[str]:
        """The public keys of those who keep the unseal shares."""
        return [absolute(path) for path in self.given.names("holdfast_pgp_keys")]

    @functools.cached_property
    def leave_sealed(self) -> bool:
        """Others unseal the servers."""
        return bool(self.pgp_keys) or self.given.flag("holdfast_leave_sealed")

    @functools.cached_property
    def seal_key(self) -> str:
        """The file of the key with which the servers unseal themselves, where the inventory wants one and does not give it."""
        seal = self.given.value("holdfast_seal")
        if not isinstance(seal, dict) or "static" not in seal:  # the role says what is wrong with another form
            return ""
        return "" if isinstance(seal["static"], dict) and seal["static"].get("current_key") else self.places.seal_key

    @functools.cached_property
    def previous_seal_key(self) -> str:
        """Return the file of the key before that one. It exists during a rotation, and for the restore of an older snapshot."""
        return self.places.previous_seal_key if self.seal_key else ""

    @functools.cached_property
    def disabled_seals(self) -> list[str]:
        """Return the seals that the cluster is to leave, or has left."""
        seal = self.given.value("holdfast_seal")
        blocks = seal.items() if isinstance(seal, dict) else ()
        return [name for name, block in blocks if isinstance(block, dict) and str(block.get("disabled")).lower() == "true"]

    @functools.cached_property
    def rotates_seal_key(self) -> bool:
        return self.playbook == "rekey" and self.given.flag("holdfast_rotate_seal_key")

    @functools.cached_property
    def reboots(self) -> bool:
        return self.given.flag("holdfast_reboot")

    @functools.cached_property
    def in_database(self) -> bool:
        """With postgresql the values are in a database, and Raft says which server serves (ha_storage)."""
        return self.given.text("holdfast_storage", "raft") != "raft"

    def api(self, kept: bool = False) -> PlanResult:
        """What the modules that ask the API take (holdfast_api), but for a token that is a variable. C(kept): with the token that is kept
        with the unseal shares."""
        keys = self.places.keys.together() if kept else self.places.keys
        places = {name: value for name, value in dataclasses.asdict(keys).items() if name != "apart"}
        return {"url": [member.url for member in self.members.values()], "ca_cert": self.places.certificates.trusted, **places}

    def described(self) -> PlanResult:
        """For the playbooks, as plain data."""
        return {
            "made": time.time(),  # the newest one counts, where a host could not be reached
            "playbook": self.playbook,
            "name": self.name,
            "group": self.group,
            "home": self.places.home,
            "ca": self.places.certificates.ca,
            "certificate_dir": self.places.certificates.directory,
            "seal_key": self.seal_key,
            "previous_seal_key": self.previous_seal_key,
            "leaves_a_seal": bool(self.disabled_seals),
            "old_keys": self.places.old_keys,
            "service": self.service,
            "wanted": self.wanted,
            "ours": [] if self.service else self.wanted,
            "others": self.wanted if self.service else [],  # somebody else has installed their servers
            "here": [member.url for member in self.servers(host for host in self.here if host in self.groups[self.group]).values()],
            **self.named({}),
            "api": self.api(),
            "leave_sealed": self.leave_sealed,
            "in_database": self.in_database,
        }

    def named(self, called: t.Mapping[str, str]) -> PlanResult:
        """The members by host, and addresses and hosts by node_id. C(called): the node_id that a host has in its cluster, where that is
        known to be another one."""
        members = {host: {**dataclasses.asdict(member), **self._side(host)} for host, member in self.members.items()}
        for host, node_id in called.items():
            members[host]["node_id"] = node_id
        return {
            "members": members,
            "url_of": {member["node_id"]: member["url"] for member in members.values()},
            "host_of": {member["node_id"]: host for host, member in members.items()},
        }

    def _side(self, host: str) -> PlanResult:
        """Of a host: the file with which runs take turns, and whether tasks there become another user."""
        values = self.hostvars[host]
        configuration = (values.get("_holdfast_node_seen") or {}).get("configuration")
        directory = f"{values.get('holdfast_node_config_dir') or '/etc/holdfast'}/{values.get('holdfast_node_instance') or 'default'}"
        return {
            "turn_file": f"{os.path.dirname(configuration) if configuration else directory}/turn",
            "become": flag(values.get("holdfast_node_become"), True),
        }
