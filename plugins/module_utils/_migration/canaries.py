# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The canaries: a secret, and an AppRole, a user and a token that may read only that secret.

They show that logins survive a move, which reading cannot show. Their credentials are derived from the run's ID and the
task's token.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import hmac
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv, _progress
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden, NotFound, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._migration.source import Json
from ansible_collections.holdfast.raft.plugins.module_utils._migration.tables import CANARY_PREFIX

LOGIN = "canary"  # The name of the role and of the user.
TOKEN_TTL = "168h"


def derive(token: str | None, run_id: str, purpose: str) -> str:
    """Return a secret for one purpose, which only a holder of `token` can compute."""
    if not token:
        raise RaftError("there is no token: set token, token_file or token_command")
    if not run_id.strip():
        raise RaftError("run_id is empty: give a text that identifies this move, and use it in every step")
    return hmac.new(token.encode(), f"holdfast migration\0{purpose}\0{run_id}".encode(), "sha256").hexdigest()


def canary_token(token: str, run_id: str) -> str:
    """Return the canary token of a run."""
    return derive(token, run_id, "token")


class Canaries:
    """The canaries of one run in one cluster."""

    def __init__(self, leader: Client, run_id: str) -> None:
        self._leader = leader
        self._token, self._password, self._role_id, self._secret_id, self._value = (
            derive(leader.settings.token, run_id, purpose)
            for purpose in ("token", "password", "role ID", "secret ID", "value")
        )
        self.name = CANARY_PREFIX + hashlib.sha256(run_id.encode()).hexdigest()[:12]
        self._approle, self._userpass = f"auth/{self.name}-approle", f"auth/{self.name}-userpass"
        self._role, self._user = f"{self._approle}/role/{LOGIN}", f"{self._userpass}/users/{LOGIN}"
        self._policy, self._secret, self._other = (
            f"sys/policies/acl/{self.name}",
            f"{self.name}/data/open",
            f"{self.name}/data/closed",
        )

    def create(self, check_mode: bool) -> list[str]:
        """Create whatever is missing, and return its names."""
        role, user = self._role, self._user
        grant = {
            "token_policies": [self.name],
            "token_no_default_policy": True,
            "token_ttl": "5m",
            "token_type": "service",
        }
        token = {
            "id": self._token,
            "policies": [self.name],
            "no_default_policy": True,
            "no_parent": True,
            "ttl": TOKEN_TTL,
        }
        mounts, content = self._mounts(), {"data": {"value": self._value}}
        # Each step has a name, a test for whether it is done, and the request that does it.
        steps: list[tuple[str, t.Callable[[], object], str, Json]] = [
            (
                f"{self.name}/",
                lambda: f"{self.name}/" in mounts,
                f"sys/mounts/{self.name}",
                {"type": "kv", "options": {"version": "2"}},
            ),
            (f"{self._approle}/", lambda: f"{self._approle}/" in mounts, f"sys/{self._approle}", {"type": "approle"}),
            (
                f"{self._userpass}/",
                lambda: f"{self._userpass}/" in mounts,
                f"sys/{self._userpass}",
                {"type": "userpass"},
            ),
            (
                self._policy,
                lambda: self._find(self._policy),
                self._policy,
                {"policy": f'path "{self._secret}" {{ capabilities = ["read"] }}'},
            ),
            (role, lambda: self._find(role), role, grant),
        ]
        done = self._run(steps, check_mode)
        # The secret comes last and depends on the task's token. It shows that the password, which cannot be read, is
        # the current one.
        current = self._find(self._secret).get("data") == content["data"]
        steps = [
            (
                "role ID",
                lambda: self._find(f"{role}/role-id").get("role_id") == self._role_id,
                f"{role}/role-id",
                {"role_id": self._role_id},
            ),
            (
                "secret ID",
                lambda: self._has_secret_id(role),
                f"{role}/custom-secret-id",
                {"secret_id": self._secret_id},
            ),
            (user, lambda: current and self._find(user), user, {**grant, "password": self._password}),
            ("token", self._accessor, "auth/token/create", {**token, "display_name": self.name}),
            (self._other, lambda: self._find(self._other), self._other, {"data": {"value": "no canary may read this"}}),
            (self._secret, lambda: current, self._secret, content),
        ]
        return done + self._run(steps, check_mode)

    def remove(self, check_mode: bool) -> list[str]:
        """Remove whatever exists, and return its names."""
        mounts, accessor = self._mounts(), self._accessor()
        paths = self._entities(mounts)
        paths += [f"sys/{path}" for path in (self._approle, self._userpass) if f"{path}/" in mounts]
        paths += [f"sys/mounts/{self.name}"] if f"{self.name}/" in mounts else []
        paths += [self._policy] if self._find(self._policy) else []
        if not check_mode:
            if accessor:
                self._leader.put("auth/token/revoke-accessor", {"accessor": accessor})
                _progress.record("revoked the canary token")
            for path in paths:
                self._leader.delete(path)
                _progress.record(f"removed {path}")
        return ["token", *paths] if accessor else paths

    def exist(self) -> bool:
        """Return whether the canaries were created completely."""
        return self._find(self._secret).get("data") == {"value": self._value}

    def faults(self, dropped: t.Collection[str]) -> dict[str, str]:
        """Log in with each canary, and return what went wrong or "", by the canary's name.

        The tokens of these logins are revoked.

        `dropped` has the API paths of the users and roles that have not moved, for example because they require MFA.
        """
        logins = {
            "AppRole": (self._role, f"{self._approle}/login", {"role_id": self._role_id, "secret_id": self._secret_id}),
            "user": (self._user, f"{self._userpass}/login/{LOGIN}", {"password": self._password}),
        }
        found = {"token": self._fault(self._token)}
        for name, (stored, path, body) in logins.items():
            if stored in dropped:
                continue
            try:
                auth = self._as(None).put(path, body).body.get("auth") or {}
            except ApiError as exc:
                found[name] = f"cannot log in (status {exc.status})"
                continue
            if auth.get("mfa_requirement"):  # The server has accepted the credentials.
                found[name] = ""
                continue
            found[name] = self._fault(auth["client_token"]) if auth.get("client_token") else "gets no token"
            with contextlib.suppress(ApiError):  # It expires within minutes anyway.
                self._leader.put("auth/token/revoke-accessor", {"accessor": auth.get("accessor")})
        return found

    def _fault(self, token: str) -> str:
        client = self._as(token)
        try:
            if client.get(self._secret).data.get("data") != {"value": self._value}:
                return "reads a wrong value"
        except ApiError as exc:
            return f"cannot read its secret (status {exc.status})"
        for path in (self._other, "sys/mounts"):
            try:
                client.get(path)
            except Forbidden:
                continue
            except ApiError as exc:
                return f"gets status {exc.status} instead of 403 at {path}"
            return f"may read {path}"
        return ""

    def _run(self, steps: t.Sequence[tuple[str, t.Callable[[], object], str, Json]], check_mode: bool) -> list[str]:
        missing = []
        for name, is_done, path, body in steps:
            if not is_done():
                missing.append(name)
                if not check_mode:
                    self._leader.put(path, body)
                    _progress.record(f"created the canary {name}")
        return missing

    def _as(self, token: str | None) -> Client:
        return Client(self._leader.url, dataclasses.replace(self._leader.settings, token=token))

    def _mounts(self) -> dict[str, Json]:
        methods = self._leader.get("sys/auth").data
        return {**self._leader.get("sys/mounts").data, **{f"auth/{path}": mount for path, mount in methods.items()}}

    def _find(self, path: str) -> Json:
        """Return the data at `path`, or {}. A new KV engine needs a moment before it answers."""
        try:
            return _kv.retry(lambda: self._leader.get(path)).data
        except NotFound:
            return {}
        except ApiError as exc:
            if _kv.is_upgrading(exc):
                raise RaftError(
                    f"the KV engine {self.name}/ did not become ready: check the server's log, and try again"
                ) from None
            raise

    def _has_secret_id(self, role: str) -> bool:
        try:
            return bool(
                self._find(role) and self._leader.put(f"{role}/secret-id/lookup", {"secret_id": self._secret_id}).data
            )
        except NotFound:
            return False

    def _accessor(self) -> str:
        try:
            return str(self._leader.put("auth/token/lookup", {"token": self._token}).data["accessor"])
        except ApiError as exc:
            if not exc.says("bad token"):
                raise
            return ""

    def _entities(self, mounts: t.Mapping[str, Json]) -> list[str]:
        """Return the paths of the entities that the canaries' logins have created, which would outlive their mounts."""
        accessors = {mounts[f"{path}/"]["accessor"] for path in (self._approle, self._userpass) if f"{path}/" in mounts}
        aliases = self._find("identity/entity-alias/id?list=true").get("key_info") or {} if accessors else {}
        return sorted(
            {
                f"identity/entity/id/{alias['canonical_id']}"
                for alias in aliases.values()
                if alias["mount_accessor"] in accessors
            }
        )
