# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The files and the start parameters that a server should have."""

from __future__ import annotations

import hashlib
import json
import typing as t

from .. import facts
from ..configuration import config, rendering, standby_reads, unit_file
from ..service.managers import Start
from .instance import Instance


class Wanted(t.NamedTuple):
    """The parameters with which a server should be started, and the desired content of its files by path.

    These are the configuration, the environment file and, with systemd, the unit. `standby_setting` is the server's own
    value of disable_standby_reads, or None if it has none yet.
    """

    start: Start
    texts: dict[str, str]
    digest_without_new_defaults: str
    standby_setting: str | None = None

    @classmethod
    def of(cls, instance: Instance, home: str, previous_version: str = "") -> Wanted:
        """Render the files for the installation in `home`. `previous_version` is the one that has last run."""
        options = instance.options
        inputs = options["_given"]
        if not standby_reads.is_supported(instance.kind, inputs["version"]):
            return cls._render(instance, home)
        explicit_value = standby_reads.explicit_value(options["settings"], options["hcl"] or "")
        if explicit_value is not None:
            return cls._render(instance, home)._replace(standby_setting=explicit_value)

        candidates = {value: cls._render(instance, home, value) for value in ("", "true", "false")}
        server = _describe_server(instance, candidates, previous_version)
        own_value = standby_reads.own_value(server)
        if own_value is not None:
            return candidates[own_value]._replace(standby_setting=own_value)
        # Only the playbooks know the other members.
        default = "" if server.is_established else "true"
        return candidates[inputs.get("standby_setting", default)]

    @classmethod
    def _render(cls, instance: Instance, home: str, standby_setting: str = "") -> Wanted:
        options = instance.options
        if standby_setting:
            settings = {**options["settings"], standby_reads.SETTING: standby_setting == "true"}
            options = {**options, "settings": settings}
        paths = instance.paths
        package = options["_given"]
        variables = unit_file.variables(options)
        stanzas = rendering.joins(options, paths)
        startup_settings = rendering.configuration(rendering.without_reloadable(options, instance.kind), paths, [])

        def unit(digest: str) -> str:
            if not instance.systemd:
                return ""
            outputs = instance.outputs.directives
            extras = package["extras"]
            return unit_file.unit(options, paths, instance.account, home, bool(variables), extras, digest, outputs)

        protected = rendering.protected(options, instance.kind)
        secrets = dict(variables)
        if protected:
            secrets[""] = protected
        secrets_digest = unit_file.environment_digest(secrets, options["node_id"])
        # A server that listens on its ports already needs no restart for that capability.
        unit_text = unit("").replace(unit_file.LOW_PORT_CAPABILITY, "")
        started_with = "\0".join((startup_settings, home, unit_text, secrets_digest))
        joins_digest = sha256(json.dumps(stanzas, sort_keys=True))[:8]
        digest = f"{sha256(started_with)}-{joins_digest}"
        listen = config.Addresses.of(options).listen
        account = instance.account if options["create_user"] else ""
        start = Start(home, account, bool(variables), digest, listen)
        texts = {
            paths.environment: unit_file.environment_file(variables),
            paths.configuration: rendering.configuration(options, paths, stanzas),
        }
        if instance.systemd:
            texts[paths.unit_file] = unit(digest)
        return cls(start, texts, sha256(unit_file.without_new_defaults(started_with)))

    def needs_restart(self, running_digest: str, has_data: bool) -> bool:
        """Return whether a running server needs a restart to get these settings."""
        if has_data:
            # Such a server ignores retry_join, so changed stanzas can wait for its next start.
            return digest_without_joins(running_digest) != digest_without_joins(self.start.digest)
        return running_digest != self.start.digest


def _describe_server(
    instance: Instance, candidates: t.Mapping[str, Wanted], previous_version: str
) -> standby_reads.Server:
    """Return the facts that decide about disable_standby_reads. `candidates` has the files for each of its values."""
    configuration = instance.installed_configuration()
    installed = standby_reads.configured_value(configuration.items)
    is_intact = configuration.storage and not configuration.error
    running_digest = instance.service.running()
    last_start = running_digest or facts.text_of(instance.service.files[0])
    started_with = None
    for value, wanted in candidates.items():
        if digest_without_joins(wanted.start.digest) in last_start:
            started_with = value
    was_openbao = previous_version.startswith(f"{instance.kind.word}-")
    return standby_reads.Server(
        installed=installed if installed or is_intact else None,
        started_with=started_with,
        is_established=running_digest is not None or facts.has_state(instance.paths.data),
        gains_setting=was_openbao and not standby_reads.is_supported(instance.kind, previous_version),
    )


def digest_without_joins(digest: str) -> str:
    """Return the part of a configuration hash that does not depend on the retry_join stanzas."""
    return digest.partition("-")[0]


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
