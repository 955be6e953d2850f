# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks that a run has the unseal keys and the token that it needs, or can store those of a new cluster."""

from __future__ import annotations

import os
import typing as t

from ..._base.errors import KeyStoreError, RaftError, Refused
from ..._base.symptoms import DENIED, HAS_KEYS
from ..._cluster import module_base
from ..._cluster.module_base import Caller
from ..._cluster.seal import init as seal_init
from ..._cluster.seal import pgp
from ..._cluster.seal.key_parser import share_bytes, shares_in, token_in
from ..._cluster.seal.key_store import CHECK_MOUNTS, CommandKeyStore, FileKeyStore
from ..._http.client import Settings
from .request import Request
from .work import UNCHANGED, Work


def shares_problem(work: Work, shares: t.Sequence[str], place: str) -> str:
    """Return the reason why `shares` cannot unseal the cluster, or "" if they look usable. No server is contacted."""
    distinct = {share_bytes(share) for share in shares}
    if None in distinct:
        return f"{place} gives unseal keys that are encrypted or damaged"
    if len(distinct) < work.threshold:
        return f"{place} gives {len(distinct)} different unseal keys, and {work.threshold} are needed"
    return ""


def check_shares(work: Work, leave_sealed: bool, problem: str) -> None:
    """Raise Refused if unseal keys are needed and unavailable. `problem` is the reason, or "" if they are available."""
    if problem and work.threshold and work.needing_shares(leave_sealed):
        raise Refused(
            f"{work.described(leave_sealed)}: this needs the unseal keys, and {problem}; {UNCHANGED}. "
            f"{_advice(work, leave_sealed)}"
        )


def check_token(work: Work, leave_sealed: bool, problem: str, is_denied: bool) -> None:
    """Raise Refused, with advice, if no available token can read the cluster's membership.

    `problem` is the reason, or "" if a token can.
    """
    if problem:
        alternative = ""
        if work.restarting and not work.joining:
            alternative = ". With holdfast_restart=false the servers keep running without a restart"
        raise Refused(
            f"{work.described(leave_sealed) or _named(work)}: this needs a token that may read the membership, and "
            f"{problem}; {UNCHANGED}. {_advice(work, leave_sealed)}{alternative}. If you have no valid token, see "
            "docs/operate/tokens-and-policies.md#if-you-have-no-token-left",
            *([DENIED] if is_denied else []),
        )


def _named(work: Work) -> str:
    """Return the names of the hosts to restart or join, separated by commas. Those steps need a token."""
    return ", ".join(host.host for host in dict.fromkeys([*work.restarting, *work.joining]))


def _advice(work: Work, leave_sealed: bool) -> str:
    """Return advice for a run that needs the cluster's unseal keys or token on a controller that does not have them."""
    text = "Run from the controller that has this cluster's keys (holdfast_shares_file or holdfast_shares_command)"
    if work.restarting and not work.joining and not leave_sealed:
        text += ", or, when others unseal, set holdfast_leave_sealed=true to restart without unsealing"
    return text


class Keys(t.NamedTuple):
    """The unseal keys, or the reason why they are unavailable.

    `interrupted` means that an initialisation from this controller was interrupted before it stored the keys.
    """

    shares: list[str]
    problem: str = ""
    token: str | None = None
    interrupted: bool = False


def check_init(module: Caller, request: Request) -> None:
    """Raise Refused if raft_bootstrap would fail to initialise a new cluster or to store its keys."""
    params = module.params
    try:
        public_keys = [pgp.public_key(path) for path in request.pgp_key_files or ()]
        seal_init.check_numbers(len(public_keys) or request.secret_shares, request.secret_threshold)
        if public_keys and request.share_dir:
            pgp.check_place(request.share_dir, request.pgp_key_files or [], request.allow_ephemeral)
        stored_shares = []
        if params["shares_command"]:
            stored_shares = shares_in(CommandKeyStore(params["shares_command"]).read())
    except RaftError as exc:
        raise Refused(f"no server is initialised, and a new cluster cannot be initialised: {exc}; {UNCHANGED}") from exc
    if stored_shares and not request.ha_storage:
        raise Refused(
            f"no server is initialised, and {params['shares_command'][0]} holds unseal keys already, which are never "
            f"overwritten. {CHECK_MOUNTS}. Otherwise the keys may be another cluster's; {UNCHANGED}",
            HAS_KEYS,
        )
    if params["shares_file"] and all(host["present"] for host in request.hosts):
        key_store = FileKeyStore(params["shares_file"], request.allow_ephemeral)
        if request.ha_storage and shares_in(key_store.read()):
            return  # the keys may belong to the database, which cannot be checked until a server runs
        obstacle = key_store.obstacle()
        if obstacle:
            raise Refused(f"no server is initialised, and {obstacle}; {UNCHANGED}", HAS_KEYS)


def read_settings(module: Caller, urls: t.Sequence[str]) -> tuple[Settings, str]:
    """Return the connection settings and the error from reading the token, if any.

    Unauthenticated requests work either way.
    """
    try:
        settings = module_base.settings_of(module, needs_token=False, extra_urls=urls)
    except KeyStoreError as exc:
        module.params.update(token=None, token_file=None)
        return module_base.settings_of(module, needs_token=False, extra_urls=urls), str(exc)
    return settings, settings.login_error


def read_keys(module: Caller) -> Keys:
    """Read the unseal keys from their file, command or option.

    This includes keys that an interrupted run left in `PATH.pending`.
    """
    path = module.params["shares_file"]
    try:
        if path and not os.path.lexists(path):
            return _pending_keys(module, path)
        shares = module_base.shares_of(module)
    except KeyStoreError as exc:
        return Keys([], str(exc))
    if not shares:
        return Keys([], "no source for them was given")
    return Keys(shares)


def _pending_keys(module: Caller, path: str) -> Keys:
    """Read what an interrupted run has left of the key file `path`, which does not exist."""
    key_store = FileKeyStore(path)
    content = key_store.read()
    shares = shares_in(content)
    token = token_in(content) if content else None
    module_base.mask(module, shares)
    if token:
        module_base.mask(module, [token])
    interrupted = key_store.interrupted() and not shares
    problem = "" if shares else f"{path} does not exist"
    return Keys(shares, problem, token, interrupted)


def key_source(module: Caller) -> str:
    params = module.params
    if params["shares_file"]:
        return str(params["shares_file"])
    if params["shares_command"]:
        return str(params["shares_command"][0])
    return "the option shares"
