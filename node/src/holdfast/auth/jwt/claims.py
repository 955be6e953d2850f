# SPDX-License-Identifier: Apache-2.0
"""The checks of a verified token's claims against a role, and the identity that they give. This module does no I/O.

Functions raise InvalidToken. A message may name a claim, but never quotes a value.
"""

from __future__ import annotations

import math
import re
from typing import Any, NamedTuple

from holdfast.auth.signatures import InvalidToken
from holdfast.framework.records import Record, seconds
from holdfast.logical import globs
from holdfast.logical.numbers import Number

Claims = dict[str, Any]
_DEFAULT_LEEWAYS = {"clock_skew_leeway": 60, "expiration_leeway": 150, "not_before_leeway": 150}
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")
_SURROGATE = re.compile(r"[\ud800-\udfff]")  # JSON can have one, but UTF-8 cannot.


class Identity(NamedTuple):
    """The client that a token stands for."""

    name: str
    metadata: dict[str, str]
    groups: tuple[str, ...]


def _leeway(role: Record, name: str) -> float:
    return max(0, seconds(role, name) or _DEFAULT_LEEWAYS[name])


def _time(claims: Claims, name: str) -> float:
    """Return a claim that is a Unix time, or 0 if it is absent."""
    value = claims.get(name) or 0
    if isinstance(value, bool) or not isinstance(value, int | float) or not -math.inf < value < 2**63:
        raise InvalidToken(f"the {name} claim is not a time")
    return float(max(value, -1))


def check_times(claims: Claims, role: Record, now: float) -> None:
    """Check that the token is valid now. As in OpenBao, one without `exp` is valid only shortly after it was issued."""
    issued, begins, ends = (_time(claims, name) for name in ("iat", "nbf", "exp"))
    if not (issued or begins or ends):
        raise InvalidToken("no issued at (iat), not before (nbf), or expiration time (exp) claims in token")
    ends = ends or max(issued, begins) + _leeway(role, "expiration_leeway")
    begins = begins or issued or ends - _leeway(role, "not_before_leeway")
    skew = _leeway(role, "clock_skew_leeway")
    if now - skew > ends:
        raise InvalidToken("invalid expiration time (exp) claim: token is expired")
    if now + skew < max(begins, issued):
        raise InvalidToken("invalid not before (nbf) or issued at (iat) claim: token not yet valid")


def _audiences(claims: Claims) -> list[Any]:
    found = claims.get("aud") or []
    return found if isinstance(found, list) else [found]


def check_recipient(claims: Claims, role: Record, issuer: str) -> None:
    """Check the issuer, the subject and the audience. An empty `issuer` accepts any."""
    audiences, bound = _audiences(claims), role["bound_audiences"] or ()
    if issuer and claims.get("iss") != issuer:
        raise InvalidToken("invalid issuer (iss) claim")
    if role["bound_subject"] and claims.get("sub") != role["bound_subject"]:
        raise InvalidToken("invalid subject (sub) claim")
    if bound and not any(name in audiences for name in bound):
        raise InvalidToken("invalid audience (aud) claim: audience claim does not match any expected audience")
    if audiences and not bound and role["role_type"] == "jwt":
        raise InvalidToken("audience claim found in JWT but no audiences bound to the role")


def check_id_token(claims: Claims, role: Record, client_id: str, nonce: str, now: float) -> None:
    """Check that an ID token was issued for this client and this very login."""
    if client_id not in _audiences(claims) or claims.get("azp", client_id) != client_id:
        raise InvalidToken("invalid audience (aud) claim: the token is for another client")
    if claims.get("nonce") != nonce:
        raise InvalidToken("invalid nonce claim: the token is for another login")
    if not (claims.get("sub") and claims.get("exp")):
        raise InvalidToken("an ID token must have the claims sub and exp")
    oldest = now - seconds(role, "max_age") - _leeway(role, "clock_skew_leeway")
    if seconds(role, "max_age") and _time(claims, "auth_time") < oldest:
        raise InvalidToken("the sign-in at the provider (auth_time) is older than max_age")


def claim(claims: Claims, name: str, *, pointer: bool = True) -> Any:
    """Return a claim, or None. With `pointer`, a name that starts with "/" is a JSON pointer."""
    if not (pointer and name.startswith("/")):
        return claims.get(name)
    found: Any = claims
    for part in name[1:].split("/"):
        if isinstance(found, list):
            found = {str(index): item for index, item in enumerate(found)}
        found = found.get(part.replace("~1", "/").replace("~0", "~")) if isinstance(found, dict) else None
    return found


def _matches(actual: Any, wanted: Any, glob: bool) -> bool:
    if isinstance(wanted, str) and isinstance(actual, str):
        return globs.matches(actual, wanted.split("*")) if glob else actual == wanted
    wanted = float(wanted) if isinstance(wanted, Number) else wanted
    return isinstance(actual, bool) == isinstance(wanted, bool) and actual is not None and bool(actual == wanted)


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def check_bound(claims: Claims, role: Record) -> None:
    """Check that each of the role's bound claims has one of its allowed values."""
    glob = role["bound_claims_type"] == "glob"
    for name, allowed in (role["bound_claims"] or {}).items():
        actual = claim(claims, name)
        if actual is None:
            raise InvalidToken(f'claim "{name}" is missing')
        if not any(_matches(value, wanted, glob) for value in _listed(actual) for wanted in _listed(allowed)):
            raise InvalidToken(f'claim "{name}" does not match any associated bound claim values')


def identity(claims: Claims, role: Record) -> Identity:
    """Return the client's name, metadata and groups."""
    name = claim(claims, role["user_claim"], pointer=role["user_claim_json_pointer"])
    if not isinstance(name, str) or not name:
        raise InvalidToken(f'claim "{role["user_claim"]}" not found in token, or it is not a string')
    metadata = {}
    for source, target in (role["claim_mappings"] or {}).items():
        value = claim(claims, source)
        if isinstance(value, str):
            metadata[target] = value
        elif value is not None:
            raise InvalidToken(f'error converting claim "{source}" to string')
    groups = claim(claims, role["groups_claim"]) if role["groups_claim"] else []
    if groups is None:
        raise InvalidToken(f'"{role["groups_claim"]}" claim not found in token')
    if not all(isinstance(group, str) for group in _listed(groups)):
        raise InvalidToken(f'"{role["groups_claim"]}" claim must be a list of strings')
    if any(map(_SURROGATE.search, (name, *metadata.values(), *_listed(groups)))):
        raise InvalidToken("the claims for the name, the metadata and the groups must be valid Unicode")
    if _CONTROL.search(name):
        raise InvalidToken(f'claim "{role["user_claim"]}" must have no control characters')
    return Identity(name, metadata, tuple(filter(None, _listed(groups))))
