# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The facts about a cluster that come from the inventory and the run's variables, before any server is contacted."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import time
import typing as t

from ansible.errors import AnsibleError

from ...module_utils._base.errors import RaftError
from ...module_utils._base.hcl import TRUE, means_true
from ...module_utils._base.overrides import OLDER_CERTIFICATES, OTHER_CA, Check
from ...module_utils._base.text import assignment
from ...module_utils._cluster.backup.schedule import Schedule
from .inventory.hosts import Member, active_zone_of, check_host, check_role_only_variables, evaluate_settings, zone_of
from .inventory.overrides import overridden_checks
from .inventory.paths import ControllerPaths, home_of
from .inventory.registered import Registered
from .inventory.unknown import key_errors
from .inventory.unmanaged import group_of, unmanaged_error
from .inventory.values import RunVariables, Variables, absolute, flag
from .plan import MemberEntry, Options, Plan
from .playbook import Playbook
from .repeated import REPEATED

RETIRED = "holdfast_retired"
RESTART_LOCK_S = 30  # A restart begins a few seconds after the restart check.
REBOOT_LOCK_S = 60


@dataclasses.dataclass(frozen=True)
class RunInputs:
    """The inventory and variables of one playbook run.

    `variables` holds the play's variables, and `hostvars` those of each host. `play_hosts` lists the hosts that are
    still in the play, which are fewer than the group with --limit. `initial_hosts` lists the hosts that the play
    started with. `result` is the result of the task that the step follows. `used_overrides` collects the checks that
    the step has overridden. `as_written` returns a host's variables without evaluating or decrypting them.
    `import_names` are the variables that the import of the playbook sets for all hosts. `has_checked_hosts` says that
    an earlier step has validated the variables of the wanted hosts, which is slow.
    """

    playbook: Playbook[RunInputs]
    variables: RunVariables
    groups: t.Mapping[str, t.Sequence[str]]
    hostvars: t.Mapping[str, Variables]
    play_hosts: t.Sequence[str]
    initial_hosts: t.Sequence[str]
    environment: t.Mapping[str, str]
    check_mode: bool = False
    result: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict)
    used_overrides: list[Check] = dataclasses.field(default_factory=list)
    accepted_by_host: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # See `accept_loss`.
    as_written: t.Callable[[str], Variables] = lambda _host: {}
    import_names: t.Collection[str] = ()
    has_checked_hosts: bool = False
    is_from_inventory: t.Callable[[str], bool] = lambda _name: False
    shares_config: t.Callable[[str], bool] = lambda _host: False  # See `TaskVariables.shares_config`.
    unseen_settings: t.Callable[[RunInputs], str] = lambda _inputs: ""  # Describes those that an import does not get.
    warn: t.Callable[[str], None] = lambda _text: None  # Prints at once, so that the text also comes before an error.
    _settings: dict[str, Variables] = dataclasses.field(default_factory=dict, init=False, repr=False)

    @functools.cached_property
    def group(self) -> str:
        return group_of(self.groups, self.variables.text("holdfast_group"))

    @functools.cached_property
    def name(self) -> str:
        return self.variables.text("holdfast_cluster_name", "holdfast")

    @property
    def home(self) -> str:
        """Return the cluster's directory on the controller, without reading the files in it."""
        return home_of(self.variables, self.name)

    @property
    def homes(self) -> list[str]:
        """Return the home of each cluster that the run may change."""
        return [self.home, old_inputs(self).home] if self.groups.get(self.old_group) else [self.home]

    @property
    def old_group(self) -> str:
        """Return the inventory group of the cluster that this run moves, or an empty string."""
        if "holdfast_migrate_from" not in self.playbook.variables:
            return ""
        return self.variables.text("holdfast_migrate_from")

    @functools.cached_property
    def override_names(self) -> list[str]:
        """Return the names of the checks that the run may override."""
        return overridden_checks(self.variables) if "holdfast_override" in self.playbook.all_variables else []

    def use_override(self, check: Check) -> bool:
        """Return whether a check is overridden, and let the step report that. Call this only if the check matters."""
        if check.name not in self.override_names:
            return False
        self.used_overrides.append(check)
        return True

    def hosts_losing(self, check: Check) -> list[str]:
        """Return the hosts whose inspection has reported this loss, unless it is accepted."""
        hosts = [host for host in self.play_hosts if check.name not in self.accepted_by_host.get(host, ())]
        return [host for host in hosts if check.name in self.registered(host).inspection.get("losses", ())]

    def accept_loss(self, check: Check, hosts: t.Iterable[str]) -> None:
        """Let holdfast_node go on for these hosts. The run is refused for a reported loss that its plan leaves open."""
        for host in hosts:
            self.accepted_by_host.setdefault(host, []).append(check.name)

    def registered(self, host: str) -> Registered:
        """Return the results that earlier tasks have registered for a host."""
        return Registered(self.hostvars[host])

    @functools.cached_property
    def service(self) -> str:
        """Return the systemd unit of unmanaged servers, or an empty string if this collection installs them."""
        return self.variables.text("holdfast_service")

    def service_of(self, host: str) -> str:
        """Return the systemd unit on one host, which may differ from that of the others."""
        return str(self.hostvars[host].get("holdfast_service") or self.service)

    @functools.cached_property
    def release(self) -> str:
        """Return the OpenBao or Vault release file to install, or an empty string for holdfast."""
        return self.variables.text("holdfast_release")

    def foreign(self, installs: bool) -> str:
        """Return the reason why a playbook must not run on unmanaged servers, or an empty string.

        A group named openbao or vault counts as managed if holdfast_release is set.
        """
        return unmanaged_error(
            self.group, self.variables.text("holdfast_group") or self.release, self.service, installs
        )

    @functools.cached_property
    def paths(self) -> ControllerPaths:
        paths = ControllerPaths.of(self.variables, self.name, not self.foreign(installs=True), self.environment)
        if self.playbook.issues_certificates:
            return dataclasses.replace(paths, certificates=paths.certificates.for_issuing())
        return paths

    @functools.cached_property
    def own_certificates(self) -> list[str]:
        """Return the hosts whose listener has its own certificate or no TLS, and for which the controller has none."""
        certificates = self.paths.certificates
        if certificates.issued_by_us or self.service:
            return []
        hosts = []
        for host in self.wanted:
            values = self.hostvars[host]
            if values.get("holdfast_tls_cert") or os.path.exists(f"{certificates.directory}/{host}.pem"):
                continue
            with contextlib.suppress(AnsibleError):  # The settings may need a variable that this playbook lacks.
                listener = values.get("holdfast_node_listener_settings")
                if not isinstance(listener, t.Mapping):
                    continue
                if listener.get("tls_cert_file") or str(listener.get("tls_disable")).lower() in TRUE:
                    hosts.append(host)
        return hosts

    def listener_setting(self, name: str) -> t.Any:
        """Return a value of holdfast_node_listener_settings, or None."""
        with contextlib.suppress(AnsibleError):  # The settings may need a variable that this playbook lacks.
            listener = self.variables.value("holdfast_node_listener_settings")
            return listener.get(name) if isinstance(listener, t.Mapping) else None
        return None

    @functools.cached_property
    def removed(self) -> list[str]:
        """Return the hosts named in holdfast_remove."""
        return self.variables.names("holdfast_remove")

    @property
    def is_in_rebuild(self) -> bool:
        """Return whether the playbook rebuild has imported this one."""
        return self.variables.flag("_hf_rebuilt") or self.variables.has("_hf_replaced")

    @functools.cached_property
    def wanted(self) -> list[str]:
        """Return the hosts that should be members of the cluster."""
        return [host for host in self.groups[self.group] if host not in self.removed]

    @functools.cached_property
    def members(self) -> dict[str, Member]:
        """Return the server of each wanted host. Raise AnsibleFilterError if a host has invalid variables."""
        if self.has_checked_hosts:
            return {host: Member.of(host, self.hostvars[host], settings={}) for host in self.wanted}
        if not self.playbook.is_urgent:
            for host in self.wanted:
                check_role_only_variables(host, self.hostvars[host])
                check_host(host, key_errors(self.settings_of(host)))  # A template may have produced the keys.
        return self.servers(self.wanted)

    def servers(self, hosts: t.Iterable[str]) -> dict[str, Member]:
        """Return the server that the inventory describes for each of these hosts."""
        return {host: Member.of(host, self.hostvars[host], self.settings_of(host)) for host in hosts}

    def settings_of(self, host: str) -> Variables:
        """Return a host's holdfast_ variables, which are evaluated only once."""
        if host not in self._settings:
            self._settings[host] = evaluate_settings(self.hostvars[host])
        return self._settings[host]

    @functools.cached_property
    def zones(self) -> dict[str, str]:
        """Return the zone of each host of the group, which is empty if it has none."""
        return {host: zone_of(host, self.hostvars[host]) for host in self.groups[self.group]}

    @functools.cached_property
    def active_zone(self) -> str:
        """Return the zone whose hosts vote, or an empty string if the zones do not decide that."""
        return max((active_zone_of(host, self.hostvars[host]) for host in self.wanted), default="")

    @functools.cached_property
    def leavers(self) -> list[str]:
        """Return the retired and removed hosts that belong to this cluster according to the inventory.

        An inventory may hold several clusters. A host without a cluster name is included, and its own configuration
        decides later.
        """
        leavers = []
        for host in dict.fromkeys([*self.groups.get(RETIRED, ()), *self.removed]):
            if host not in self.groups["all"]:
                continue
            cluster_name = self.hostvars[host].get("holdfast_cluster_name") or self.name
            if str(cluster_name) == self.name:
                leavers.append(host)
        return leavers

    @functools.cached_property
    def pgp_keys(self) -> list[str]:
        """Return the files with the public PGP keys of the key holders."""
        return [absolute(path) for path in self.variables.names("holdfast_pgp_keys")]

    @functools.cached_property
    def leave_sealed(self) -> bool:
        """Return whether the key holders unseal the servers, instead of the playbook."""
        return bool(self.pgp_keys) or self.variables.flag("holdfast_leave_sealed")

    @functools.cached_property
    def seal_key(self) -> str:
        """Return the path of the static seal key that the playbooks manage, or an empty string if they manage none."""
        seal = self.variables.value("holdfast_seal")
        if not isinstance(seal, dict) or "static" not in seal:  # The role reports a malformed value.
            return ""
        if isinstance(seal["static"], dict) and seal["static"].get("current_key"):
            return ""
        return self.paths.seal_key

    @functools.cached_property
    def previous_seal_key(self) -> str:
        """Return the path of the previous seal key.

        The file exists during a rotation, and for restoring an older snapshot.
        """
        return self.paths.previous_seal_key if self.seal_key else ""

    @functools.cached_property
    def disabled_seals(self) -> list[str]:
        """Return the seals that the cluster is migrating away from, or has already left."""
        seal = self.variables.value("holdfast_seal")
        blocks = seal.items() if isinstance(seal, dict) else ()
        return [name for name, block in blocks if isinstance(block, dict) and means_true(block.get("disabled"))]

    @functools.cached_property
    def rotates_seal_key(self) -> bool:
        if "holdfast_rotate_seal_key" not in self.playbook.variables:
            return False
        return self.variables.flag("holdfast_rotate_seal_key")

    @property
    def rotation(self) -> str:
        """Return the value of holdfast_rotate, or an empty string if the playbook rotates no certificates."""
        if "holdfast_rotate" not in self.playbook.variables:
            return ""
        return self.variables.text("holdfast_rotate", "certificates")

    @functools.cached_property
    def reboots(self) -> bool:
        return self.variables.flag("holdfast_reboot")

    @functools.cached_property
    def in_database(self) -> bool:
        """Return whether the data is in PostgreSQL. Raft then only elects the active server (ha_storage)."""
        return self.variables.text("holdfast_storage", "raft") != "raft"

    @property
    def wait_timeout(self) -> int:
        """Return the seconds that each wait may take."""
        return self.variables.number("holdfast_wait_timeout", 120)

    @property
    def applies_config(self) -> bool:
        """Return whether the playbook applies holdfast_config. Those that only share the plays of build do not."""
        return "holdfast_config" in self.playbook.variables

    @functools.cached_property
    def has_config(self) -> bool:
        """Return whether the inventory declares API objects, or paths to prune."""
        return bool(self.variables.value("holdfast_config") or self.variables.value("holdfast_config_prune"))

    @functools.cached_property
    def has_systemd(self) -> bool:
        """Return whether the hosts may run systemd. Local test clusters use the collection's own supervisor instead."""
        return self.variables.text("holdfast_node_service_manager") != "process"

    @functools.cached_property
    def schedule_state(self) -> str:
        """Return the wanted state of the snapshot jobs: `present`, `ended`, or an empty string to leave them alone.

        An inventory that merely lacks holdfast_snapshot_schedule must not stop the backups.
        """
        if self.variables.is_false("holdfast_snapshot_schedule"):
            return "ended"
        return "present" if self.variables.value("holdfast_snapshot_schedule") else ""

    @functools.cached_property
    def schedule(self) -> Schedule | None:
        """Return the snapshot schedule, or None if there is none. Raise RaftError if it is invalid."""
        if self.schedule_state != "present":
            return None
        try:
            return Schedule.parse(self.variables.value("holdfast_snapshot_schedule"))
        except RaftError as exc:
            raise RaftError(f"Nothing was changed, because holdfast_snapshot_schedule is invalid: {exc}") from exc

    def api(self, root_token: bool = False) -> Options:
        """Return the value for holdfast_api: the servers' URLs, the CA, and the sources of the keys and the token.

        It holds no secret. If `root_token` is true, use the root token that is stored with the unseal keys.
        """
        keys = self.paths.keys.with_root_token() if root_token else self.paths.keys
        options = {name: value for name, value in dataclasses.asdict(keys).items() if name != "has_separate_token"}
        if name := self.variables.text("holdfast_tls_server_name"):
            options["tls_server_name"] = name
        return {
            "url": [member.url for member in self.members.values()],
            "ca_cert": self.paths.certificates.trusted,
            "_home": self.paths.home,
            **options,
        }

    def confirms(self, cluster: str) -> bool:
        """Return whether holdfast_confirm names the cluster. Check mode needs no name, but accepts no wrong one."""
        confirmed = self.variables.text("holdfast_confirm")
        return confirmed == cluster or (self.check_mode and not confirmed)

    def confirmation_error(self, risk: str, dry_run_needs_it: bool = False) -> str:
        """Return an error that begins with `risk`, unless this very run was confirmed with the cluster's name.

        A confirmation in the inventory would hold for every run, so it cannot allow one that destroys data.
        """
        is_standing = self.is_from_inventory("holdfast_confirm")
        confirmed = "" if is_standing else self.variables.text("holdfast_confirm")
        if confirmed == self.name or (self.check_mode and not confirmed and not dry_run_needs_it):
            return ""
        place = " with -e. A value in the inventory does not count for this playbook" if is_standing else ""
        return f"{risk} To confirm, set {assignment('confirm', self.name)}{place}"

    def left_out(self, hosts: t.Iterable[str]) -> str:
        """Return those of the hosts that --limit leaves out, separated by commas."""
        return ", ".join(sorted(set(hosts) - set(self.initial_hosts)))

    def described(self) -> Plan:
        """Return the plan as plain data for the playbooks."""
        play_servers = self.servers(host for host in self.play_hosts if host in self.groups[self.group])
        schedule_state = self.schedule_state if self.has_systemd else ""
        judged_losses = self.playbook.all_judged_losses
        if self.variables.flag("holdfast_pki_new_ca"):
            judged_losses += [OTHER_CA.name, OLDER_CERTIFICATES.name]
        return {
            "made_at": time.time(),  # An unreachable host keeps an older plan, so the newest one counts.
            "playbook": self.playbook.name,
            "builds": self.playbook.builds,
            "policies": list(self.playbook.policies),
            "overridable": [check.name for check in self.playbook.overrides],
            "judged_losses": judged_losses,
            "name": self.name,
            "group": self.group,
            "home": self.paths.home,
            "ca": self.paths.certificates.ca,
            "certificate_dir": self.paths.certificates.directory,
            "has_own_ca": self.paths.certificates.own_ca,
            "own_certificates": self.own_certificates,
            "seal_key": self.seal_key,
            "stored_seal_key": self.seal_key if os.path.isfile(self.seal_key) else "",
            "previous_seal_key": self.previous_seal_key,
            "leaves_a_seal": bool(self.disabled_seals),
            "old_keys": self.paths.old_keys,
            "service": self.service,
            "wanted": self.wanted,
            "retired_ids": [str(self.hostvars[host].get("holdfast_node_id") or host) for host in self.leavers],
            "managed_hosts": [] if self.service else self.wanted,
            "unmanaged_hosts": self.wanted if self.service else [],  # unmanaged servers
            "play_urls": [member.url for member in play_servers.values()],
            **self.named({}),
            "api": self.api(),
            "leave_sealed": self.leave_sealed,
            "overrides": self.override_names,
            "in_database": self.in_database,
            "has_systemd": self.has_systemd,
            "scheduled": self.wanted if schedule_state == "present" else [],
            "schedule": schedule_state,
        }

    def named(self, node_ids: t.Mapping[str, str]) -> Plan:
        """Return the plan's mappings from host to server, from node ID to API URL, and from node ID to host.

        `node_ids` maps a host to its actual node ID in the cluster, if that differs from the inventory.
        """
        voting = [host for host, member in self.members.items() if not member.non_voter]
        entries: Plan = {"members": {}, "voting_hosts": voting, "url_of": {}, "host_of": {}}
        for host, member in self.members.items():
            node_id = node_ids.get(host, member.node_id)
            entries["members"][host] = self.entry(member, node_id)
            entries["url_of"][node_id] = member.url
            entries["host_of"][node_id] = host
        return entries

    def entry(self, member: Member, node_id: str) -> MemberEntry:
        """Return the plan's description of a server."""
        values = self.hostvars[member.host]
        if configuration := self.registered(member.host).inspection.get("configuration"):
            directory = os.path.dirname(configuration)
        else:
            config_dir = values.get("holdfast_node_config_dir") or "/etc/holdfast"
            instance = values.get("holdfast_node_instance") or "default"
            directory = f"{config_dir}/{instance}"
        return {
            "host": member.host,
            "node_id": node_id,
            "url": member.url,
            "cluster_addr": member.cluster_addr,
            "non_voter": member.non_voter,
            "names": list(member.names),
            "restart_lock_file": f"{directory}/turn",
            "become": flag(values.get("holdfast_node_become"), True),
        }


def old_inputs(new: RunInputs) -> RunInputs:
    """Return the inputs for the group holdfast_migrate_from. Raise RaftError if there is no such group."""
    group = new.variables.text("holdfast_migrate_from")
    hosts = new.groups.get(group)
    if not hosts:
        others = ", ".join(sorted(set(new.groups) - {"all", "ungrouped", new.group})) or "none"
        raise RaftError(
            f"Name the old cluster's inventory group with -e holdfast_migrate_from=GROUP (groups: {others}). Nothing "
            "was changed"
        )
    variables = RunVariables(new.hostvars[hosts[0]]).overridden(holdfast_group=group)
    variables = variables.overridden(**{REPEATED: {"holdfast_group": group}})
    return dataclasses.replace(new, variables=variables, play_hosts=hosts, initial_hosts=hosts)
