# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The two clusters of a migration, each with the variables of its own group, and the way to run modules on them."""

from __future__ import annotations

import dataclasses
import functools
import json
import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import KINDS
from ....module_utils._cluster.models import Node
from ....module_utils._features.migrate import findings
from ..._actions import converter
from ..._actions.controller import with_api_defaults
from ..._plan.connection import Target
from ..._plan.modules import NO_TOKEN, RunModule, raft_info
from ..._plan.plan import ModuleResult, Options
from ..._plan.run_inputs import RunInputs, old_inputs
from .converting import convert_snapshot


def as_restore(new: RunInputs, old: RunInputs) -> RunInputs:
    """Return the new cluster's plan with the variables that restore the old cluster's snapshot.

    An empty cluster needs no backup.
    """
    keys = new.variables.path("holdfast_restore_shares_file") or old.paths.keys.shares_file
    variables = new.variables.overridden(
        holdfast_restore_shares_file=keys, holdfast_backup=False, holdfast_restore_from=""
    )
    return dataclasses.replace(new, variables=variables)


def token_of(inputs: RunInputs) -> Options:
    """Return the options that supply a cluster's token."""
    keys = inputs.paths.keys
    return {
        "token": inputs.variables.text("holdfast_token") or None,
        "token_file": keys.token_file,
        "token_command": keys.token_command,
    }


class Clusters:
    """The old and the new cluster.

    `keys` is the file with the old cluster's unseal or recovery keys. `filled` has those servers of the new cluster
    that get the snapshot.
    """

    def __init__(self, inputs: RunInputs, run_module: RunModule) -> None:
        self.old = old_inputs(inputs)
        self.new = self.filled = as_restore(inputs, self.old)
        self.keys = self.new.variables.path("holdfast_restore_shares_file")
        self.leave_behind = inputs.variables.names("holdfast_leave_behind")
        self._run_module = run_module

    def fill_only(self, host: str) -> None:
        """Leave out all servers of the new cluster but the one on `host`."""
        others = [other for other in self.new.wanted if other != host]
        self.filled = dataclasses.replace(self.new, variables=self.new.variables.overridden(holdfast_remove=others))

    def _run(self, inputs: RunInputs, module: Target, tolerate: bool = False, **options: t.Any) -> t.Any:
        api = {**inputs.api(), "token": inputs.variables.text("holdfast_token")}
        options = with_api_defaults(module, options, api)
        if isinstance(module, str):
            return self._run_module(module, tolerate, **options)
        return self._run_module(module, **options)

    @property
    def on_old(self) -> RunModule:
        return functools.partial(self._run, self.old)

    @property
    def on_new(self) -> RunModule:
        return functools.partial(self._run, self.filled)

    @property
    def on_copy(self) -> RunModule:
        """Return a runner for the new cluster after the restore, when it accepts the old cluster's token."""
        return functools.partial(self._run, self.filled, **token_of(self.old))

    def nodes(self, inputs: RunInputs) -> dict[str, Node]:
        """Return the status of each host's server. No token is sent."""
        info = raft_info(functools.partial(self._run, inputs), tolerate=True, probe=False, timeout=5, **NO_TOKEN)
        if info.error:
            raise RaftError(f"the cluster {inputs.name} cannot be queried: {info.error}")
        return dict(zip(inputs.wanted, info.nodes))

    @functools.cached_property
    def _new_version(self) -> str:
        """Return the version of the first new server that responds, or ""."""
        versions = [node.version for node in self.nodes(self.filled).values()]
        return next(filter(None, versions), "")

    def unseal(self, inputs: RunInputs, **options: t.Any) -> ModuleResult:
        """Unseal a cluster, by default with the old cluster's keys."""
        timeout = inputs.wait_timeout
        return dict(self._run(inputs, "raft_unseal", **{"shares_file": self.keys, "wait_timeout": timeout, **options}))

    def check(self, target: str, types: t.Mapping[str, list[str]], known_secrets: Options | None) -> ModuleResult:
        """Return what the old cluster's API shows about the move. The trial compares the settings."""
        report = self.on_old(
            "migration_check",
            to=target.lower(),
            to_version=self._new_version,
            leave_behind=self.leave_behind,
            settings=False,
            types=types,
            known_secrets=known_secrets,
        )
        ansible_fields = ("changed", "failed", "warnings", "deprecations")
        return {name: value for name, value in report.items() if name not in ansible_fields}

    def convert(
        self, path: str, target: str, also_left: t.Sequence[str] = (), *, dest: str, run_id: str = ""
    ) -> ModuleResult:
        """Convert a snapshot into the file `dest`, and return the report.

        The new cluster's seal is used, which also shows that this seal opens the data.
        """
        seal = self.new.variables.value("holdfast_seal")
        options = {
            "leave_behind": [name for name in (*self.leave_behind, *also_left) if not findings.is_name(name)],
            "converter": converter.install(self.new.variables),
            "seal": json.dumps(seal) if seal else None,
            "seal_key_file": self.new.seal_key or None,
        }
        convert = functools.partial(
            convert_snapshot,
            path=path,
            dest=dest,
            to=KINDS[target],
            to_version=self._new_version,
            options=options,
            run_id=run_id,
        )
        return dict(self.on_old(convert, shares_file=self.keys))
