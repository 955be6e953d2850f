# SPDX-License-Identifier: GPL-3.0-or-later
"""The other paths to a refusal of a playbook's rule or step: check mode, and optional variables."""

from __future__ import annotations

import collections
import dataclasses
import functools
import inspect
import re
from unittest import mock

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.run_inputs import RunInputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import runner
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import (
    all_playbooks,
    steps_of,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import named

RULES = {rule for playbook in all_playbooks().values() for rule in playbook.rules}
STEPS = {step.function for playbook in all_playbooks().values() for _name, step in steps_of(playbook)}
GUARDS = list(filter(inspect.isfunction, {first_error, runner.run_step, *RULES, *STEPS}))
# Optional variables, each with a value and the errors that it is meant to lift.
VARIABLES = {
    "holdfast_token": ("s.optional", "token|cannot be decrypted"),
    "holdfast_allow_ephemeral": (True, "ephemeral|inside an execution environment"),
    "holdfast_take_over": (True, "take_over"),
    "holdfast_backup": (False, "holdfast_backup|would go with holdfast_state_dir"),
}
# Check mode needs no confirmation, and cannot find that a change has failed.
NEEDS_REAL_RUN = (
    "holdfast_confirm",
    "The servers were stopped",
    "The cluster runs, but it does not accept",
    "look for a rule that denies this",
    "because the snapshot was not saved",
    "No snapshot was saved before .*no file was written",
    "still responds there, though the servers",
    "could be elected. Stop these servers now",
    "The renewal was not undone",
)


class Recording:
    """A module runner that can repeat its results, so that the test's own runner sees only one run."""

    def __init__(self, run_module):
        self._run_module = run_module
        self._outcomes = collections.defaultdict(list)

    def __call__(self, module, *arguments, **options):
        try:
            result = self._run_module(module, *arguments, **options)
        except RaftError as error:
            self._outcomes[named(module, {})[0]].append(error)
            raise
        self._outcomes[named(module, {})[0]].append(result)
        return result

    def replay(self):
        """Return a module runner with the same results."""
        remaining = {module: list(outcomes) for module, outcomes in self._outcomes.items()}

        def run_module(module, *arguments, **options):
            name, _options = named(module, {})
            if not remaining.get(name):
                return self._run_module(module, *arguments, **options)
            outcome = remaining[name].pop(0)
            if isinstance(outcome, RaftError):
                raise outcome
            return outcome

        return run_module


def on_all_paths(function):
    """Return a rule or step that asserts, whenever it refuses, that it also refuses on the other paths."""

    @functools.wraps(function)
    def checked(inputs, *arguments, **options):
        arguments = [Recording(value) if callable(value) else value for value in arguments]

        def repeat(error):
            for path, other_inputs in _other_paths(inputs, error):
                replayed = [value.replay() if isinstance(value, Recording) else value for value in arguments]
                try:
                    with mock.patch.object(runner, "take_lock", lambda _inputs: None):
                        is_refused = _is_error(function(other_inputs, *replayed, **options))
                except RaftError:
                    is_refused = True
                assert is_refused, f"{function.__name__} does not refuse {path}: {error}"

        try:
            result = function(inputs, *arguments, **options)
        except RaftError as error:
            refusal = error
        else:
            refusal = None
        if refusal:  # Inside the handler, a replayed error would get this one as its context.
            repeat(str(refusal))
            raise refusal
        if _is_error(result):
            repeat(result)
        return result

    return checked


def _is_error(result):
    return isinstance(result, str) and bool(result)


def _other_paths(inputs, error):
    if not isinstance(inputs, RunInputs) or error.startswith("timed out"):  # A timeout is no refusal.
        return
    variant = functools.partial(dataclasses.replace, inputs, warn=lambda _text: None)
    if not inputs.check_mode and not re.search("|".join(NEEDS_REAL_RUN), error):
        yield "in check mode", variant(check_mode=True)
    optional = {name: value for name, (value, lifted) in VARIABLES.items() if not re.search(lifted, error)}
    yield f"with {', '.join(optional)}", variant(variables=inputs.variables.overridden(**optional))
