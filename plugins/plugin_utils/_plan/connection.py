# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The way in which a step runs a module, or calls a function with the connection options in its own process."""

from __future__ import annotations

import dataclasses
import typing as t

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ...module_utils._base import progress, symptoms
from ...module_utils._base.errors import RaftError
from ...module_utils._base.lists import tidy
from ...module_utils._cluster import module_base
from ...module_utils._cluster.key_checks import stored_keys

T = t.TypeVar("T")
Target = str | t.Callable[[module_base.Caller], t.Any]  # the name of a module, or a function


class RunModule(t.Protocol):
    """The way in which a step reaches the cluster. The run's addresses, CA and token are the default options."""

    @t.overload
    def __call__(self, module: str, /, tolerate: bool = False, **options: t.Any) -> dict[str, t.Any]:
        """Run a module on the controller. Raise RaftError if it fails, unless `tolerate` is true."""

    @t.overload
    def __call__(self, function: t.Callable[[module_base.Caller], T], /, **options: t.Any) -> T:
        """Call a function with a `Connection` that has these options. Raise RaftError if it fails."""


@dataclasses.dataclass
class Connection:
    """The validated options that all modules of the API share, with their defaults from the environment."""

    params: dict[str, t.Any] = dataclasses.field(repr=False)
    check_mode: bool
    no_log_values: set[str] = dataclasses.field(repr=False)
    show_warning: t.Callable[[str], None]

    @classmethod
    def of(cls, options: t.Mapping[str, t.Any], check_mode: bool, show_warning: t.Callable[[str], None]) -> Connection:
        """Validate options, of which those with the value None count as absent. Raise RaftError if one is invalid."""
        given = {name: value for name, value in options.items() if value is not None}
        spec = {**module_base.connection(), **module_base.authentication(), **stored_keys.options()}
        if "wait_timeout" in given:
            spec["wait_timeout"] = {"type": "int"}
        validation = ArgumentSpecValidator(spec).validate(given)
        params = dict(validation.validated_parameters)
        connection = cls(params, check_mode, set(), show_warning)
        module_base.mask(connection, filter(None, [params["token"], params["proxy"], *(params["shares"] or ())]))
        if validation.error_messages:
            raise RaftError(module_base.masked(connection, validation.error_messages[0]))
        tidy(params, spec)
        return connection

    def warn(self, warning: str) -> None:
        self.show_warning(module_base.masked(self, warning))

    def call(self, function: t.Callable[[Connection], T]) -> T:
        """Return a function's result. For any exception, raise a RaftError with the message of a module."""
        progress.reset()
        try:
            return function(self)
        except Exception as exc:
            failure = module_base.failure_of(self, exc)
        # Outside the handler, the error keeps no context with an unmasked message.
        raise RaftError(module_base.masked(self, failure["msg"]), *symptoms.of_result(failure))
