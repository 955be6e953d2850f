# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The files and the start parameters that a server should have."""

from __future__ import annotations

import hashlib
import json
import typing as t

from ..configuration import config, rendering, standby_reads, unit_file
from ..service.managers import Start
from .instance import Instance


class Wanted(t.NamedTuple):
    """The parameters with which a server should be started, and the desired content of its files by path.

    These are the configuration, the environment file and, with systemd, the unit. `has_standby_default` is true
    if disable_standby_reads is set because the user has given no value.
    """

    start: Start
    texts: dict[str, str]
    digest_without_new_defaults: str
    has_standby_default: bool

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
        texts = {
            paths.environment: unit_file.environment_file(variables),
            paths.configuration: rendering.configuration(options, paths, stanzas),
        }
        if instance.systemd:
            texts[paths.unit_file] = unit(digest)
        return cls(start, texts, sha256(unit_file.without_new_defaults(started_with)), has_standby_default)

    def needs_restart(self, running_digest: str, has_data: bool) -> bool:
        """Return whether a running server needs a restart to get these settings."""
        if has_data:
            # Such a server ignores retry_join, so changed stanzas can wait for its next start.
            return digest_without_joins(running_digest) != digest_without_joins(self.start.digest)
        return running_digest != self.start.digest


def digest_without_joins(digest: str) -> str:
    """Return the part of a configuration hash that does not depend on the retry_join stanzas."""
    return digest.partition("-")[0]


def sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
