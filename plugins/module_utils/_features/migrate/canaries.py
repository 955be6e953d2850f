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

from ..._base import kv, progress, server_texts
from ..._base.errors import ApiError, Forbidden, NotFound, RaftError
from ..._cluster.contents.source import Json
from ..._http.client import Client
from .tables import CANARY_PREFIX

LOGIN = "canary"  # The name of the role and of the user.
TOKEN_TTL = "168h"


class Step(t.NamedTuple):
    """One object to create: its name, a test for whether it exists, and the request that creates it."""

    name: str
    is_done: t.Callable[[], object]
    path: str
    body: Json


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
        token = leader.settings.token
        self._token = derive(token, run_id, "token")
        self._password = derive(token, run_id, "password")
        self._role_id = derive(token, run_id, "role ID")
        self._secret_id = derive(token, run_id, "secret ID")
        self._value = derive(token, run_id, "value")
        self.name = CANARY_PREFIX + hashlib.sha256(run_id.encode()).hexdigest()[:12]
        self._approle = f"auth/{self.name}-approle"
        self._userpass = f"auth/{self.name}-userpass"
        self._role = f"{self._approle}/role/{LOGIN}"
        self._user = f"{self._userpass}/users/{LOGIN}"
        self._policy = f"sys/policies/acl/{self.name}"
        self._secret = f"{self.name}/data/open"
        self._forbidden_secret = f"{self.name}/data/closed"

    def create(self, check_mode: bool) -> list[str]:
        """Create whatever is missing, and return its names."""
        grant = {
            "token_policies": [self.name],
            "token_no_default_policy": True,
            "token_ttl": "5m",
            "token_type": "service",
        }
        created = self._run(self._setup_steps(grant), check_mode)
        created += self._run(self._credential_steps(grant), check_mode)
        return created

    def _setup_steps(self, grant: Json) -> list[Step]:
        """Return the steps that create the mounts, the policy and the role."""
        mounts = self._mounts()

        def mount_step(prefix: str, path: str, body: Json) -> Step:
            return Step(prefix, lambda: prefix in mounts, path, body)

        policy = f'path "{self._secret}" {{ capabilities = ["read"] }}'
        return [
            mount_step(f"{self.name}/", f"sys/mounts/{self.name}", {"type": "kv", "options": {"version": "2"}}),
            mount_step(f"{self._approle}/", f"sys/{self._approle}", {"type": "approle"}),
            mount_step(f"{self._userpass}/", f"sys/{self._userpass}", {"type": "userpass"}),
            self._object_step(self._policy, {"policy": policy}),
            self._object_step(self._role, grant),
        ]

    def _credential_steps(self, grant: Json) -> list[Step]:
        """Return the steps that create the credentials and the secrets."""
        role = self._role
        user = self._user
        token = {
            "id": self._token,
            "policies": [self.name],
            "no_default_policy": True,
            "no_parent": True,
            "ttl": TOKEN_TTL,
            "display_name": self.name,
        }
        # The secret comes last and depends on the task's token. It shows that the password, which cannot be read, is
        # the current one.
        is_current = self.exist()

        def has_role_id() -> bool:
            return self._find(f"{role}/role-id").get("role_id") == self._role_id

        return [
            Step("role ID", has_role_id, f"{role}/role-id", {"role_id": self._role_id}),
            Step("secret ID", self._has_secret_id, f"{role}/custom-secret-id", {"secret_id": self._secret_id}),
            Step(user, lambda: is_current and self._find(user), user, {**grant, "password": self._password}),
            Step("token", self._accessor, "auth/token/create", token),
            self._object_step(self._forbidden_secret, {"data": {"value": "no canary may read this"}}),
            Step(self._secret, lambda: is_current, self._secret, {"data": {"value": self._value}}),
        ]

    def _object_step(self, path: str, body: Json) -> Step:
        return Step(path, lambda: self._find(path), path, body)

    def remove(self, check_mode: bool) -> list[str]:
        """Remove whatever exists, and return its names."""
        mounts = self._mounts()
        accessor = self._accessor()
        paths = self._entities(mounts)
        paths += [f"sys/{path}" for path in (self._approle, self._userpass) if f"{path}/" in mounts]
        if f"{self.name}/" in mounts:
            paths.append(f"sys/mounts/{self.name}")
        if self._find(self._policy):
            paths.append(self._policy)
        if not check_mode:
            if accessor:
                self._leader.put("auth/token/revoke-accessor", {"accessor": accessor})
                progress.record("revoked the canary token")
            for path in paths:
                self._leader.delete(path)
                progress.record(f"removed {path}")
        return ["token", *paths] if accessor else paths

    def exist(self) -> bool:
        """Return whether the canaries were created completely."""
        return self._find(self._secret).get("data") == {"value": self._value}

    def login_errors(self, dropped: t.Collection[str]) -> dict[str, str]:
        """Log in with each canary, and return what went wrong or "", by the canary's name.

        The tokens of these logins are revoked.

        `dropped` has the API paths of the users and roles that have not moved, for example because they require MFA.
        """
        logins = {
            "AppRole": (self._role, f"{self._approle}/login", {"role_id": self._role_id, "secret_id": self._secret_id}),
            "user": (self._user, f"{self._userpass}/login/{LOGIN}", {"password": self._password}),
        }
        errors = {"token": self._access_error(self._token)}
        for name, (login_object, path, body) in logins.items():
            if login_object in dropped:
                continue
            try:
                auth = self._client_with(None).put(path, body).body.get("auth") or {}
            except ApiError as exc:
                errors[name] = f"cannot log in (status {exc.status})"
                continue
            if auth.get("mfa_requirement"):  # The server has accepted the credentials.
                errors[name] = ""
                continue
            errors[name] = self._access_error(auth["client_token"]) if auth.get("client_token") else "gets no token"
            with contextlib.suppress(ApiError):  # It expires within minutes anyway.
                self._leader.put("auth/token/revoke-accessor", {"accessor": auth.get("accessor")})
        return errors

    def _access_error(self, token: str) -> str:
        client = self._client_with(token)
        try:
            if client.get(self._secret).data.get("data") != {"value": self._value}:
                return "reads a wrong value"
        except ApiError as exc:
            return f"cannot read its secret (status {exc.status})"
        for path in (self._forbidden_secret, "sys/mounts"):
            try:
                client.get(path)
            except Forbidden:
                continue
            except ApiError as exc:
                return f"gets status {exc.status} instead of 403 at {path}"
            return f"may read {path}"
        return ""

    def _run(self, steps: t.Sequence[Step], check_mode: bool) -> list[str]:
        missing = []
        for name, is_done, path, body in steps:
            if not is_done():
                missing.append(name)
                if not check_mode:
                    self._leader.put(path, body)
                    progress.record(f"created the canary {name}")
        return missing

    def _client_with(self, token: str | None) -> Client:
        return Client(self._leader.url, dataclasses.replace(self._leader.settings, token=token))

    def _mounts(self) -> dict[str, Json]:
        methods = self._leader.get("sys/auth").data
        auth_mounts = {f"auth/{path}": mount for path, mount in methods.items()}
        return {**self._leader.get("sys/mounts").data, **auth_mounts}

    def _find(self, path: str) -> Json:
        """Return the data at `path`, or {}. A new KV engine needs a moment before it answers."""
        try:
            return kv.retry(lambda: self._leader.get(path)).data
        except NotFound:
            return {}
        except ApiError as exc:
            if kv.is_upgrading(exc):
                raise RaftError(
                    f"the KV engine {self.name}/ did not become ready: check the server's log, and try again"
                ) from exc
            raise

    def _has_secret_id(self) -> bool:
        try:
            if not self._find(self._role):
                return False
            response = self._leader.put(f"{self._role}/secret-id/lookup", {"secret_id": self._secret_id})
            return bool(response.data)
        except NotFound:
            return False

    def _accessor(self) -> str:
        try:
            return str(self._leader.put("auth/token/lookup", {"token": self._token}).data["accessor"])
        except ApiError as exc:
            if not exc.says(server_texts.BAD_TOKEN):
                raise
            return ""

    def _entities(self, mounts: t.Mapping[str, Json]) -> list[str]:
        """Return the paths of the entities that the canaries' logins have created, which would outlive their mounts."""
        accessors = {mounts[f"{path}/"]["accessor"] for path in (self._approle, self._userpass) if f"{path}/" in mounts}
        if not accessors:
            return []
        aliases = self._find("identity/entity-alias/id?list=true").get("key_info") or {}
        entity_ids = {alias["canonical_id"] for alias in aliases.values() if alias["mount_accessor"] in accessors}
        return sorted(f"identity/entity/id/{entity_id}" for entity_id in entity_ids)
