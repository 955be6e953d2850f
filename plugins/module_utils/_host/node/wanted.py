# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The files and the start parameters that a server should have."""

from __future__ import annotations

import hashlib
import json
import typing as t

from ..configuration import config, lasting, rendering, standby_reads, unit_file
from ..configuration.config_file import ConfigFile
from ..configuration.settings import read_environment
from ..service.managers import Start
from .instance import Instance


class Wanted(t.NamedTuple):
    """The parameters with which a server should be started, and the desired content of its files by path.

    These are the configuration, the environment file and, with systemd, the unit. `has_standby_default` is true
    if disable_standby_reads is set because the user has given no value. `set_variables` are the lasting variables that
    the configuration records.
    """

    start: Start
    texts: dict[str, str]
    digest_without_new_defaults: str
    has_standby_default: bool
    set_variables: set[str]

    @classmethod
    def of(cls, instance: Instance, home: str) -> Wanted:
        """Render the files for the installation in `home`."""
        options = instance.options
        has_standby_default = (
            standby_reads.is_supported(instance.kind, options["_given"]["version"])
            and standby_reads.explicit_value(options["settings"], options["hcl"] or "") is None
        )
        if has_standby_default:
            options = {**options, "settings": {**options["settings"], standby_reads.SETTING: True}}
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
        configuration = rendering.configuration(options, paths, stanzas)
        set_variables = _set_variables(instance, configuration)
        texts = {
            paths.environment: unit_file.environment_file(variables),
            paths.configuration: lasting.with_record(configuration, set_variables),
        }
        if instance.systemd:
            texts[paths.unit_file] = unit(digest)
        old_digest = sha256(unit_file.without_new_defaults(started_with))
        return cls(start, texts, old_digest, has_standby_default, set_variables)

    def needs_restart(self, running_digest: str, has_data: bool) -> bool:
        """Return whether a running server needs a restart to get these settings."""
        if has_data:
            # Such a server ignores retry_join, so changed stanzas can wait for its next start.
            return digest_without_joins(running_digest) != digest_without_joins(self.start.digest)
        return running_digest != self.start.digest


def _set_variables(instance: Instance, configuration: str) -> set[str]:
    """Return the lasting variables that this run sets, and those that were set and that it does not define."""
    states: dict[str, bool] = instance.options["_given"].get("variables", {})
    installed = instance.installed_configuration()
    were_set = lasting.recorded(installed)
    if were_set is None:
        were_set = lasting.inferred(
            installed, ConfigFile(configuration), read_environment([instance.paths.environment])
        )
    if not instance.has_served:  # The first build may have failed because of that variable.
        were_set = set()
    return {name for name in (*were_set, *states) if states.get(name, True)}


def digest_without_joins(digest: str) -> str:
    """Return the part of a configuration hash that does not depend on the retry_join stanzas."""
    return digest.partition("-")[0]


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
