# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A server that a quorum recovery brings back with the files that it has. An emergency applies no pending change."""

from __future__ import annotations

import os
import re

from ..._base import hcl
from ..._base.address import covers, host_of
from ..._base.results import Inspection
from ..._host import facts
from ..._host.checks import conflicts
from ..._host.configuration import config, diff, lasting, unit_file
from ..._host.configuration.config_file import ConfigFile
from ..._host.configuration.settings import parse_environment
from ..._host.node import host_setup, losses, tls_files
from ..._host.node.instance import Instance
from ..._host.node.lifecycle import Node
from ..._host.node.version import intact_installation, last_installation
from ..._host.node.wanted import Wanted, sha256
from ..._host.pki.verification import Certificate
from ..servers.data_format import is_old_version
from . import needed_settings

DIGEST = re.compile(r"\b[0-9a-f]{64}(-[0-9a-f]{8})?\b")


def find_keepable(instance: Instance) -> Inspection:
    """Return the `installation` with which the server can start again, or "", and whether it `has_usable_files`."""
    installation = intact_installation(instance)
    if is_old_version(instance.kind.name, installation):
        installation = ""
    if not installation and facts.has_state(instance.paths.data):
        instance.module.warn(
            f"the program of {instance.options['node_id']} is missing, damaged or too old, so it gets the inventory's "
            "version. No leader can check that first"
        )
    return {"changed": False, "installation": installation, "has_usable_files": _has_usable_files(instance)}


def _has_usable_files(instance: Instance) -> bool:
    """Return whether the host's files are legible, and describe the server that the inventory names."""
    installed = instance.installed_configuration()
    if installed.error or not installed.is_managed or not installed.listeners:
        return False
    if instance.systemd and not conflicts.is_managed_unit(facts.text_of(instance.paths.unit_file)):
        return False
    has_tls = not installed.listeners[0].is_true("tls_disable")
    return (
        installed.data_dir == instance.paths.data
        and installed.values("node_id") == [instance.options["node_id"]]
        and has_tls == config.Addresses.of(instance.options).api.startswith("https:")
    )


class KeptNode(Node):
    """A node that gets only what it needs in order to serve. Its result lists the rest as `pending`."""

    def present(self, switch: bool, always: bool = False, starts: bool = True) -> Inspection:
        instance = self.instance
        inspection = instance.inspect()
        inspection["previous_version"] = last_installation(instance)
        losses.check_version(instance, inspection)
        wanted = Wanted.of(instance, self.version.home)
        texts = self._kept_texts(wanted)
        pending = ["plugins"] if instance.plugins.is_pending else []
        start = wanted.start
        if self._differs(texts, wanted):
            pending.append("settings")
            start = start._replace(
                has_environment=bool(texts[instance.paths.environment]),
                digest=self._kept_digest(texts),
                listen=hcl.value_of(ConfigFile(texts[instance.paths.configuration]).listeners[0].body, "address"),
            )
        if instance.systemd:
            unit = (texts if "settings" in pending else wanted.texts)[instance.paths.unit_file]
            texts[instance.paths.unit_file] = DIGEST.sub(start.digest, unit, count=1)
        needs_certificate = self._needs_certificate(inspection)
        if needs_certificate:
            losses.check_certificates(instance, inspection)
        elif tls_files.is_new_chain(instance, inspection["certificate"]):
            pending.append("certificate")
        undefined = wanted.set_variables - set(instance.options["_given"].get("variables", ()))
        if undefined & set(lasting.OF_CERTIFICATE):  # A new host's certificate would lack what clients need.
            pending.append("certificate variables")

        if not self.version.is_current():
            self.version.install(self._archive())
            if instance.changes.dry and not self.version.is_installed():
                inspection["archive_for"] = self.version.installer.target
        if self._lacks_files():
            host_setup.prepare(instance)
        if needs_certificate:
            self._renew_certificate(inspection["running"])
        if not inspection["running"]:
            self._switch.write({path: text for path, text in texts.items() if text != facts.text_of(path)})
        if starts and not (inspection["running"] and instance.service.settled()):
            instance.changes.do("start", lambda: instance.service.start(start))
        return {**inspection, "version": self.version.name, "restart": False, "keeps_files": True, "pending": pending}

    def _kept_texts(self, wanted: Wanted) -> dict[str, str]:
        """Return the installed files by path, with the settings and the program that the server needs."""
        instance = self.instance
        paths = instance.paths
        texts = dict(self._installed_texts(wanted.texts))
        texts[paths.configuration] = needed_settings.applied(
            instance.installed_configuration(), ConfigFile(wanted.texts[paths.configuration]), instance.options
        )
        if instance.systemd:
            old_home = f"{instance.prefix}/{last_installation(instance)}/"
            texts[paths.unit_file] = texts[paths.unit_file].replace(old_home, f"{self.version.home}/")
        return texts

    def _differs(self, texts: dict[str, str], wanted: Wanted) -> bool:
        """Return whether the inventory has other settings than these files."""
        paths = self.instance.paths

        def unit_of(files: dict[str, str]) -> str:
            unit = files.get(paths.unit_file, "")
            return DIGEST.sub("", unit, count=1).replace(unit_file.LOW_PORT_CAPABILITY, "")

        return (
            diff.needs_reload(ConfigFile(texts[paths.configuration]), ConfigFile(wanted.texts[paths.configuration]))
            or parse_environment(texts[paths.environment]) != parse_environment(wanted.texts[paths.environment])
            or unit_of(texts) != unit_of(wanted.texts)
        )

    def _kept_digest(self, texts: dict[str, str]) -> str:
        """Return the hash of the last start if it still applies. Any other makes the next build restart the server."""
        instance = self.instance
        last_digest = DIGEST.search(facts.text_of(instance.service.files[0]))
        configuration = ConfigFile(texts[instance.paths.configuration])
        is_edited = diff.needs_reload(instance.installed_configuration(), configuration)
        if last_digest and not is_edited and last_installation(instance) == self.version.name:
            return last_digest[0]
        return sha256(self.version.name)

    def _needs_certificate(self, inspection: Inspection) -> bool:
        """Return whether the controller would reject the server's certificate, and has one to install."""
        options = self.instance.options
        installed = Certificate(inspection["certificate"], facts.text_of(self.instance.paths.key))
        names = installed.valid_names(options["tls_ca_content"] or inspection["ca"])
        wanted = Certificate(options["tls_cert_content"] or "", options["tls_key_content"] or "")
        host = host_of(config.Addresses.of(options).api)
        if covers(names, host):
            return False
        # With holdfast_tls_server_name, no certificate need name the host.
        return not names or covers(wanted.valid_names(""), host)

    def _renew_certificate(self, is_running: bool) -> None:
        instance = self.instance
        tls_files.write_ca(instance)
        tls_files.write_certificate(instance)
        if is_running and instance.options["tls_cert_content"]:
            instance.changes.do("reload", instance.service.reload)

    def _lacks_files(self) -> bool:
        """Return whether a directory or a plugin is missing, as after a reboot or the loss of a disk."""
        instance = self.instance
        paths = instance.paths
        directories = [paths.data] if instance.systemd else [paths.data, paths.run, paths.log]
        return bool(instance.plugins.missing) or not all(map(os.path.isdir, directories))
