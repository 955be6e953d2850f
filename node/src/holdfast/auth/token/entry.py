# SPDX-License-Identifier: Apache-2.0
"""The stored entry of a token, and the authenticated caller that uses it."""

from __future__ import annotations

import json
import secrets
import string
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field, fields
from typing import Any

ALPHABET = string.ascii_letters + string.digits
WRAPPING = "response-wrapping"  # The only policy of a wrapping token.
ROOT_TOKEN_PATH = "auth/token/root"  # noqa: S105  # The path of initial and generated root tokens, which have no lease.
_FORMAT = 4  # The format version of stored entries (docs/decisions/0014). Formats 2 and 3 have fewer fields.
_OPTIONAL = ("bound_cidrs", "internal_meta", "role", "entity_id", "batch")
# The values of the setting `token_type`, indexed by the number under which it is stored.
TOKEN_TYPES = ("default", "service", "batch", "default-service", "default-batch")
BATCH_TYPES = ("batch", "default-batch")


def random_text(length: int = 24) -> str:
    """Return `length` cryptographically random base62 characters."""
    return "".join(secrets.choice(ALPHABET) for _ in range(length))


@dataclass(slots=True)
class TokenEntry:
    """The stored properties of a token. Times are Unix times. TTLs are in seconds, and 0 means none.

    - `parent`: the salted ID of the parent, or "" for an orphan.
    - `expires`: None if the token never expires.
    - `internal_meta`: never shown to clients. For login and wrapping tokens, it holds the issuer's `mount_accessor`.
      An auth method may add what it checks at a renewal.
    - `role`: the token role that the token was created with, or "".
    - `entity_id`: the entity whose policies the token also has, or "".
    - `batch`: whether the token itself carries this entry, which is then never stored. It has no accessor or cubbyhole.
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
    role: str = ""
    entity_id: str = ""
    batch: bool = False
    # Unknown fields written by a later version. They are preserved.
    more: dict[str, Any] = field(default_factory=dict, repr=False)

    def to_bytes(self) -> bytes:
        """Serialise the token's entry as JSON for storage."""
        stored = {name: value for name, value in asdict(self).items() if value or name not in _OPTIONAL}
        return json.dumps({"format": _FORMAT, **stored.pop("more"), **stored}, separators=(",", ":")).encode()

    @classmethod
    def from_bytes(cls, value: bytes) -> TokenEntry:
        """Parse a token entry that `to_bytes` has serialised.

        Raises ValueError for any other format, including OpenBao's.
        """
        try:
            stored = json.loads(value)
            # Format 1 predates the first release. It is the same, but allows no unknown fields.
            number = stored.pop("format", 1)
            more = {name: stored.pop(name) for name in stored.keys() - _FIELDS}
            if number > _FORMAT or (more and number < 2):
                raise ValueError("the stored token entry has an unknown format")
            return cls(**stored, more=more)
        except (TypeError, AttributeError, LookupError):
            raise ValueError("the stored token entry has an unknown format") from None

    @property
    def root(self) -> bool:
        """Return whether the token has the root policy."""
        return "root" in self.policies

    @property
    def type(self) -> str:
        """Return the token's type as the API shows it."""
        return "batch" if self.batch else "service"

    def issued_by(self, accessor: str) -> bool:
        """Return whether the mount with `accessor` issued the token.

        Return True if the token records no issuing mount.
        """
        return (self.internal_meta or {}).get("mount_accessor", accessor) == accessor

    def expired(self, now: float | None = None) -> bool:
        """Return whether the token has expired."""
        return self.expires is not None and self.expires <= (time.time() if now is None else now)

    def remaining(self, now: float) -> int:
        """Return the TTL that remains at `now` in whole seconds, or 0 if the token never expires."""
        return 0 if self.expires is None else max(0, round(self.expires - now))


_FIELDS = frozenset(item.name for item in fields(TokenEntry)) - {"more"}


@dataclass(slots=True)
class Client:
    """An authenticated caller: its token's entry and salted ID. A batch token has "" as that ID.

    `spent` says whether this request is the token's last use. `identity_policies` is set when its permissions are
    checked.
    """

    entry: TokenEntry
    salted: str
    spent: bool = False
    identity_policies: Sequence[str] = ()


def auth_body(token: str, entry: TokenEntry, identity_policies: Sequence[str], granted_at: float) -> dict[str, Any]:
    """Return the `auth` field of a response that issues or renews a token.

    As in Vault, `lease_duration` is the TTL that was granted, however long it took to store the token.
    """
    return {
        "client_token": token,
        "accessor": entry.accessor,
        "policies": sorted({*entry.policies, *identity_policies}),
        "token_policies": entry.policies,
        **({"identity_policies": list(identity_policies)} if identity_policies else {}),
        "metadata": entry.meta,
        "lease_duration": entry.remaining(granted_at),
        "renewable": entry.renewable,
        "entity_id": entry.entity_id,
        "token_type": entry.type,
        "orphan": not entry.parent,
        "mfa_requirement": None,
        "num_uses": entry.num_uses,
    }


def root_entry() -> TokenEntry:
    """Return the entry for a new root token, which has no parent and never expires."""
    return TokenEntry(random_text(), "", ["root"], ROOT_TOKEN_PATH, "root", time.time())
