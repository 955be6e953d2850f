# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Shared argument specs with their environment fallbacks, and the conversion of exceptions to fail_json.

Each group of options has a matching documentation fragment.
"""

from __future__ import annotations

import base64
import dataclasses
import functools
import os
import time
import typing as t

from ansible.module_utils.basic import AnsibleModule, missing_required_lib

from .._base import progress
from .._base.errors import (
    Forbidden,
    KeyStoreError,
    LoginFailed,
    MissingLibrary,
    RaftError,
    Sealed,
    Unreachable,
    Untrusted,
)
from .._base.lists import UNKNOWN_HOME, tidy
from .._base.masking import MaskingModule
from .._base.secret_files import DECRYPTED
from .._base.symptoms import DENIED, NO_VALID_TOKEN
from .._base.waiter import Waiter
from .._http.client import RATE_LIMIT_TIMEOUT_S, Settings
from .._http.failures import describe_origins
from .._http.proxy.url import Proxy
from . import forecasting, login, split_brain
from .client_variables import env, names, sources, timeout_fallback, verify_fallback
from .seal import pgp
from .seal.key_parser import (
    damaged_line,
    describe_missing,
    has_recovery_keys,
    share_bytes,
    shares_in,
    skipped_line,
    token_in,
    word,
)
from .seal.key_sources import from_command, from_file
from .session import ELECTION_TIMEOUT_S, Cluster
from .token import ENDED, has_ended, renew

try:
    from ansible.module_utils.secrets import register_secrets
except ImportError:  # before ansible-core 2.22
    register_secrets = None

Spec = dict[str, dict[str, t.Any]]
Action = t.Callable[[AnsibleModule], t.Mapping[str, t.Any]]


class Caller(t.Protocol):
    """The source of the connection options and keys: a module, or the `Connection` of a playbook's step."""

    params: dict[str, t.Any]
    check_mode: bool
    no_log_values: set[str]

    def warn(self, warning: str) -> None:
        """Show a warning."""


NO_URL = (
    "missing required arguments: url. Give an API address such as https://10.0.0.1:8200 in that option, or in the "
    "environment variable BAO_ADDR or VAULT_ADDR. The module's documentation says whether holdfast_api can supply it"
)
NO_TOKEN = (
    "the task has no token. Give one with token, token_file or token_command, or in the environment variable "
    "BAO_TOKEN or VAULT_TOKEN (in the playbooks: holdfast_token or holdfast_token_file)"
)


def mask(module: Caller, secrets: t.Iterable[str]) -> None:
    """Keep secrets out of the module's result and the system log.

    ansible-core 2.22 masks only those that are registered.
    """
    values = list(secrets)
    module.no_log_values.update(values)
    register(values)


def register(secrets: t.Sequence[str]) -> None:
    """Keep secrets out of the output of ansible-core 2.22 and later."""
    if register_secrets:
        register_secrets(secrets)


def connection(many: bool = True) -> Spec:
    """Return the connection options. With `many`, `url` is a list of cluster members instead of one server.

    `url` is not declared as required, because linters cannot see that holdfast_api supplies it. `api_module` demands
    it instead, unless a module sets its `required` to False.
    """
    url: dict[str, t.Any] = {"type": "list", "elements": "str"} if many else {"type": "str"}
    return {
        "url": {**url, "fallback": env("ADDR")},
        "ca_cert": {"type": "path", "fallback": env("CACERT")},
        "ca_path": {"type": "path", "fallback": env("CAPATH")},
        "client_cert": {"type": "path", "fallback": env("CLIENT_CERT")},
        "client_key": {"type": "path", "no_log": False, "fallback": env("CLIENT_KEY")},
        "tls_server_name": {"type": "str", "fallback": env("TLS_SERVER_NAME")},
        "validate_certs": {"type": "bool", "default": True, "fallback": (verify_fallback, names("SKIP_VERIFY"))},
        "timeout": {"type": "float", "default": 30.0, "fallback": (timeout_fallback, names("CLIENT_TIMEOUT"))},
        "proxy": {"type": "str", "no_log": True},
        "use_proxy": {"type": "bool", "default": False},
        "decrypted_files": {"type": "dict", "no_log": True},
        "forecast": {"type": "dict"},
        "leaders_checked": {"type": "bool", "default": False},
    }


def authentication(namespaced: bool = False) -> Spec:
    """Return the token and namespace options.

    Only `namespaced` modules read the namespace from the environment, because the others fail outside the root
    namespace.
    """
    spec: Spec = {
        "token": {"type": "str", "no_log": True, "fallback": env("TOKEN")},
        "token_file": {"type": "path", "no_log": False},
        "token_command": {"type": "list", "elements": "str", "no_log": False},
        "namespace": {"type": "str"},
    }
    if namespaced:
        spec["namespace"]["fallback"] = env("NAMESPACE")
    return spec


def waiting(timeout: int = 60) -> Spec:
    return {"wait": {"type": "bool", "default": True}, "wait_timeout": {"type": "int", "default": timeout}}


def shares() -> Spec:
    """Return the options that supply unseal keys."""
    return {
        "shares": {"type": "list", "elements": "str", "no_log": True},
        "shares_file": {"type": "path", "no_log": False},
        "shares_command": {"type": "list", "elements": "str", "no_log": False},
    }


def api_module(options: Spec, module_class: type[AnsibleModule] = MaskingModule, **rules: t.Any) -> AnsibleModule:
    """Return a module with check mode, and with the connection and token options unless `options` replaces them.

    `rules` are further arguments of AnsibleModule, such as `required_if`.
    """
    spec = {**connection(), **authentication(), **options}
    module = module_class(argument_spec=spec, supports_check_mode=True, **rules)
    if module.params["url"] is None and spec["url"].get("required", True):
        module.fail_json(msg=NO_URL)
    return module


def settings_of(module: Caller, needs_token: bool = True, extra_urls: t.Iterable[str] = ()) -> Settings:
    """Build the connection settings from the module's options, and mask the token in the module's output.

    Without `needs_token`, a missing token is not an error, because the task itself may create the token file.
    `extra_urls` lists API addresses from options other than `url`.
    """
    hide = functools.partial(mask, module)
    return read_settings(module.params, module.check_mode, hide, needs_token, extra_urls)


def read_settings(
    params: t.Mapping[str, t.Any],
    check_mode: bool,
    hide: t.Callable[[list[str]], None],
    needs_token: bool = True,
    extra_urls: t.Iterable[str] = (),
) -> Settings:
    """Build the connection settings from validated options, and pass the token to `hide`."""
    origins = sources(params)
    if not params["timeout"] > 0 and "timeout" in origins:
        raise RaftError(f"timeout comes from {origins['timeout']}, and is no duration above 0. Write it like 60s")
    if not params["timeout"] > 0:
        raise RaftError(f"timeout must be greater than 0, not {params['timeout']:g}")
    if not params["url"]:
        raise RaftError("url names no address: give at least one, such as https://10.0.0.1:8200")
    if params["client_key"] and not params["client_cert"]:
        raise RaftError(
            "client_key was given without client_cert: give both, or a client_cert that has the key in the same file"
            + describe_origins(origins, "client_key")
        )
    urls = [params["url"]] if isinstance(params["url"], str) else params["url"]
    settings = Settings(
        ca_cert=params["ca_cert"],
        ca_path=params["ca_path"],
        client_cert=params["client_cert"],
        client_key=params["client_key"],
        tls_server_name=params["tls_server_name"],
        validate_certs=params["validate_certs"],
        namespace=word(params.get("namespace"), "namespace"),
        timeout=params["timeout"],
        use_proxy=params["use_proxy"] and not params["proxy"],
        proxy=Proxy.parse(params["proxy"]) if params["proxy"] else None,
        user_urls=(*urls, *extra_urls),
        origins=origins,
        check_mode=check_mode,
    )
    if params.get("token_command"):  # The command and the file override the token, which may be from the environment.
        settings = login.log_in(params["token_command"], settings, needs_token, params.get("wait_timeout", 0))
        token = settings.token
    else:
        token = _read_token(params, needs_token)
    if token:
        token = word(token, "token")
        hide([token])
    deadline = time.monotonic() + params.get("wait_timeout", RATE_LIMIT_TIMEOUT_S)
    return dataclasses.replace(settings, token=token, deadline=deadline)


def _read_token(params: t.Mapping[str, t.Any], needs_token: bool) -> str | None:
    """Return the token from `token_file`, or else from `token`. Raise KeyStoreError if that file has none."""
    path = params.get("token_file")
    if not path or not (needs_token or os.path.exists(path)):
        return params.get("token")
    try:
        content = from_file(path)
    except KeyStoreError as exc:
        raise KeyStoreError(
            f"there is no token: {exc}. Name another file with token_file (in the playbooks: holdfast_token_file)",
            NO_VALID_TOKEN,
            missing="token",
        ) from exc
    token = token_in(content)
    if not token and needs_token:
        raise KeyStoreError(
            f"{path} {describe_missing(content, 'token')}: expected a single word, or JSON with root_token",
            NO_VALID_TOKEN,
            missing="token",
        )
    return token


def token_source(module: Caller) -> str:
    """Return a note for a permission error that says where the token came from, or how to give one."""
    return describe_token(module.params)


def describe_token(params: t.Mapping[str, t.Any]) -> str:
    """Return the note of `token_source` for validated options."""
    if params.get("token_command"):
        return f"; the request used the token from the command {params['token_command'][0]}"
    if params.get("token_file") and os.path.exists(params["token_file"]):
        return f"; the request used the token in {params['token_file']}"
    if not params.get("token"):
        return f"; {NO_TOKEN}"
    if origin := sources(params).get("token"):
        return f"; the request used the token of {origin}"
    return "; the request used the token of the option token (in the playbooks: holdfast_token)"


def awaited(module: AnsibleModule) -> str:
    """Return the path in `shares_file` if this is check mode and that file does not exist, or else "".

    An earlier raft_bootstrap task would have created it in a real run. The result is also "" if the unseal keys or the
    token come from another source.
    """
    params = module.params
    path: str = params["shares_file"]
    if not module.check_mode or not path:
        return ""
    if params["shares"] or params["shares_command"] or params.get("token") or params.get("token_command"):
        return ""
    if params.get("token_file") and params["token_file"] != path:
        return ""
    return "" if os.path.lexists(path) else path


def shares_of(module: Caller) -> list[str]:
    """Return the unseal keys or recovery keys from whichever option supplies them, or [].

    They are masked in the module's output.
    """
    keys = read_shares(module.params, lambda text: warn(module, text))
    mask(module, keys)
    return keys


def read_shares(params: t.Mapping[str, t.Any], show_warning: t.Callable[[str], None]) -> list[str]:
    """Return the keys that the options `shares`, `shares_file` or `shares_command` supply.

    Raise KeyStoreError if they are unusable.
    """
    used_options = [name for name in ("shares", "shares_file", "shares_command") if params[name]]
    if len(used_options) > 1:
        raise KeyStoreError(f"{' and '.join(used_options)} are mutually exclusive")
    # an empty survey field gives an empty element
    keys = [share.strip() for share in params["shares"] or [] if share.strip()]
    source = ""
    content = None
    if params["shares_file"]:
        source = params["shares_file"]
        try:
            content = from_file(source)
        except KeyStoreError as exc:
            raise KeyStoreError(
                f"there are no unseal keys: {exc}. Name another file with shares_file, or a program with "
                "shares_command (in the playbooks: holdfast_shares_file, holdfast_shares_command)"
            ) from exc
    elif params["shares_command"]:
        source = params["shares_command"][0]
        content = from_command(params["shares_command"])
    if source:
        if pgp.is_message(content):
            content = pgp.decrypted(content or b"", source)
        keys = shares_in(content)
        if has_recovery_keys(content) and not all(map(share_bytes, keys)):
            keys = []  # encrypted recovery keys, which no server needs in order to unseal
    if source and not keys and not has_recovery_keys(content):
        raise KeyStoreError(f"{source} {describe_missing(content, 'unseal keys')}")
    if source and not all(map(share_bytes, keys)):  # masking ordinary words would make messages unreadable
        line = damaged_line(content)
        location = f", in line {line}" if line else ""
        raise KeyStoreError(
            f"{source} gives unseal keys that are encrypted or damaged{location}: each must be in hexadecimal or "
            "base64, one per line or as operator init prints them"
        )
    if keys and (line := skipped_line(content)):
        show_warning(f"{source} has a damaged key in line {line}, which is not used. Correct it, or start it with #")
    return keys


def write_share_files(module: AnsibleModule, keys: list[str], store: str) -> list[str]:
    """Write each encrypted key to its own file. They are already in `store`, so a failure only causes a warning."""
    params = module.params
    try:
        return pgp.write(params["share_dir"], params["pgp_key_files"], keys)
    except OSError as exc:
        module.warn(
            f"the encrypted shares are in {store} only, since {params['share_dir']} cannot be written: {exc.strerror}"
        )
        return []


def waiter_of(module: Caller) -> Waiter:
    """Return the Waiter for the module's `wait_timeout`. Raises RaftError if that is negative."""
    if module.params["wait_timeout"] < 0:
        raise RaftError(f"wait_timeout must not be negative, not {module.params['wait_timeout']}")
    return Waiter(module.params["wait_timeout"])


def cluster_of(module: Caller, only_reports: bool = False) -> Cluster:
    """Return the Cluster for the option `url`. Its first leader search allows time for an election.

    Raise NothingChanged if it has two leaders, unless the module `only_reports`.
    """
    election_timeout = 0.0
    if module.params.get("wait", True):
        election_timeout = min(ELECTION_TIMEOUT_S, module.params.get("wait_timeout", ELECTION_TIMEOUT_S))
    cluster = Cluster(module.params["url"], settings_of(module), election_timeout)
    if not only_reports:
        check_leaders(module, cluster.urls, cluster.settings)
    return cluster


def check_leaders(module: Caller, urls: t.Sequence[str], settings: Settings) -> None:
    """Raise NothingChanged if the servers have two leaders. The playbooks decide that once, for their whole run."""
    if not module.params.get("leaders_checked"):
        split_brain.check_one_leader(urls, settings)


def renew_token(cluster: Cluster) -> None:
    """Keep the token alive for the run's later tasks, if a leader is known."""
    if leader := cluster.known_leader:
        renew(leader)


def warn(module: Caller, text: str) -> None:
    """Emit a warning with secrets masked. Ansible itself only masks results."""
    module.warn(masked(module, text))


def masked(module: Caller, text: str) -> str:
    for secret in sorted(filter(None, map(str, module.no_log_values)), key=len, reverse=True):
        text = text.replace(secret, "********")
    return text


def changes(before: t.Mapping[str, t.Any], after: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Return `changed` and `diff` for a module's result, from the states `before` and `after`.

    Ansible cannot diff lists, so both are mappings.
    """
    return {"changed": before != after, "diff": {"before": before, "after": after}}


def _check_homes(module: AnsibleModule) -> None:
    """Raise RaftError for a path whose `~` could not be expanded.

    Using it would create a directory with that literal name.
    """
    for name, spec in module.argument_spec.items():
        if "path" not in (spec.get("type"), spec.get("elements")):
            continue
        value = module.params.get(name)
        paths = value if isinstance(value, list) else [value]
        for path in paths:
            if str(path or "").startswith("~"):
                raise RaftError(f"{name}: {UNKNOWN_HOME.format(path)}; give an absolute path")


def _perform(module: AnsibleModule, action: Action, assumed: t.Mapping[str, t.Any]) -> t.Mapping[str, t.Any]:
    """Return the result of `action`, or an assumed one if it needs a cluster that check mode has only predicted."""
    waiting_urls = forecasting.prepare(module)
    try:
        return action(module)
    except (Unreachable, Sealed) as exc:
        if not waiting_urls or isinstance(exc, Untrusted):
            raise
        # The search for a leader reports a rejected certificate only as text, so ask again.
        if not forecasting.Forecast.of(module).waiting(waiting_urls, settings_of(module, needs_token=False)):
            raise
    note = forecasting.unchecked(module, "the credentials, or what the task would change", waiting_urls)
    return {"changed": True, **assumed, **note}


def failure_of(module: Caller, error: Exception) -> dict[str, t.Any]:
    """Return the arguments of `fail_json` for the exception that is being handled. They are not masked yet."""
    if isinstance(error, MissingLibrary):
        return progress.failure(missing_required_lib(error.library), exception=error.trace)
    if isinstance(error, Forbidden):
        if error.sender and error.sender.settings.login_error:
            return progress.failure_of(LoginFailed(error.sender.settings.login_error))
        if has_ended(error):
            error.own_symptoms.append(NO_VALID_TOKEN)
            return progress.failure_of(error, f"{token_source(module)}; {ENDED}")
        if any(module.params.get(name) for name in ("token", "token_file", "token_command")):
            error.own_symptoms.append(DENIED)
        else:
            error.own_symptoms.append(NO_VALID_TOKEN)
        return progress.failure_of(error, token_source(module))
    if isinstance(error, RaftError):
        return progress.failure_of(error)
    if isinstance(error, OSError):
        return progress.failure(f"{error}. Remove the cause, and run again")
    return progress.crash_of(error)


def run(module: AnsibleModule, action: Action, assumed: t.Mapping[str, t.Any] | None = None) -> t.NoReturn:
    """Run `action` and exit the module with its result, or fail with the message of a RaftError.

    `assumed` has the return values for check mode, in case the cluster does not exist yet.
    """
    progress.reset()
    try:
        DECRYPTED.clear()
        decrypted_files = module.params.get("decrypted_files") or {}
        for path, text in decrypted_files.items():
            DECRYPTED[path] = base64.b64decode(text)
        tidy(module.params, module.argument_spec)
        _check_homes(module)
        result = _perform(module, action, assumed or {})
    except Exception as exc:  # Ansible would show an unexpected one without masking, or not at all.
        module.fail_json(**failure_of(module, exc))
    else:
        module.exit_json(**result)
    raise AssertionError("this line cannot be reached, because exit_json and fail_json end the process")
