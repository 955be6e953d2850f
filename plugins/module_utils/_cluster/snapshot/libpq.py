# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Conversion of a PostgreSQL connection string to environment variables, to keep it out of command lines. No I/O."""

from __future__ import annotations

import re
import typing as t
from urllib.parse import parse_qsl, unquote, urlsplit

from ..._base.errors import RaftError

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
    parameters = _of_uri(url) if re.match(r"postgres(ql)?://", url) else _of_words(url)
    variables = {}
    for name, value in parameters.items():
        if name in _NAMES or name in _KNOWN:
            variables[variable(name)] = value
        elif not _LEFT_OUT.fullmatch(name):
            if not name.isidentifier():
                raise RaftError(UNREADABLE)
            raise RaftError(f"the parameter {name} is not known, or has no equivalent environment variable")
    return variables


def variable(name: str) -> str:
    """Return the name of libpq's environment variable for a parameter."""
    return _NAMES.get(name) or "PG" + name.upper().replace("_", "")


def with_tls(variables: t.Mapping[str, str]) -> dict[str, str]:
    """Return `variables` with TLS required, unless they set a mode or use a Unix socket.

    The server has the same default.
    """
    hosts = variables.get("PGHOST", "").split(",") + variables.get("PGHOSTADDR", "").split(",")
    uses_tcp = any(host and not host.startswith(("/", "@")) for host in hosts)
    environment = dict(variables)
    if uses_tcp:
        environment.setdefault("PGSSLMODE", "require")
    return environment


def _of_uri(url: str) -> dict[str, str]:
    try:
        parts = urlsplit(url)
        options = parse_qsl(parts.query.replace("+", "%2B"), keep_blank_values=True, strict_parsing=bool(parts.query))
    except ValueError:
        raise RaftError(UNREADABLE) from None
    login, _at, addresses = parts.netloc.rpartition("@")
    user, _colon, password = login.partition(":")
    if parts.fragment or "@" in login:
        raise RaftError(UNREADABLE)
    hosts = []
    ports = []
    for address in addresses.split(","):
        match = re.fullmatch(r"(\[[^\]]*\]|[^:\[\]]*)(?::(\d*))?", address)
        if not match:
            raise RaftError(UNREADABLE)
        hosts.append(unquote(match[1].strip("[]")))
        ports.append(match[2] or "")
    components = {
        "user": unquote(user),
        "password": unquote(password),
        "dbname": unquote(parts.path[1:]),
        "host": ",".join(hosts),
        "port": ",".join(ports),
    }
    parameters = {name: value for name, value in components.items() if value}
    parameters.update(options)
    return parameters


def _of_words(text: str) -> dict[str, str]:
    parameters = {}
    position = 0
    while text[position:].strip():
        word = _WORD.match(text, position)
        if word is None:
            raise RaftError(UNREADABLE)
        name, value = word.groups()
        if value.startswith("'"):
            value = value[1:-1]
        parameters[name] = re.sub(r"\\(.)", r"\1", value, flags=re.DOTALL)
        position = word.end()
    return parameters
