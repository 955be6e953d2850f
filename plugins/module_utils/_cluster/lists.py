# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The proof that a list is complete.

On holdfast and OpenBao, a policy can shorten the lists that a token gets, and the response gives no sign of that.
A filter shows only in the policy's text. A page size also shows in the denial of a request for more.
"""

from __future__ import annotations

import dataclasses
import functools
import http
import re
import typing as t

from .._base import hcl, kv
from .._base.errors import ApiError, Forbidden, NotFound, RaftError
from .._base.products import VAULT
from .._http.client import Client
from .session import read_node

Json = t.Mapping[str, t.Any]
PAGE_SIZE = "pagination_limit"
FILTER = "list_scan_response_keys_filter_path"
LOOKUP = "auth/token/lookup-self"


class IncompleteList(RaftError):
    """A list may lack names. `reason` is the message without the path and the remedy."""

    def __init__(self, path: str, cause: str, remedy: str = "Use a token without that limit") -> None:
        self.path = path
        self.reason = f"cannot be listed completely, because {cause}"
        super().__init__(f"{path} {self.reason}. {remedy}")


class Limit(t.NamedTuple):
    """A rule of a policy that shortens lists. `setting` is PAGE_SIZE or FILTER, and `pattern` the rule's path."""

    policy: str
    setting: str
    pattern: str

    def covers(self, path: str) -> bool:
        """Return whether the rule may apply to a folder. Another rule may take precedence."""
        wildcards = {"+": "[^/]*", "*": ".*"}
        pattern = re.sub(r"\{\{.*?\}\}", "*", self.pattern.lstrip("/"))
        expression = "".join(wildcards.get(character) or re.escape(character) for character in pattern)
        folder = path.rstrip("/")
        return any(re.fullmatch(expression, spelling, re.IGNORECASE) for spelling in (folder, f"{folder}/"))


@dataclasses.dataclass
class TokenLimits:
    """The limits in a token's policies. `denied` has the paths that the token may not read to find the others."""

    limits: list[Limit] = dataclasses.field(default_factory=list)
    denied: list[str] = dataclasses.field(default_factory=list)


def limits_of(token: Json, get: t.Callable[[str], Json]) -> TokenLimits:
    """Read the policies of a token, including those of its entity and groups. `get` reads in the root namespace."""
    result = TokenLimits()
    own_names = [*(token.get("policies") or ()), *(token.get("identity_policies") or ())]
    if "root" in own_names:
        return result
    policies = {(token.get("namespace_path") or "", name) for name in own_names}
    for namespace_id, names in (token.get("external_namespace_policies") or {}).items():
        if namespace_id == "root":
            policies.update(("", name) for name in names)
        else:  # The response does not have the path of that namespace.
            result.denied += [f"sys/policies/acl/{name} of the namespace with the ID {namespace_id}" for name in names]
    for namespace, name in sorted(policies):
        path = f"{namespace}sys/policies/acl/{name}"
        try:
            result.limits += _limits_in(name, get(path).get("policy") or "", namespace)
        except ApiError as exc:
            if exc.status == http.HTTPStatus.FORBIDDEN:
                result.denied.append(path)
            elif exc.status != http.HTTPStatus.NOT_FOUND:  # A token can name a policy that does not exist.
                raise
    return result


def _limits_in(name: str, policy: str, namespace: str) -> list[Limit]:
    try:
        rules = hcl.blocks(hcl.read(policy), "path")
    except RaftError:  # The server has accepted it, so the words count for every path.
        return [Limit(name, setting, "*") for setting in (PAGE_SIZE, FILTER) if setting in policy.lower()]
    limits = []
    for rule in rules:
        for setting in (PAGE_SIZE, FILTER):
            if hcl.value_of(rule.body, setting) not in ("", "0"):
                limits.append(Limit(name, setting, namespace + rule.label.lstrip("/")))
    return limits


class Lists:
    """The check of the lists that a client's token gets. Its policies are read once, when they are first needed."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._root = client
        if client.settings.namespace:
            self._root = Client(client.url, dataclasses.replace(client.settings, namespace=None))

    @functools.cached_property
    def _token(self) -> TokenLimits:
        try:
            token = self._client.get(LOOKUP).data
        except (Forbidden, NotFound):
            limits = TokenLimits(denied=[LOOKUP])
        else:
            limits = limits_of(token, lambda path: self._root.get(kv.quoted(path)).data)
        if limits.denied and read_node(self._root).product == VAULT.name:  # Its policies have no such settings.
            return TokenLimits()
        return limits

    def require_policies(self, path: str) -> None:
        """Raise IncompleteList if the token may not read all its policies, so that `check` could miss a filter."""
        if denied := self._token.denied:
            raise IncompleteList(
                path,
                "the token may not read its own policies, which could filter the list",
                f"Give it read on {', '.join(denied)}",
            )

    def check(self, path: str, names: t.Sized, namespace: str = "") -> None:
        """Raise IncompleteList if a policy may have shortened `names`, which the server has listed for `path`.

        `namespace` is the one of that request, unless it was the client's.
        """
        namespace = (namespace or self._client.settings.namespace or "").strip("/")
        full_path = f"{namespace}/{path}" if namespace else path
        limits = [limit for limit in self._token.limits if limit.covers(full_path)]
        for limit in limits:
            if limit.setting == FILTER:
                raise IncompleteList(full_path, f"the token's policy {limit.policy} has {FILTER}")
        if names and (limits or self._token.denied) and self._denies_page(full_path, len(names) + 1):
            policy = f"the token's policy {limits[0].policy}" if limits else "a policy of the token"
            raise IncompleteList(full_path, f"{policy} has {PAGE_SIZE}")

    def _denies_page(self, path: str, size: int) -> bool:
        """Return whether the policies forbid a page of this size. Servers decide that before they look at the path."""
        ok = (http.HTTPStatus.OK, http.HTTPStatus.BAD_REQUEST, http.HTTPStatus.FORBIDDEN, http.HTTPStatus.NOT_FOUND)
        return self._root.get(f"{kv.quoted(path)}?list=true&limit={size}", ok).status == http.HTTPStatus.FORBIDDEN
