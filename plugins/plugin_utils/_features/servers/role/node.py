# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of holdfast_node's action: what the host is asked, and what is copied to it."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import hashlib
import hmac
import json
import secrets
import time
import typing as t

from ansible.module_utils.parsing.convert_bool import boolean

from .....module_utils._base import managed_plugins, overrides
from .....module_utils._base.address import url
from .....module_utils._base.errors import NothingChanged, RaftError
from .....module_utils._base.products import HOLDFAST
from .....module_utils._base.reading import file_digest
from .....module_utils._cluster.module_base import Caller
from .....module_utils._features.servers.version_checks import check_version, read_mounts
from .....module_utils._features.status.reading import read_statuses
from .....module_utils._host.configuration import rendering
from .....module_utils._host.installation.install_holdfast import PYTHON_PACKAGE
from .....module_utils._host.installation.release import Release
from .....module_utils._host.node.request import check_log_days
from .....module_utils._host.pki.chain import Period
from ...._actions import forecast
from ...._actions.controller import Templated, Values
from ...._actions.host_python import explain_old_python
from ...._actions.release import download
from ...._actions.release.package import INSTALLER, SUPERVISOR, Package
from ...._actions.release.plugins import fetch as fetch_plugin
from ...._plan.inventory.cache import prepare_cache
from ...._plan.inventory.extra_vars import cut_value_errors, refusal
from ...._plan.inventory.hosts import api_address
from ...._plan.inventory.local import HostsWithLocalDefaults, port_variable
from ...._plan.inventory.overrides import overridden_checks, override_error
from ...._plan.inventory.templates import check_templates
from ...._plan.inventory.unknown import foreign_variable_warnings, host_errors, of_all_hosts
from ...._plan.inventory.values import RunVariables
from ...._plan.modules import ANONYMOUS
from ...status.leaders import STATUS_TIMEOUT_S
from .. import clocks
from ..playbooks import BUILD
from . import lasting_variables
from .node_options import validate
from .node_package import HostPackage
from .node_secrets import certificate_period, check_certificate, read_pem, seal_with_keys
from .role_options import ROLE_TASK
from .validation import scheme_error

T = t.TypeVar("T")
TLS = ("tls_ca", "tls_cert", "tls_key")
# Options that are used on the controller and not passed to the module.
CONTROLLER_OPTIONS = (
    "archive",
    "archive_cache",
    "extras",
    "plugins",
    "seen",
    "seal_key_src",
    "previous_seal_key_src",
    *(f"{name}_src" for name in TLS),
)
# These playbooks install a new version only because they restart the servers anyway.
REPAIRS = ("recover_quorum", "rekey", "rolling_restart", "rotate_certificates")
# A random key for this run, shared by the forked workers. It keeps secrets from being guessed from the digest in a
# result.
SALT = secrets.token_bytes(32)


class Host(t.Protocol):
    """The task's host."""

    def execute(self, arguments: Values) -> Values:
        """Run the module holdfast_node, and return its result."""

    def upload(self, archive: str) -> str:
        """Copy a file to the host, and return its path there."""

    def ask_cluster(self, function: t.Callable[[Caller], T], options: Values) -> T:
        """Call a function on the controller with these connection options. Raise RaftError if it fails."""

    def list_installations(self, prefix: str) -> str:
        """Run `installations.command`, and return its output."""

    def offers(self, package: str) -> bool:
        """Return whether the package manager is known to have a package."""

    def check_offered(self, package: str) -> None:
        """Raise RaftError if the package manager is known to lack a package."""

    def install(self, package: str) -> None:
        """Install a package of the operating system."""


@dataclasses.dataclass
class NodeTask:
    """One task of holdfast_node. `templar` and `loader` are Ansible's."""

    host: Host
    task_vars: Values
    check_mode: bool
    templar: t.Any
    loader: t.Any
    warn: t.Callable[[str], None]
    _keeps_files: bool = False
    _listings: dict[str, str] = dataclasses.field(default_factory=dict)
    _lasting_variables: dict[str, bool] = dataclasses.field(default_factory=dict)

    def check_role_variables(self, options: Values) -> None:
        """Validate the variables of a user's play that calls the role. The collection's playbooks do that earlier."""
        if forecast.is_users_play(self.task_vars):
            others = of_all_hosts(self.task_vars.get("hostvars", {}))
            if error := refusal(cut_value_errors() or host_errors(self.task_vars, others)):
                raise RaftError(error)
            for warning in foreign_variable_warnings(self.task_vars):
                self.warn(warning)
            if options["state"] in ("present", "configured", "restarted") and "holdfast_plan" not in self.task_vars:
                check_templates(self.templar, self.task_vars["inventory_hostname"], self.task_vars, BUILD.all_variables)

    def run(self, options: Values, task_arguments: Values) -> Values:
        """Run the module as often as needed. `options` are the task's arguments with their defaults."""
        arguments = {name: value for name, value in task_arguments.items() if name not in CONTROLLER_OPTIONS}
        if options["state"] == "absent" or (options["state"] == "previous" and not self._adoption):
            return self._call(arguments)
        keepable = self._find_keepable(arguments)
        packages = self._packages(options, task_arguments.get("prefix") or options["prefix"], keepable)
        self._keeps_files = self._is_in_plan("keeping_files") and keepable["has_usable_files"]
        if self._variable("_hf_previews"):
            return self._preview(options, packages.without_host())
        if options["state"] == "previous":
            controller_inputs = {**_description(packages.described()), "adoption": self._adoption}
            return self._call({**arguments, "_given": controller_inputs})
        self._lasting_variables = lasting_variables.of_task(self.task_vars, task_arguments, self.templar.template)
        result = self._apply(options, dict(arguments), packages)
        plans_upgrade = options["state"] == "planned" and result.get("archive_for") and result.get("previous_version")
        if plans_upgrade and not self._only_inspects(options) and packages.falls_back(result["archive_for"]):
            result = self._apply(options, dict(arguments), packages)
        if self._is_in_plan("keeping_files") and packages.is_pending():
            result["pending"] = ["version", *result.get("pending", ())]
        if result.get("changed"):
            return result
        return {**result, "installations": self._listings}

    def _preview(self, options: Values, package: Package) -> Values:
        """Validate the options without contacting the host, and return the server that it would get."""
        validate(options, package, self._variable("holdfast_auto_join"), pgp=bool(self._variable("holdfast_pgp_keys")))
        check_log_days(options["audit_log_days"])
        rendering.added_items(options)  # It refuses settings that cannot be written.
        server = f"{package.release.server} {package.version}" if package.release else HOLDFAST.name
        return {"changed": False, "server": server, "version": package.version}

    @property
    def _plan(self) -> Values:
        """Return the running playbook's plan. A user's play has none, although the variable outlasts a playbook."""
        if forecast.is_users_play(self.task_vars):
            return {}
        return self.task_vars.get("holdfast_plan") or {}

    @property
    def _adoption(self) -> str:
        """Return `adopt` or `undo` in the playbook adopt, and otherwise ""."""
        return str(self._plan.get("adoption") or "")

    @property
    def _keeps_versions(self) -> bool:
        """Return whether this restart only adds plugins, to which the mounts must move before the old ones go."""
        return bool(self._variable("_hf_keeps_versions"))

    def _is_in_plan(self, key: str) -> bool:
        return self.task_vars["inventory_hostname"] in self._plan.get(key, ())

    def _find_keepable(self, arguments: Values) -> Values:
        """Ask the host what its server could keep, if the plan wants that. Otherwise return nothing."""
        if not (self._is_in_plan("keeping_programs") or self._is_in_plan("keeping_files")):
            return {}
        result = self._call({**arguments, "_given": {"asks_what_stays": True}})
        if result.get("failed"):
            raise RaftError(result["msg"])
        if result["installation"]:
            arguments.pop("python", None)  # Another interpreter would need a new installation.
        return result

    def _packages(self, options: Values, prefix: str, keepable: Values) -> HostPackage:
        """Return the provider of the host's package. It reuses what an earlier task has listed below `prefix`."""
        self._listings = dict((options["seen"] or {}).get("installations") or {})

        def listing() -> str:
            if prefix not in self._listings:
                self._listings[prefix] = self.host.list_installations(prefix)
            return self._listings[prefix]

        variables = RunVariables(Templated(self.task_vars, self.templar.template))
        source = download.Source(options["archive"], str(self._variable("holdfast_release_checksum") or ""))
        if download.is_download(source.release):
            source = source.with_mirror(variables)
        kept = options["seen"]["previous_version"] if self._keeps_versions else keepable.get("installation", "")
        playbook = self._variable("_hf_playbook") or self._plan.get("playbook")
        return HostPackage(
            source=source,
            extras=_extras(options, bool(self._variable("holdfast_pgp_keys"))),
            cache=prepare_cache(variables, options["archive_cache"]),
            listing=listing,
            is_repair=playbook in REPAIRS and not forecast.is_users_play(self.task_vars),
            warn=self.warn,
            copies_program=bool(self._adoption),
            kept_installation=kept,
        )

    def _only_inspects(self, options: Values) -> bool:
        """Return whether this is rolling_restart's inspection with holdfast_reboot, which installs nothing."""
        return options["state"] == "planned" and bool(boolean(self._variable("holdfast_reboot") or False, strict=False))

    def _apply(self, options: Values, arguments: Values, packages: HostPackage) -> Values:
        """Complete the module's `arguments`, and run it until it has all that it asks for."""
        dry_run = self.check_mode or options["state"] == "planned"
        auto_join = self._variable("holdfast_auto_join")
        needs_pgp = bool(self._variable("holdfast_pgp_keys"))
        inspection = options["seen"] or {}
        package = packages.described()
        keeps_plugins = self._keeps_files or self._is_in_plan("keeping_programs")
        if not keeps_plugins:  # The inventory's options need not suit the program that the server keeps.
            validate(options, package, auto_join, pgp=needs_pgp)
        contents = {name: read_pem(self.loader, options, name, dry_run) for name in TLS}
        if not dry_run:
            check_certificate(options, contents)
        controller_inputs: Values = {**_description(package), "path": "", "looks": self._only_inspects(options)}
        controller_inputs["adoption"] = self._adoption
        controller_inputs["port_variable"] = port_variable(self.task_vars)
        controller_inputs["ca"] = bool(options["tls_ca_src"] or contents["tls_ca"])
        controller_inputs["tls"] = bool(options["tls_cert_src"] or contents["tls_cert"])
        plugins = managed_plugins.parse(options["plugins"])
        controller_inputs["plugins"] = [list(plugin._replace(src="")) for plugin in plugins]
        controller_inputs["keeps_versions"] = self._keeps_versions
        controller_inputs["keeps_plugins"] = keeps_plugins
        controller_inputs["keeps_files"] = self._keeps_files
        controller_inputs["repairs"] = bool(self._plan.get("is_repair"))
        controller_inputs["accepts"] = self._accepted_losses(options)
        controller_inputs["has_plan"] = bool(self._plan)
        controller_inputs["variables"] = self._lasting_variables
        controller_inputs["has_own_options"] = ROLE_TASK not in self.task_vars
        controller_inputs["overrides"] = overridden_checks(self._run_variables())
        self._check_scheme(options, controller_inputs["tls"])
        arguments.update(
            service_environment=options["service_environment"],
            seal=seal_with_keys(self.loader, options, dry_run or self._keeps_files),
            audit=options["audit"],
        )
        arguments.update({f"{name}_content": contents[name] for name in TLS}, _given=controller_inputs)

        digest = _digest(arguments)
        settled = inspection.get("running") and not inspection.get("planned") and not inspection.get("restart")
        if inspection.get("digest") == digest and settled and options["state"] == "present" and not self._adoption:
            return {**inspection, "changed": False, "done": []}
        controller_inputs.update(self._type_check(options))
        if options["state"] != "planned" and forecast.is_users_play(self.task_vars):  # A playbook's plan checks it.
            controller_inputs["certificate_period"] = certificate_period(contents)
        plan = self._plan
        # These two compare the node IDs themselves, and a recovery may set a host's data aside.
        if plan.get("playbook") in ("adopt", "recover_quorum"):
            controller_inputs["playbook_checks_id"] = True
        # If the inspection has shown that the archive is needed, the host is not asked again.
        if inspection.get("archive_for") and not (dry_run or packages.kept_installation):
            result = inspection
        else:
            result = self._call(arguments)
        while True:
            # A dry run that needs no archive names the platform too, in a complete result.
            needs_archive = "archive_for" in result and not (dry_run and "running" in result)
            has_uploaded = "supervisor" in controller_inputs
            if result.get("needs_clock_check"):
                self._check_clocks(
                    options, Period(*controller_inputs.pop("certificate_period")), result["clock_offset"]
                )
            elif result.get("needs_plugins"):
                needs_content = not dry_run or "mounts" in controller_inputs
                self._provide_plugins(plugins, result, packages.cache, controller_inputs, needs_content)
            elif result.get("needs_mounts") and controller_inputs.pop("asks_for_mounts", False):
                controller_inputs.update(self._check_new_version(options, controller_inputs))
            elif needs_archive and not has_uploaded and (not dry_run or "mounts" in controller_inputs):
                package = packages.built(result["archive_for"])
                controller_inputs.update(_description(package))
                controller_inputs["path"] = self.host.upload(package.path) if package.path else ""
                controller_inputs["supervisor"] = self.host.upload(SUPERVISOR) if package.release else ""
                controller_inputs["installer"] = "" if package.release else self.host.upload(INSTALLER)
            else:
                break
            result = self._call(arguments)
        if result.get("lacks_rclone") and plan.get("schedule") == "present" and plan["builds"]:
            self.host.check_offered("rclone")
        self._announce(options, result)
        if result.get("losses"):
            result["plan_made_at"] = plan["made_at"]
        return {**result, "digest": digest}

    def _accepted_losses(self, options: Values) -> list[str]:
        """Return the losses that the playbook judges itself, and those that its plan has accepted.

        A playbook's inspection only reports an older version. Unless the plan accepts it, the change is refused.
        """
        names = [*self._plan.get("judged_losses", ()), *self._plan.get("accepted_losses", ())]
        names += self._plan.get("accepted_by_host", {}).get(self.task_vars["inventory_hostname"], ())
        if self._plan and options["state"] == "planned":
            names.append(overrides.OLDER_VERSION.name)
        return names

    def _provide_plugins(
        self, plugins: list[managed_plugins.Plugin], result: Values, cache: str, inputs: Values, needs_content: bool
    ) -> None:
        """Add the checksums of the plugins that the host asks for to the module's `inputs`, and copy what it lacks."""
        source = download.Source("").with_mirror(self._run_variables())
        for plugin in plugins:
            if plugin.file not in result["needs_plugins"]:
                continue
            path = fetch_plugin(plugin, source, result["processor"], cache)
            digest = file_digest(path)
            inputs.setdefault("plugin_digests", {})[plugin.file] = digest
            if needs_content and digest != result["needs_plugins"][plugin.file]:
                inputs.setdefault("plugin_paths", {})[plugin.file] = self.host.upload(path)

    def _check_clocks(self, options: Values, period: Period, own_offset: float) -> None:
        """Raise RaftError unless another server of the play accepts a certificate that this host's clock rejects."""
        own_host = self.task_vars["inventory_hostname"]
        hostvars = HostsWithLocalDefaults(self.task_vars["hostvars"])
        other_hosts = [host for host in self.task_vars["ansible_play_hosts_all"] if host != own_host]
        host_of = {api_address(host, hostvars[host]): host for host in other_hosts}
        offsets = {own_host: own_offset}
        nodes = []
        if host_of:
            connection = {"url": list(host_of), "timeout": STATUS_TIMEOUT_S, **ANONYMOUS}
            with contextlib.suppress(RaftError):  # Then no other server vouches for the certificate.
                nodes = self.host.ask_cluster(read_statuses, connection)
        for node in nodes:
            if node.clock_offset is not None:
                offsets[host_of[node.url]] = node.clock_offset
        is_overridden = overrides.CONTROLLER_CLOCK.name in overridden_checks(self._run_variables())
        if warning := clocks.check({options["tls_cert_src"] or "certificate": period}, offsets, is_overridden):
            self.warn(warning)

    def _check_scheme(self, options: Values, has_certificate: bool) -> None:
        """Refuse an address and a certificate that disagree in a user's play. The playbooks supply both."""
        if options["state"] == "renewed" or not forecast.is_users_play(self.task_vars):
            return
        if error := scheme_error(options["api_addr"], has_certificate, options["listener_settings"] or {}):
            raise NothingChanged(error)

    def _type_check(self, options: Values) -> Values:
        """Return the inputs with which the module checks a new version's types. The playbooks have a task for that."""
        mounts = self._variable("_hf_mounts_to_serve")
        if mounts is not None:
            return {"mounts": mounts, "moves_mounts": bool(self._plan.get("preparing_mounts"))}
        if forecast.is_users_play(self.task_vars) and options["state"] in ("present", "restarted"):
            if error := override_error(self._run_variables()):
                raise RaftError(error)
            return {"asks_for_mounts": True}
        return {}

    def _run_variables(self) -> RunVariables:
        return RunVariables(Templated(self.task_vars, self.templar.template))

    def _check_new_version(self, options: Values, package: Values) -> Values:
        """Check the policies and roles in a user's play, and return the inputs for the check of the types."""
        overridden = overridden_checks(self._run_variables())
        if package["release"]:
            version = Release(*package["release"]).version
            check = functools.partial(check_version, version=version, overridden=overridden, optional=True)
            self._ask_cluster(check, options)
        if overrides.MOUNT_TYPES.name in overridden:
            self.warn(overrides.MOUNT_TYPES.notice)
            return {}
        return {"mounts": self._ask_cluster(functools.partial(read_mounts, optional=True), options)}

    def _ask_cluster(self, function: t.Callable[[Caller], T], options: Values) -> T:
        """Return a function's result for a user's play, which may have no token and no access to the API."""
        variables = self._run_variables()
        arguments = {
            "url": url(options["api_addr"]),
            "ca_cert": variables.path("holdfast_ca_cert") or options["tls_ca_src"],
            "token": variables.text("holdfast_token"),
            "token_file": variables.path("holdfast_token_file"),
        }
        return self.host.ask_cluster(function, {name: value for name, value in arguments.items() if value})

    def _variable(self, name: str) -> t.Any:
        return self.templar.template(self.task_vars.get(name))

    def _announce(self, options: Values, result: Values) -> None:
        """Warn of a change that waits for a restart. In check mode, record a start for the later tasks."""
        if result.get("restart") and forecast.is_users_play(self.task_vars):
            self.warn(
                f"{self.task_vars['inventory_hostname']} keeps its old configuration and version until the role "
                "restarts it. --diff shows the change. To apply it, run the role with holdfast_node_restart=true on "
                "one server at a time, and unseal each"
            )
        if self.check_mode and "start" in result.get("done", ()):
            address = url(options["api_addr"])
            forecast.record({"started": [address], "empty": [] if result["has_data"] else [address]})

    def _call(self, arguments: Values) -> Values:
        """Run the module.

        If the host has no Python for the holdfast server and dnf offers one, install that or plan to.
        """
        result = explain_old_python(self._execute(arguments))
        if not (result.get("lacks_python") and self.host.offers(PYTHON_PACKAGE)):
            return result
        self.warn(
            f"{self.task_vars['inventory_hostname']} has no Python for the holdfast server, so it gets "
            f"{PYTHON_PACKAGE} from dnf"
        )
        if self.check_mode or arguments.get("state") == "planned":
            arguments = {**arguments, "_given": {**arguments["_given"], "gets_python": True}}
        else:
            self.host.install(PYTHON_PACKAGE)
        return self._execute(arguments)

    def _execute(self, arguments: Values) -> Values:
        """Run the module once, and turn the time that it reports into an offset."""
        result = self.host.execute(arguments)
        if "time" in result:
            result["clock_offset"] = result.pop("time") - time.time()
        return result


def _description(package: Package) -> Values:
    return {"version": package.version, "extras": package.extras, "release": list(package.release or ())}


def _extras(options: Values, needs_pgp: bool) -> list[str]:
    """Return the extras that the task lists, and those that its settings imply."""
    extras = list(options["extras"])
    if options["storage"] != "raft":
        extras.append(options["storage"])
    if needs_pgp:
        extras.append("pgp")
    return extras


def _digest(arguments: Values) -> str:
    """Return a hash of the arguments, to recognize a later task of this run that requests the same configuration."""
    configuration = {name: value for name, value in arguments.items() if name not in ("state", "restart")}
    text = json.dumps(configuration, sort_keys=True, default=str)
    return hmac.new(SALT, text.encode(), hashlib.sha256).hexdigest()
