# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Conversion of a PostgreSQL connection string to environment variables, to keep it out of command lines. No I/O."""

from __future__ import annotations

import re
import typing as t
from urllib.parse import parse_qsl, unquote, urlsplit

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

UNREADABLE = (
    "it cannot be read: it has the form postgres://user:password@host:5432/name?sslmode=verify-full, with %40 for an @ "
    "in the password, %2F for a slash and %3A for a colon, or is made of words such as host=... password=..."
)
_WORD = re.compile(r"\s*(\w+)\s*=\s*('(?:[^'\\]|\\.)*'|(?:[^\s'\\]|\\.)*)(?=\s|$)", re.DOTALL)
# A parameter's variable is normally PG plus its name without underscores. These are the exceptions.
_NAMES = {"dbname": "PGDATABASE", "application_name": "PGAPPNAME", "connect_timeout": "PGCONNECT_TIMEOUT"}
_KNOWN = {
    "host",
    "hostaddr",
    "port",
    "user",
    "password",
    "passfile",
    "service",
    "options",
    "client_encoding",
    "target_session_attrs",
    "load_balance_hosts",
    "channel_binding",
    "require_auth",
    "requirepeer",
    "sslmode",
    "sslnegotiation",
    "sslcompression",
    "sslcert",
    "sslkey",
    "sslcertmode",
    "sslrootcert",
    "sslcrl",
    "sslcrldir",
    "sslsni",
    "ssl_min_protocol_version",
    "ssl_max_protocol_version",
    "min_protocol_version",
    "max_protocol_version",
    "gssencmode",
    "gsslib",
    "gssdelegation",
    "krbsrvname",
}
# Parameters without a variable, such as keepalive settings. A dump does not need them.
_LEFT_OUT = re.compile(r"keepalives.*|tcp_user_timeout|fallback_application_name")


def environment_of(url: str) -> dict[str, str]:
    """Return the `PG*` variables that are equivalent to `url`.

    Raises RaftError, whose message contains none of its values.
    """
    if re.search(r"[\r\n\0]", url):  # it must fit on one line of an environment file
        raise RaftError("the connection URL must be one line of text")
    given = _of_uri(url) if re.match(r"postgres(ql)?://", url) else _of_words(url)
    found = {}
    for name, value in given.items():
        if name in _NAMES or name in _KNOWN:
            found[variable(name)] = value
        elif not _LEFT_OUT.fullmatch(name):
            raise RaftError(
                f"the parameter {name} is not known, or has no equivalent environment variable"
                if name.isidentifier()
                else UNREADABLE
            )
    return found


def variable(name: str) -> str:
    """Return the name of libpq's environment variable for a parameter."""
    return _NAMES.get(name) or "PG" + name.upper().replace("_", "")


def with_tls(variables: t.Mapping[str, str]) -> dict[str, str]:
    """Return `variables` with TLS required, unless they set a mode or use a Unix socket.

    The server has the same default.
    """
    hosts = [host for name in ("PGHOST", "PGHOSTADDR") for host in variables.get(name, "").split(",") if host]
    found = dict(variables)
    if "PGSSLMODE" not in found and any(not host.startswith(("/", "@")) for host in hosts):
        found["PGSSLMODE"] = "require"
    return found


def _of_uri(url: str) -> dict[str, str]:
    try:
        parts = urlsplit(url)
        options = parse_qsl(parts.query.replace("+", "%2B"), keep_blank_values=True, strict_parsing=bool(parts.query))
    except ValueError:
        raise RaftError(UNREADABLE) from None
    login, _at, place = parts.netloc.rpartition("@")
    user, _colon, password = login.partition(":")
    places = [re.fullmatch(r"(\[[^\]]*\]|[^:\[\]]*)(?::(\d*))?", part) for part in place.split(",")]
    if parts.fragment or "@" in login or not all(places):
        raise RaftError(UNREADABLE)
    hosts = [unquote(found.group(1).strip("[]")) for found in places if found]
    ports = [found.group(2) or "" for found in places if found]
    given = {"user": unquote(user), "password": unquote(password), "dbname": unquote(parts.path[1:])}
    given.update(host=",".join(hosts), port=",".join(ports))
    return {**{name: value for name, value in given.items() if value}, **dict(options)}


def _of_words(text: str) -> dict[str, str]:
    found, position = {}, 0
    while text[position:].strip():
        word = _WORD.match(text, position)
        if word is None:
            raise RaftError(UNREADABLE)
        value = word.group(2)
        found[word.group(1)] = re.sub(r"\\(.)", r"\1", value[1:-1] if value[:1] == "'" else value, flags=re.DOTALL)
        position = word.end()
    return found
