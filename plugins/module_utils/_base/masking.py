# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The masking of a module's secrets.

Some options mix secrets with ordinary values, such as a seal. Ansible masks each value in a `no_log` option wherever it
occurs, even `file` or `2`. Since ansible-core 2.22, it does so for the rest of the run. These options therefore have
the type `json`, and are masked as one string.
"""

from __future__ import annotations

import contextlib
import io
import json
import os
import typing as t

from ansible.module_utils.basic import AnsibleModule

Spec = t.Mapping[str, t.Mapping[str, t.Any]]
EMPTY = ("{}", "[]")
SECRETS_KEY = "_ansible_new_secrets"
ON_CONTROLLER = "_HOLDFAST_ON_CONTROLLER"  # Our actions set this variable. Neither SSH nor sudo passes it on.


def for_validation(spec: Spec) -> dict[str, t.Any]:
    """Return a spec that masks no JSON option, for a validation that neither logs nor returns its arguments."""
    return _unmasked(spec, _json_secrets(spec))


def nested_list_error(spec: Spec, params: t.Mapping[str, t.Any]) -> str:
    """Return an error if an option has a list in place of a dictionary. Ansible's own would show its secrets."""
    for name, option in spec.items():
        if "options" not in option:
            continue
        value = params.get(name)
        for number, item in enumerate(value if isinstance(value, list) else [value], 1):
            if isinstance(item, list):
                return f"item {number} of {name} is a list, and must be a dictionary; the filter flatten may be missing"
            if isinstance(item, dict) and (error := nested_list_error(option["options"], item)):
                return error
    return ""


def _json_secrets(spec: Spec) -> list[str]:
    return [name for name, option in spec.items() if option.get("no_log") and option.get("type") == "json"]


def _unmasked(spec: Spec, names: t.Iterable[str]) -> dict[str, t.Any]:
    return {**spec, **{name: {**spec[name], "no_log": False} for name in names}}


def _occurs_in_json(secret: str, document: str) -> bool:
    """Return whether a string in the document has the secret in a form that Ansible masks: plain, or as JSON."""
    forms = (secret, json.dumps(secret)[1:-1], json.dumps(secret, ensure_ascii=False)[1:-1])
    return any(json.dumps(form)[1:-1] in document for form in forms)


class MaskingModule(AnsibleModule):  # type: ignore[misc]  # ansible-core has no types
    """A module that masks a secret JSON option as a whole, unless it is empty. It never shows an unknown option."""

    argument_spec: Spec

    def mask_further_secrets(self) -> None:
        """Mask the secrets that are only a part of an option. A module that has some overrides this."""

    def _load_params(self) -> None:
        """Prepare the arguments for Ansible's validation, which decides what is masked."""
        super()._load_params()
        self.mask_further_secrets()
        spec = self.argument_spec
        if error := nested_list_error(spec, self.params):
            self.params.clear()
            self.fail_json(msg=error)
        for name in _json_secrets(spec):
            value = self.params.get(name)
            if isinstance(value, (str, list, dict)):
                self.params[name] = value.strip() if isinstance(value, str) else json.dumps(value)
        empty_names = [name for name, option in spec.items() if self.params.get(name, option.get("default")) in EMPTY]
        self.argument_spec = _unmasked(spec, empty_names)

        aliases = {alias for option in spec.values() for alias in option.get("aliases", ())}
        for name in self.params:
            if name not in spec and name not in aliases and not name.startswith("_ansible_"):
                self.params[name] = None  # It may be a misspelt secret option. The validation refuses its name.

    def is_output_recorded(self) -> bool:
        """Return whether sudo's `log_output` may record what the module prints.

        It may on any host, because `sudo su -` leaves no sign of sudo in the environment.
        """
        return "SUDO_USER" in os.environ or ON_CONTROLLER not in os.environ

    def _record_module_result(self, o: dict[str, t.Any]) -> None:
        """Print the result. If that may be recorded, add no secret that it does not already contain.

        ansible-core 2.22 adds all of the module's secrets in plain text, so that the controller can mask them.
        """
        if self.is_output_recorded() and SECRETS_KEY in o:
            secrets = o.pop(SECRETS_KEY)
            with contextlib.redirect_stdout(io.StringIO()) as stream:
                super()._record_module_result(o)
            if contained := [secret for secret in secrets if _occurs_in_json(secret, stream.getvalue())]:
                o[SECRETS_KEY] = contained
        super()._record_module_result(o)
