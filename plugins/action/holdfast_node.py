# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of holdfast_node: validates the options, reads certificates and keys, and copies the archive to the host."""

from __future__ import annotations

import datetime
import hashlib
import hmac
import json
import os
import re
import secrets
import shlex
import typing as t

from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils._address import url
from ansible_collections.holdfast.raft.plugins.module_utils._errors import MissingLibrary, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host import hcl
from ansible_collections.holdfast.raft.plugins.module_utils._host.install_holdfast import PYTHON_PACKAGE
from ansible_collections.holdfast.raft.plugins.module_utils._pki import certificate, x509
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import seal_key_in
from ansible_collections.holdfast.raft.plugins.modules.holdfast_node import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils import _forecast
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Templated, is_controller
from ansible_collections.holdfast.raft.plugins.plugin_utils._forked import fork_modules
from ansible_collections.holdfast.raft.plugins.plugin_utils._host_python import explain_old_python
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory import vault_files
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.extra_vars import cut_value_errors
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.templates import check_templates
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.unknown import ignored_variable_warnings
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.variables import used_by
from ansible_collections.holdfast.raft.plugins.plugin_utils._packages import check_offered, install_package, package_offered
from ansible_collections.holdfast.raft.plugins.plugin_utils._role import download, validation
from ansible_collections.holdfast.raft.plugins.plugin_utils._role.checksum import verify
from ansible_collections.holdfast.raft.plugins.plugin_utils._role.package import SUPERVISOR, Package, Packages

MODULE = "holdfast.raft.holdfast_node"
SCHEDULING = ("build", "grow", "upgrade", "rotate_certificates")  # These playbooks end by installing the snapshot job.
TLS = ("tls_ca", "tls_cert", "tls_key")
# Options that are used on the controller and not passed to the module.
CONTROLLER_OPTIONS = (
    "archive",
    "archive_cache",
    "extras",
    "seen",
    "seal_key_src",
    "previous_seal_key_src",
    *(f"{name}_src" for name in TLS),
)
# A random key for this run, shared by the forked workers. It keeps secrets from being guessed from the digest in a result.
SALT = secrets.token_bytes(32)

Values = t.Dict[str, t.Any]


class ActionModule(ActionBase):  # type: ignore[misc]
    """Prepares the arguments of holdfast_node on the controller, then runs the module on the host."""

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        result: Values = super().run(tmp, task_vars)
        task_vars = task_vars or {}
        if is_controller(self, task_vars):
            fork_modules(self)
        try:
            return {**result, **self._run(task_vars)}
        except RaftError as exc:
            return {**result, "failed": True, "msg": str(exc)}

    def _run(self, task_vars: Values) -> Values:
        _result, options = self.validate_argument_spec(argument_spec=SPEC)
        if self._task._role is not None and _forecast.is_users_play(task_vars):
            if errors := cut_value_errors():
                raise RaftError(f"{'; '.join(errors)}. Nothing was changed")
            for warning in ignored_variable_warnings(task_vars):
                self._display.warning(warning)
            if options["state"] == "present" and "holdfast_plan" not in task_vars:
                check_templates(self._templar, task_vars["inventory_hostname"], task_vars, used_by("build"))
        arguments = {name: value for name, value in self._task.args.items() if name not in CONTROLLER_OPTIONS}
        if options["state"] in ("absent", "previous"):
            return self._call(arguments, task_vars)
        dry = bool(self._task.check_mode) or options["state"] == "planned"
        auto_join, pgp_keys, reboot, checksum = (
            self._templar.template(task_vars.get(f"holdfast_{name}")) for name in ("auto_join", "pgp_keys", "reboot", "release_checksum")
        )
        if checksum and options["archive"] == "auto":
            raise RaftError("holdfast_release_checksum is set, but no holdfast_release names a file to verify. Nothing was changed")
        variables, seen, processor = RunVariables(Templated(task_vars, self._templar.template)), options["seen"] or {}, ""
        if download.is_download(options["archive"]):
            places = variables.text("holdfast_release_mirror"), variables.text("holdfast_release_key")
            source, processor = (
                download.Source(options["archive"], str(checksum or ""), *places),
                seen.get("processor") or self._processor(),
            )
            options["archive"] = download.fetch(source, processor, options["archive_cache"])
        elif checksum:
            verify(options["archive"], str(checksum))
        needed = {options["storage"]: options["storage"] != "raft", "pgp": bool(pgp_keys)}
        extras = [*options["extras"], *(extra for extra, wanted in needed.items() if wanted)]
        packages = Packages(options["archive"], extras, options["archive_cache"])
        package = packages.described()
        self._validate(options, package, auto_join, pgp=needed["pgp"])
        contents = {name: _content(self._loader, options, name, dry) for name in TLS}
        if not dry:
            _check_certificate(options, contents)
        given: Values = {"version": package.version, "extras": package.extras, "path": "", "release": list(package.release or ())}
        # With holdfast_reboot, rolling_restart only inspects the host and installs nothing.
        given["looks"] = options["state"] == "planned" and boolean(reboot or False, strict=False)
        given.update({short: bool(options[f"{name}_src"] or contents[name]) for short, name in (("ca", "tls_ca"), ("tls", "tls_cert"))})
        arguments.update(service_environment=options["service_environment"], seal=_seal(self._loader, options, dry), audit=options["audit"])
        arguments.update({f"{name}_content": contents[name] for name in TLS}, _given=given)
        digest = _digest(arguments)
        settled = seen.get("running") and not seen.get("planned") and not seen.get("restart")
        if seen.get("digest") == digest and settled and options["state"] == "present":
            return {**seen, "changed": False, "done": []}
        # If the inspection has shown that the archive is needed, the host is not asked again.
        done = seen if seen.get("archive_for") and not dry else self._call(arguments, task_vars)
        if "archive_for" in done and not dry:  # It is empty for a release file, which has one platform.
            given["path"] = self._upload(packages.built(done["archive_for"]).path)
            given["supervisor"] = self._upload(SUPERVISOR) if package.release else ""
            done = self._call(arguments, task_vars)
        plan = task_vars.get("holdfast_plan") or {}
        if done.get("lacks_rclone") and plan.get("schedule") == "present" and plan.get("playbook") in SCHEDULING:
            check_offered(self, "rclone")
        self._announce(options, done, task_vars)
        return {**done, "digest": digest, "processor": processor}

    def _announce(self, options: Values, result: Values, task_vars: Values) -> None:
        """Warn of a change that waits for a restart. In check mode, record a start for the later tasks."""
        if result.get("restart") and _forecast.is_users_play(task_vars):
            self._display.warning(
                f"{task_vars['inventory_hostname']} keeps its old configuration and version until the role restarts "
                "it. --diff shows the change. To apply it, run the role with holdfast_node_restart=true on one "
                "server at a time, and unseal each"
            )
        if self._task.check_mode and "start" in result.get("done", ()):
            address = url(options["api_addr"])
            _forecast.record({"started": [address], "empty": [] if result["has_data"] else [address]})

    def _processor(self) -> str:
        done = self._low_level_execute_command("uname -m", sudoable=False)
        if done["rc"] or not done["stdout"].split():
            raise RaftError(f"this host does not tell its processor with `uname -m`: {done['stderr'].strip()}. Nothing was changed")
        return str(done["stdout"].split()[-1])

    def _call(self, arguments: Values, task_vars: Values) -> Values:
        """Run the module. If the host has no Python for the holdfast server and dnf offers one, install that or plan to."""
        done = explain_old_python(self._execute_module(MODULE, arguments, task_vars=task_vars))
        if not (done.get("lacks_python") and package_offered(self, PYTHON_PACKAGE)):
            return done
        self._display.warning(
            f"{task_vars['inventory_hostname']} has no Python for the holdfast server, so it gets {PYTHON_PACKAGE} from dnf"
        )
        if self._task.check_mode or arguments.get("state") == "planned":
            arguments = {**arguments, "_given": {**arguments["_given"], "gets_python": True}}
        else:
            install_package(self, task_vars, PYTHON_PACKAGE)
        return dict(self._execute_module(MODULE, arguments, task_vars=task_vars))

    def _validate(self, options: Values, package: Package, auto_join: t.Any, pgp: bool) -> None:
        """Raise RaftError if a server could not run with these options.

        `auto_join` is the expression that the playbooks use for joins. `pgp` is true if a new cluster's unseal keys are encrypted.
        """
        variables = json.loads(options["service_environment"])
        stanzas = [{key: value for key, value in stanza.items() if value is not None} for stanza in options["retry_join"]]
        found = [f"holdfast_retry_join: {fault}" for fault in validation.retry_join_errors(stanzas)]
        found += [f"holdfast_environment: {fault}" for fault in validation.environment_errors(variables)]
        found += [f"holdfast_node_hcl: {fault}" for fault in validation.hcl_errors(options["hcl"], options["settings"])]
        if not found:
            found = validation.storage_errors(options["storage"], options["postgresql_url"], variables, [stanzas, auto_join])
        if found:
            raise RaftError(f"the configuration cannot be used: {'; '.join(found)}. Nothing was changed")
        server = package.release.server if package.release else HOLDFAST.name
        fault = validation.seal_or_audit_error(json.loads(options["seal"]), json.loads(options["audit"]), server, package.version)
        if fault:
            raise RaftError(f"{fault}. Nothing was changed")
        if package.release:
            fault = validation.release_error(package.release, options["storage"], options["non_voter"])
            names = [*options["settings"], *(item.name for item in hcl.parse(options["hcl"]))]
            fault = fault or validation.seal_plugin_error(package.release, json.loads(options["seal"]), names)
            if fault:
                raise RaftError(f"{fault}. Nothing was changed")
            return  # OpenBao and Vault need no extras.
        expressions = [str(stanza.get("auto_join") or "") for stanza in stanzas] + [str(auto_join or "")]
        missing = validation.needed_extras(expressions, options["storage"], package.extras, json.loads(options["seal"]))
        if pgp and "pgp" not in package.extras:
            missing.append("holdfast_pgp_keys needs the extra pgp")
        if missing:
            way = (
                "List them in holdfast_extras"
                if options["archive"] == "auto"
                else 'Build an archive that includes them: make dist EXTRAS="..."'
            )
            raise RaftError(
                f"the configuration needs extras that the holdfast archive lacks: {'; '.join(missing)}. Nothing was changed. {way}"
            )

    def _upload(self, archive: str) -> str:
        """Copy the installation file `archive` to the managed host unless it is the controller itself, and return its path there."""
        if self._connection.transport == "local" and not self._play_context.become:
            return archive
        shell = self._connection._shell
        if shell.tmpdir is None:
            self._make_tmp_path()
        remote = shell.join_path(shell.tmpdir, os.path.basename(archive))
        self._transfer_file(archive, remote)
        self._fixup_perms2((shell.tmpdir, remote))
        return str(remote)


def _content(loader: t.Any, options: Values, name: str, dry: bool) -> str:
    """Return the content of a certificate or key. In a dry run, a missing file counts as empty."""
    path = options[f"{name}_src"]
    if options[f"{name}_content"] or not path:
        return options[f"{name}_content"] or ""
    try:
        return re.sub(r"\r\n?", "\n", vault_files.read(loader, path).decode())
    except UnicodeDecodeError:
        with open(path, "rb") as packed:
            reason = certificate.form(packed.read()).replace("FILE", shlex.quote(path))
        raise RaftError(f"{path} {reason}. Nothing was changed") from None
    except (OSError, ValueError) as exc:
        if dry:
            return ""
        raise RaftError(f"{path} cannot be read on the controller: {exc}. Nothing was changed") from None


def _seal(loader: t.Any, options: Values, dry: bool) -> str:
    """Return the `seal` option with the static keys from the controller added. In a dry run, a missing key file counts as empty."""
    seal, path, previous = json.loads(options["seal"]), options["seal_key_src"], options["previous_seal_key_src"]
    static = seal.get("static") or {}
    if "static" not in seal or static.get("current_key") or not path:
        return str(options["seal"])
    keys = {"current_key": "" if dry and not os.path.exists(path) else _seal_key(loader, path)}
    if (
        previous
        and os.path.exists(previous)
        and not static.get("previous_key")
        and (key := _seal_key(loader, previous)) != keys["current_key"]
    ):
        keys["previous_key"] = key
    names = {f"{name}_id": hashlib.sha256(key.encode()).hexdigest()[:8] for name, key in keys.items()}
    return json.dumps({**seal, "static": {**names, **static, **keys}})


def _seal_key(loader: t.Any, path: str) -> str:
    """Return the text of a static seal key file on the controller. Raise RaftError if it is unreadable or has no valid key."""
    try:
        key = vault_files.read(loader, path).decode("utf-8-sig").strip()
    except UnicodeDecodeError:
        key = ""
    except OSError as exc:
        raise RaftError(f"{path}, the key with which the servers unseal themselves, cannot be read: {exc}. Nothing was changed") from None
    if "://" not in key and not seal_key_in(key.encode()):
        raise RaftError(f"{path} must have its seal key as text, such as the output of openssl rand -hex 32. Nothing was changed")
    return key


def _check_certificate(options: Values, contents: dict[str, str]) -> None:
    """Raise RaftError if the server's TLS certificate does not match its key or its CA, or is not valid now.

    This runs before anything is copied to the host.
    """
    if not contents["tls_cert"]:
        return
    try:
        x509.require_library()
    except MissingLibrary as exc:
        raise RaftError(f"{exc} on the controller. Nothing was changed") from exc
    now = datetime.datetime.now(datetime.timezone.utc)
    found = certificate.faults(contents["tls_cert"].encode(), contents["tls_key"].encode(), contents["tls_ca"].encode(), now)
    if found:
        raise RaftError(
            f"the certificate {options['tls_cert_src'] or 'of tls_cert_content'} was not copied: {'; '.join(found)}. Correct it (or the "
            "controller's clock), and run again"
        )


def _digest(arguments: Values) -> str:
    """Return a hash of the holdfast_node arguments, to recognize a later task of this run that requests the same configuration."""
    text = json.dumps({name: value for name, value in arguments.items() if name not in ("state", "restart")}, sort_keys=True, default=str)
    return hmac.new(SALT, text.encode(), hashlib.sha256).hexdigest()
