# SPDX-License-Identifier: Apache-2.0
"""The policy store, which keeps policies at sys/policy/<name> in the barrier and caches their compiled rules.

The manual has the details (reference/api.md: Mounts).
"""

from __future__ import annotations

import asyncio
import json
import logging
import time
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from holdfast.auth.token.entry import WRAPPING
from holdfast.barrier.barrier import Barrier
from holdfast.core.paths import Paths
from holdfast.core.policy.acl import Acl, Rule
from holdfast.core.policy.hcl import PolicySyntaxError, decode
from holdfast.core.policy.parser import parse_policy, read_new_policy
from holdfast.eventloop.keyed_lock import KeyedLock
from holdfast.logical.response import ApiError
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import ABSENT, EntryTooLarge, Item, PreconditionFailed, Version

PREFIX = "sys/policy/"
_MAX_LOGGED = 100  # Maximum number of unreadable policies that are logged.
_MAX_COMPILED = 10_000
_MAX_ACLS, _MAX_ACL_RULES = 10_000, 200_000  # The cached ACLs, and the rules in all of them together.
_ATTEMPTS = 5
_NO_EXPIRATION = ("", "0001-01-01T00:00:00Z")
# This is not OpenBao's name for the field. Version 0.3.0 kept that one from converted snapshots without applying it,
# and an upgrade must not begin to.
ALLOWS_SLASHES = "TemplateSlashes"
# The known fields of a stored policy. A policy with an expiration is unusable here. Writing it again removes the
# expiration.
_KNOWN_FIELDS = frozenset(
    ("DataVersion", "CASRequired", "Raw", "Type", "Templated", "Modified", "Expiration", ALLOWS_SLASHES)
)
DEFAULT_POLICY = """
# Allow tokens to look up their own properties
path "auth/token/lookup-self" {
    capabilities = ["read"]
}

# Allow tokens to renew themselves
path "auth/token/renew-self" {
    capabilities = ["update"]
}

# Allow tokens to revoke themselves
path "auth/token/revoke-self" {
    capabilities = ["update"]
}

# Allow a token to look up its own capabilities on a path
path "sys/capabilities-self" {
    capabilities = ["update"]
}

# Allow a token to look up its own entity
path "identity/entity/id/{{identity.entity.id}}" {
    capabilities = ["read"]
}
path "identity/entity/name/{{identity.entity.name}}" {
    capabilities = ["read"]
}

# Allow a token to manage its own cubbyhole
path "cubbyhole/*" {
    capabilities = ["create", "read", "update", "delete", "list", "scan"]
}

# Allow a token to wrap any value, and to look up and unwrap wrapping tokens
path "sys/wrapping/wrap" {
    capabilities = ["update"]
}
path "sys/wrapping/lookup" {
    capabilities = ["update"]
}
path "sys/wrapping/unwrap" {
    capabilities = ["update"]
}
"""
_WRAPPING_POLICY = """
path "cubbyhole/response" {
    capabilities = ["create", "read"]
}

path "sys/wrapping/unwrap" {
    capabilities = ["update"]
}
"""


_DEFAULT_RAW = json.dumps(DEFAULT_POLICY).encode()


@dataclass(frozen=True, slots=True)
class Policy:
    """A stored policy. `modified` is an RFC 3339 time."""

    name: str
    text: str
    version: int
    modified: str
    cas_required: bool = False
    more: dict[str, Any] = field(default_factory=dict)  # Unknown fields written by a later version. They are preserved.
    allows_slashes: bool = False  # In the values of identity templates.

    def to_bytes(self) -> bytes:
        """Serialise the policy in OpenBao's storage format."""
        fields = {
            **self.more,
            "DataVersion": self.version,
            "CASRequired": self.cas_required,
            "Raw": self.text,
            "Type": 0,
            "Templated": "{{" in self.text,
            "Modified": self.modified,
            **({ALLOWS_SLASHES: True} if self.allows_slashes else {}),
        }
        return json.dumps(fields).encode()

    @classmethod
    def from_bytes(cls, name: str, value: bytes) -> Policy:
        """Parse a policy that `to_bytes` has serialised."""
        fields = json.loads(value)
        return cls(
            name,
            fields.get("Raw") or "",
            fields.get("DataVersion", 1),
            fields.get("Modified", ""),
            fields.get("CASRequired", False),
            {key: value for key, value in fields.items() if key not in _KNOWN_FIELDS},
            bool(fields.get(ALLOWS_SLASHES)),
        )

    def applied(self, rules: list[Rule]) -> list[Rule]:
        """Return the rules of the policy's text with the policy's settings."""
        return [replace(rule, slashes=True) for rule in rules] if self.allows_slashes else rules


_ROOT = Acl((), Paths(), root=True)
_DENY_ALL_ACL = Acl((), Paths())
_WRAPPING_ACL = Acl([parse_policy(_WRAPPING_POLICY, Paths())], Paths())
_LOGGER = logging.getLogger("holdfast.core")


def _now() -> str:
    return datetime.now(UTC).isoformat().replace("+00:00", "Z")


def built_in() -> dict[str, bytes]:
    """Return the storage entries that init writes: only the default policy, since the root policy is not stored."""
    return {PREFIX + "default": Policy("default", DEFAULT_POLICY, 1, _now()).to_bytes()}


@dataclass(frozen=True, slots=True)
class _Compiled:
    """One compiled version of a policy. If the policy is unreadable, `rules` is None and `reason` says why."""

    version: Version
    rules: list[Rule] | None
    reason: str = ""


def _compile(version: Version, name: str, stored: bytes, paths: Paths) -> _Compiled:
    """Compile a stored policy.

    This never raises, because a restore or a downgrade can bring in data from other software.
    """
    try:
        policy = Policy.from_bytes(name, stored)
        if str(json.loads(stored).get("Expiration") or "") not in _NO_EXPIRATION:
            return _Compiled(version, None, "the policy has an expiration, which is not supported")
        if not policy.text:
            return _Compiled(version, None, "the policy has no text")
        return _Compiled(version, policy.applied(parse_policy(policy.text, paths)))
    except PolicySyntaxError as error:
        return _Compiled(version, None, str(error))
    except Exception as error:
        return _Compiled(version, None, f"the stored policy has an unknown format ({type(error).__name__})")


class PolicyStore:
    """The policies, by lower-case name. Writes go through the leader's barrier.

    A cached result is used only while the stored policies still have the versions it was compiled from. No change can
    be missed that way, not even a write that was interrupted and committed later.
    """

    def __init__(self, barrier: Barrier, paths: Paths) -> None:
        self._barrier = barrier
        self._paths = paths
        self._queues = KeyedLock()  # Serialises the writes to each policy.
        self._rules: dict[str, _Compiled] = {}
        self._parsing: dict[tuple[str, Version], asyncio.Task[_Compiled]] = {}
        self._logged: set[tuple[str, Version]] = set()
        self._acls: dict[tuple[str, ...], tuple[list[Version], Acl]] = {}
        self._acl_rules = 0

    def forget(self) -> None:
        """Clear the cache of compiled policies. Call this when the stored state has changed."""
        self._rules.clear()
        self._acls.clear()
        self._acl_rules = 0

    async def names(self) -> list[str]:
        """Return the sorted names of all policies, including "root"."""
        return sorted({*await self._stored(), "root"} - {WRAPPING})

    async def _stored(self) -> list[str]:
        """Return the names of the stored policies. This scans recursively, because a name may contain slashes."""
        return [key[len(PREFIX) :] async for page in self._barrier.scan(PREFIX) for key in page]

    async def get(self, name: str) -> Policy | None:
        """Return the named policy, or None if it does not exist. The text of "root" is empty."""
        name = name.lower()
        if name == "root":
            return Policy("root", "", 0, "")
        if name == WRAPPING:
            return Policy(WRAPPING, _WRAPPING_POLICY, 0, "")
        item = await self._barrier.get(PREFIX + name)
        return None if item is None else Policy.from_bytes(name, item.value)

    async def rules(self, name: str) -> list[Rule]:
        """Return the rules of a stored policy. One that does not exist or is unreadable has none."""
        return (await self._compiled(name, await self._barrier.version(PREFIX + name))).rules or []

    async def put(
        self, name: str, text: str, cas: int | None = None, cas_required: bool = False, *, allows_slashes: bool = False
    ) -> list[str]:
        """Store a policy, and return warnings for its author.

        `cas` is the version that the policy must have now, or -1 if it must not exist. Raises ApiError 400 for an
        invalid policy, a reserved name or a `cas` mismatch, and EntryTooLarge if the policy does not fit into storage.
        """
        name = name.lower()
        if name in ("root", WRAPPING):
            raise ApiError(400, f'cannot update "{name}" policy')
        if not text:
            raise ApiError(400, "'policy' parameter not supplied or empty")
        try:
            text, rules, warnings = await asyncio.to_thread(self._read, text)  # Parsing a long policy takes seconds.
        except PolicySyntaxError as error:
            raise ApiError(400, f"failed to parse policy: {error}") from None
        async with self._queues.turn(name):
            for _ in range(_ATTEMPTS):
                item = await self._barrier.get(PREFIX + name)
                known = None if item is None else Policy.from_bytes(name, item.value)
                if cas is None and (cas_required or (known is not None and known.cas_required)):
                    raise ApiError(400, "check-and-set parameter required for this call")
                if cas == -1 and known is not None:
                    raise ApiError(400, "check-and-set parameter set to -1 on existing entry")
                if cas not in (None, -1) and cas != (known.version if known else 0):
                    raise ApiError(400, "check-and-set parameter did not match the current version")
                number, more = (known.version + 1, known.more) if known else (1, {})
                policy = Policy(name, text, number, _now(), cas_required, more, allows_slashes)
                expected = {PREFIX + name: item.version if item else ABSENT}
                try:
                    version = await self._barrier.transaction(expected, {PREFIX + name: policy.to_bytes()})
                except PreconditionFailed:
                    continue
                self._rules[name] = _Compiled(version, policy.applied(rules))
                return warnings
        raise ApiError(409, "the policy kept changing while it was being written; try again")

    def _read(self, text: str) -> tuple[str, list[Rule], list[str]]:
        """Return the decoded text of a policy, its rules and its warnings.

        Raises PolicySyntaxError, or EntryTooLarge before any parsing if the text is too long.
        """
        text, limit = decode(text), self._barrier.value_limit
        if limit and len(text) > limit:
            raise EntryTooLarge(
                f"the policy is too large: it has {len(text)} characters, a value may have {limit} bytes"
            )
        return text, *read_new_policy(text, self._paths)

    @frees_space
    async def delete(self, name: str) -> None:
        """Delete a policy if it exists. Raises ApiError 400 for a built-in policy."""
        name = name.lower()
        if name in ("root", "default", WRAPPING):
            raise ApiError(
                400, f"cannot delete {name} policy" if name == "default" else f'cannot delete "{name}" policy'
            )
        self._rules.pop(name, None)
        if await self._barrier.get(PREFIX + name) is not None:
            await self._barrier.transaction({}, {}, (PREFIX + name,))

    async def acl(self, names: Iterable[str]) -> Acl:
        """Return the compiled ACL for a token with the named policies. Unknown policies and templates grant nothing."""
        key = tuple(names)
        if "root" in key:
            return _ROOT
        if WRAPPING in key:
            return _WRAPPING_ACL
        stored = self._barrier.stored
        items = [await stored(PREFIX + name) for name in key]
        versions = [ABSENT if item is None else item.version for item in items]
        known = self._acls.get(key)
        # An unchanged version proves that the policy did not change in between, so the policies form a consistent set.
        # An absent policy gives no such proof: it may have been created and deleted again.
        good = known is not None and known[0] == versions and (len(key) == 1 or ABSENT not in versions)
        if known is not None and good and known[1].since <= time.time() < known[1].until:
            return known[1]
        for _ in range(_ATTEMPTS):
            compiled = [await self._compiled(name, version) for name, version in zip(key, versions, strict=True)]
            items = [await stored(PREFIX + name) for name in key]
            versions = [ABSENT if item is None else item.version for item in items]
            if versions == [policy.version for policy in compiled]:
                break
        else:
            raise ApiError(503, "the policies of the token kept changing while they were being read; try again")
        if known is not None and known[0] == versions and known[1].since <= time.time() < known[1].until:
            return known[1]  # The second look has confirmed the absent policies.
        # An unreadable policy might contain deny rules, so deny everything, regardless of the other policies.
        readable = [policy.rules for policy in compiled if policy.rules is not None]
        acl = Acl(readable, self._paths) if len(readable) == len(compiled) else _DENY_ALL_ACL
        if len(self._acls) > _MAX_ACLS or self._acl_rules > _MAX_ACL_RULES:
            self._acls.clear()
            self._acl_rules = 0
        self._acl_rules += len(key) + sum(map(len, readable))
        self._acls[key] = versions, acl
        return acl

    async def _compiled(self, name: str, version: Version) -> _Compiled:
        """Return the compiled rules of the policy `name`, from the cache if they are for the storage version `version`.

        Otherwise compile the stored policy, which may already be newer than `version`.
        """
        known = self._rules.get(name)
        if known is None or known.version != version:
            item = await self._barrier.get(PREFIX + name)
            known = self._keep(name, _Compiled(ABSENT, []) if item is None else await self._parsed(name, item))
        return known

    async def _parsed(self, name: str, item: Item) -> _Compiled:
        """Compile a policy in a thread, and share the result among concurrent callers.

        Compiling can take seconds, and after a leader change all requests need their policies at once.
        """
        key = name, item.version
        task = self._parsing.get(key)
        if task is None:
            work = asyncio.to_thread(_compile, item.version, name, item.value, self._paths)
            task = self._parsing[key] = asyncio.get_running_loop().create_task(work)
            task.add_done_callback(lambda _: self._parsing.pop(key, None))
        return await asyncio.shield(task)

    def _keep(self, name: str, compiled: _Compiled) -> _Compiled:
        if len(self._rules) > _MAX_COMPILED:
            self._rules.clear()
        self._rules[name] = compiled
        told = name, compiled.version
        if compiled.rules is None and told not in self._logged and len(self._logged) < _MAX_LOGGED:
            self._logged.add(told)
            _LOGGER.error("%s (%s)", _denies_all(name), compiled.reason)
        return compiled

    async def unreadable(self, *, pause: float = 0.0) -> list[str]:
        """Return a message for each stored policy that is unreadable, and log those that are not logged yet.

        After compiling a policy, sleep for `pause` times as long as the compilation took.
        """
        found: list[str] = []
        loop = asyncio.get_running_loop()
        for name in await self._stored():
            item = await self._barrier.get(PREFIX + name)
            known = self._rules.get(name)
            if item is None or _DEFAULT_RAW in item.value:  # The unmodified default policy is known to be valid.
                continue
            if known is None or known.version != item.version:
                begin = loop.time()
                known = self._keep(name, await self._parsed(name, item))
                await asyncio.sleep(pause * (loop.time() - begin))
            if known.rules is None:
                found.append(_denies_all(name))
        return found


def _denies_all(name: str) -> str:
    return f'policy "{name}" cannot be read and denies everything to its tokens; write it again'
