# SPDX-License-Identifier: Apache-2.0
"""The generated tables, between their markers in docs/compatibility.md."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from pathlib import Path

from holdfast.api.table import router
from holdfast.auth.registry import AUTH
from holdfast.convert.behaviour.model import Outcome, Store
from holdfast.convert.behaviour.rows import TABLE
from holdfast.core.request import AuthRequirement, BodyFormat, ServedBy
from holdfast.core.router import Route
from holdfast.engines.cubbyhole import Cubbyhole
from holdfast.engines.kv1 import Kv1
from holdfast.engines.kv2 import Kv2
from holdfast.framework.backend import BackendType
from holdfast.identity.paths import IdentityPaths
from tests.compatibility.answers import Answers

PAGE = Path(__file__).parents[3] / "docs" / "compatibility.md"
OPENBAO = Path(__file__).parents[1] / "fixtures" / "openbao-answers.json"
# The errors that sealed and removed servers return for most requests. The text above the table explains them.
_USUAL = ("Vault is sealed", "this server has been removed from its cluster")
_TOKENS = {
    AuthRequirement.NONE: "no token",
    AuthRequirement.OPTIONAL: "optional token",
    AuthRequirement.VALID: "any valid token",
}
_FORMS = {BodyFormat.BARE: "bare", BodyFormat.STREAM: "streamed"}


def _table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    lines = [[*head], ["---"] * len([*head]), *([cell.replace("|", "\\|") for cell in row] for row in rows)]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def routes() -> str:
    """Return the route table, followed by the routes of each mount type under its usual path."""
    kinds: dict[str, type[BackendType]] = {f"auth/{name}/": kind for name, kind in AUTH.items()}
    del kinds["auth/oidc/"]  # It is another name of jwt.
    kinds |= {"cubbyhole/": Cubbyhole, "identity/": IdentityPaths, "kv-v1/": Kv1, "kv-v2/": Kv2}
    rows = [_cells(route) for route in router().routes]
    rows += [
        _cells(
            Route(
                path + row.path,
                row.handlers,
                "",
                token=AuthRequirement.NONE if row.login else AuthRequirement.REQUIRED,
                sudo=row.sudo,
                parameters=row.parameters,
            )
        )
        for path, kind in kinds.items()
        for row in kind.routes.rows
    ]
    return _table(("path", "operations", "parameters", "exceptions"), rows)


def _cells(route: Route) -> list[str]:
    operations = [item.value + (" (sudo)" if item in route.sudo else "") for item in route.handlers]
    return [
        f"`{route.path}`",
        ", ".join(operations) or "–",
        ", ".join(item.name for item in route.parameters) or "–",
        "; ".join(_exceptions(route)),
    ]


def _exceptions(route: Route) -> Iterator[str]:
    """Yield each way in which a route differs from the usual one, which the text above the table describes."""
    if route.resolve_auth is not None:
        yield "takes a wrapping token"
    elif route.token is not AuthRequirement.REQUIRED:
        yield _TOKENS[route.token]
    if route.unauthenticated_by:
        yield f"no token with `{route.unauthenticated_by} = true`"
    if route.disabled_by:
        yield f"needs `{route.disabled_by} = false`"
    if route.served_by is not ServedBy.LEADER:
        yield "never forwarded"
    if route.form is not BodyFormat.ENVELOPE:
        yield _FORMS[route.form]


def answers(ours: Answers, theirs: Answers) -> str:
    """Return the table of statuses for each kind of server, with OpenBao's in brackets where they differ."""
    kinds = list(next(iter(ours.values())))
    rows = []
    for request, found in ours.items():
        recorded = theirs[request]
        cells = [
            str(status) + (f" ({recorded[kind][0] or 'no answer'})" if recorded[kind][0] != status else "")
            for kind, (status, _) in found.items()
        ]
        texts = dict.fromkeys(
            f"{status} {text}" for status, text in found.values() if text and not text.startswith(_USUAL)
        )
        rows.append([f"`{request}`", *cells, "; ".join(texts) or "–"])
    return _table(("request", *kinds, "errors"), rows)


def differences() -> str:
    """Return the table of settings that behave differently."""
    rows = [
        [
            f"`{row.name}`",
            row.setting,
            ", ".join(map(str, row.releases)),
            row.deviation,
            row.usual,
            _outcome(row.inward),
            _outcome(row.outward),
        ]
        for row in TABLE
    ]
    return _table(("name", "applies to", "releases", "in those", "in all others", "from those", "to those"), rows)


def _outcome(outcome: Outcome | Store) -> str:
    if isinstance(outcome, Outcome):
        return outcome.value
    value = f"the value of `{outcome.value}`" if outcome.copied else f"`{str(outcome.value).lower()}`"
    return f"sets `{outcome.field}` to {value}"


def recorded() -> Answers:
    """Return the responses recorded from OpenBao 2.6.2."""
    found: Answers = json.loads(OPENBAO.read_text(encoding="utf-8"))
    return found


def _parts(name: str) -> tuple[str, str, str]:
    text = PAGE.read_text(encoding="utf-8")
    before, begin, rest = text.partition(f"<!-- {name}: written by `make tables` -->\n\n")
    table, end, after = rest.partition(f"\n<!-- end of {name} -->")
    if not begin or not end:
        raise LookupError(f"{PAGE.name} has no markers for {name}")
    return before + begin, table, end + after


def read(name: str) -> str:
    """Return the table that is currently on the page."""
    return _parts(name)[1]


def write(name: str, table: str) -> None:
    """Replace the table on the page."""
    before, _, after = _parts(name)
    PAGE.write_text(before + table + after, encoding="utf-8")
