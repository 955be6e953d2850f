# SPDX-License-Identifier: Apache-2.0
"""What is stored of a token, and who uses it."""

from __future__ import annotations

import json
import secrets
import string
import time
from dataclasses import asdict, dataclass, field, fields
from typing import Any

ALPHABET = string.ascii_letters + string.digits
WRAPPING = "response-wrapping"  # the one policy of a token that stands for an answer
_FORMAT = 2  # of stored entries (docs/decisions/0014)
_BOUND = 3  # of those with bound addresses: a version that would not look at them does not know such a token
_OPTIONAL = ("bound_cidrs", "internal_meta")


def random_text(length: int = 24) -> str:
    """`length` characters of base62 from the system's generator."""
    return "".join(secrets.choice(ALPHABET) for _ in range(length))


@dataclass(slots=True)
class TokenEntry:
    """What is stored of a token. Times are Unix seconds; `expires` None means never; ttls in seconds, 0 for none.

    `parent` is the salted id of the parent, "" for an orphan. `internal_meta` is never shown: after a login, and for a
    wrapped answer, it has the `mount_accessor` of the mount.
    """

    accessor: str
    parent: str
    policies: list[str]
    path: str
    display_name: str
    creation_time: float
    ttl: float = 0.0
    explicit_max_ttl: float = 0.0
    period: float = 0.0
    num_uses: int = 0
    renewable: bool = False
    meta: dict[str, str] | None = None
    expires: float | None = None
    last_renewal: float | None = None
    cubbyhole_id: str = field(default_factory=random_text)
    bound_cidrs: list[str] | None = None
    internal_meta: dict[str, str] | None = None
    more: dict[str, Any] = field(default_factory=dict, repr=False)  # what a later version has stored beside; it is kept

    def to_bytes(self) -> bytes:
        """The stored form: JSON."""
        stored = {name: value for name, value in asdict(self).items() if value or name not in _OPTIONAL}
        number = _BOUND if self.bound_cidrs else _FORMAT
        return json.dumps({"format": number, **stored.pop("more"), **stored}, separators=(",", ":")).encode()

    @classmethod
    def from_bytes(cls, value: bytes) -> TokenEntry:
        """The inverse of `to_bytes`. Raises ValueError for a foreign form (OpenBao's own entries are not honoured)."""
        try:
            stored = json.loads(value)
            number = stored.pop("format", 1)  # 1: before the first release, the same without further fields
            more = {name: stored.pop(name) for name in stored.keys() - _FIELDS}
            if number > _BOUND or (more and number < _FORMAT):
                raise ValueError("a token entry of another format")
            return cls(**stored, more=more)
        except (TypeError, AttributeError, LookupError):
            raise ValueError("a token entry of another format") from None

    @property
    def root(self) -> bool:
        """Whether it carries the root policy."""
        return "root" in self.policies

    def issued_by(self, accessor: str) -> bool:
        """Whether nothing says that another mount than that with `accessor` has issued it."""
        return (self.internal_meta or {}).get("mount_accessor", accessor) == accessor

    def expired(self, now: float | None = None) -> bool:
        """Whether its time is over."""
        return self.expires is not None and self.expires <= (time.time() if now is None else now)

    def remaining(self) -> int:
        """Whole seconds left, 0 for a token that never expires."""
        return 0 if self.expires is None else max(0, round(self.expires - time.time()))


_FIELDS = frozenset(item.name for item in fields(TokenEntry)) - {"more"}


@dataclass(slots=True)
class Client:
    """An authenticated caller: its entry, its salted id, and whether this was the token's last use."""

    entry: TokenEntry
    salted: str
    spent: bool = False


def auth_body(token: str, entry: TokenEntry) -> dict[str, Any]:
    """The `auth` of an answer that brings a token."""
    return {
        "client_token": token,
        "accessor": entry.accessor,
        "policies": entry.policies,
        "token_policies": entry.policies,
        "metadata": entry.meta,
        "lease_duration": entry.remaining(),
        "renewable": entry.renewable,
        "entity_id": "",
        "token_type": "service",
        "orphan": not entry.parent,
        "mfa_requirement": None,
        "num_uses": entry.num_uses,
    }


def root_entry() -> TokenEntry:
    """A root token as init makes it: orphan, never expires."""
    return TokenEntry(random_text(), "", ["root"], "auth/token/root", "root", time.time())
