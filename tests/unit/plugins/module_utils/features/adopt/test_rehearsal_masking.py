# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that the validation of an adopted server's variables makes Ansible mask none of their values."""

from __future__ import annotations

import json

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt import rehearsal


def test_no_value_is_registered_as_a_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    registered = set()
    validate = ArgumentSpecValidator.validate

    def recording(validator, parameters):
        result = validate(validator, parameters)
        registered.update(result._no_log_values)  # ansible-core 2.22 masks these for the rest of the run.
        return result

    monkeypatch.setattr(ArgumentSpecValidator, "validate", recording)
    options = rehearsal.options_of({"holdfast_audit": [{"type": "file"}], "holdfast_environment": {"GOMAXPROCS": "2"}})
    assert json.loads(options["audit"]) == [{"type": "file"}]
    assert registered == set()
