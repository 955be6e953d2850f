# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The BAO_* and VAULT_* environment variables from which the connection options take their defaults."""

from __future__ import annotations

import hashlib
import os
import typing as t

from ansible.module_utils.basic import env_fallback
from ansible.module_utils.errors import AnsibleFallbackNotFound

from .._base.duration import seconds
from .._base.errors import RaftError

# The options that can make a request fail, with the ends of their variables' names.
SUFFIXES = {
    "ca_cert": "CACERT",
    "ca_path": "CAPATH",
    "client_cert": "CLIENT_CERT",
    "client_key": "CLIENT_KEY",
    "tls_server_name": "TLS_SERVER_NAME",
    "timeout": "CLIENT_TIMEOUT",
    "token": "TOKEN",
}
# A cluster's file `env` sets this to the SHA-256 of the token that it exports, a space, and the cluster's home.
TOKEN_MARK = "HOLDFAST_TOKEN_MARK"


def names(suffix: str) -> list[str]:
    """Return BAO_X and then VAULT_X, the order that OpenBao's own client uses."""
    return [f"BAO_{suffix}", f"VAULT_{suffix}"]


def value(environment: t.Mapping[str, str], suffix: str) -> str:
    """Return the value of BAO_X or else of VAULT_X, or an empty string."""
    return next(filter(None, map(environment.get, names(suffix))), "")


def token_for(environment: t.Mapping[str, str], home: str) -> str:
    """Return the token for the cluster with that home, or an empty string. One of another cluster is skipped."""
    digest, _blank, marked_home = environment.get(TOKEN_MARK, "").partition(" ")
    is_own_mark = os.path.realpath(marked_home) == os.path.realpath(home)
    for token in filter(None, map(environment.get, names("TOKEN"))):
        if is_own_mark or _digest(token) != digest:
            return token
    return ""


def marked_token(environment: t.Mapping[str, str]) -> tuple[list[str], str]:
    """Return the variables that have the token from a cluster's file `env`, and that cluster's home."""
    digest, _blank, home = environment.get(TOKEN_MARK, "").partition(" ")
    return [name for name in names("TOKEN") if _digest(environment.get(name, "")) == digest], home


def _digest(token: str) -> str:
    return hashlib.sha256(os.fsencode(token)).hexdigest()


def means_skip(text: str) -> bool:
    """Return whether a value of `*_SKIP_VERIFY` turns the verification off."""
    return text.strip().lower() in ("1", "t", "true", "yes", "on")


def env(suffix: str) -> tuple[t.Any, list[str]]:
    """Return an option's fallback to the two variables. As in `value`, an empty one does not hide the other."""
    if suffix == "NAMESPACE":  # An empty value names the root namespace.
        return env_fallback, names(suffix)
    return _text_fallback, names(suffix)


def _text_fallback(*variables: str) -> str:
    return next(filter(None, map(os.environ.get, variables)), "") or str(env_fallback(*variables))


def verify_fallback(*variables: str) -> bool:
    """Return the fallback for `validate_certs`, which is the inverse of `*_SKIP_VERIFY`."""
    for name in variables:
        if name in os.environ:
            return not means_skip(os.environ[name])
    raise AnsibleFallbackNotFound


def timeout_fallback(*variables: str) -> float:
    """Return the fallback for `timeout`."""
    for name in variables:
        if os.environ.get(name):
            return _timeout(os.environ[name])
    raise AnsibleFallbackNotFound


def _timeout(text: str) -> float:
    """Parse seconds or a Go duration. Return 0 for anything else, because Ansible's error would name no variable."""
    try:
        return seconds(text)
    except RaftError:
        return 0.0


def sources(params: t.Mapping[str, t.Any]) -> dict[str, str]:
    """Return words such as "the environment variable BAO_CACERT" for each option that has a variable's value."""
    found = {}
    for option, suffix in SUFFIXES.items():
        variables = [name for name in names(suffix) if _supplies(name, params.get(option))]
        if variables:
            noun = "variable" if len(variables) == 1 else "variables"
            found[option] = f"the environment {noun} {' and '.join(variables)}"
    return found


def _supplies(variable: str, option_value: object) -> bool:
    text = os.environ.get(variable)
    if not text:
        return False
    if isinstance(option_value, float):
        return option_value == _timeout(text)
    return option_value in (text, os.path.expanduser(os.path.expandvars(text)))
