# SPDX-License-Identifier: Apache-2.0
"""go-sockaddr templates, which select an address when the server starts, such as `{{ GetPrivateIP }}:8200`.

All address sources are supported, as are `sort`, `limit`, `offset`, `unique`, `attr` and `join`. `include` and
`exclude` select by name, address, network, type, flag, size and rfc. `math` is not supported.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Sequence
from typing import Any

from holdfast.hcl.interfaces import Interface, interfaces

Interfaces = list[Interface]
_TEMPLATE = re.compile(r"\{\{-?(.*?)-?\}\}", re.DOTALL)
_WORD = re.compile(r'\s*(?:"((?:[^"\\]|\\.)*)"|`([^`]*)`|([^\s|"`]+)|(\|))')


def _networks(text: str) -> tuple[Any, ...]:
    return tuple(ipaddress.ip_network(part) for part in text.split())


_RFC = {
    "1918": _networks("10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"),
    "3927": _networks("169.254.0.0/16"),
    "4193": _networks("fc00::/7"),
    "6598": _networks("100.64.0.0/10"),
    "6890": _networks(
        "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 "
        "192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 255.255.255.255/32 "
        "::1/128 ::/128 64:ff9b::/96 ::ffff:0:0/96 100::/64 2001::/16 2002::/16 fc00::/7 fe80::/10"
    ),
}
_NOT_FORWARDABLE = _networks(
    "0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 192.0.0.0/24 192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 "
    "255.255.255.255/32 ::1/128 ::/128 ::ffff:0:0/96 2001:db8::/32 2001:10::/28 fe80::/10"
)


def expand(text: str, known: Callable[[], Interfaces] = interfaces) -> str:
    """Return `text` with its templates expanded.

    Raise ValueError if a template is invalid or does not find exactly one address.
    """

    def replace(match: re.Match[str]) -> str:
        value = _evaluate(match[1], known())
        if not isinstance(value, str):
            raise ValueError(f'the address template {match[0]} needs an attribute at its end, such as | attr "address"')
        if not value:
            raise ValueError(f"the template {match[0]} finds no address on this host")
        if " " in value:
            raise ValueError(f"the template {match[0]} finds several addresses: {value}; it must find exactly one")
        # An IPv6 address needs brackets before a port.
        bare = ":" in value and text[match.end() : match.end() + 1] == ":"
        return f"[{value}]" if bare else value

    if "{{" not in text:
        return text
    try:
        return _TEMPLATE.sub(replace, text)
    except OSError as error:
        raise ValueError(f"the addresses of this host cannot be read: {error.strerror}") from None


def _evaluate(text: str, all_of_them: Interfaces) -> Any:
    value: Any = None
    for index, (name, *arguments) in enumerate(_calls(text)):
        function = (_FILTERS if index else _SOURCES).get(name)
        if function is None:
            raise ValueError(f"the template function {name} is not supported at this place in an address template")
        try:
            value = function(*arguments, value if index else all_of_them)
        except (TypeError, AttributeError):
            raise ValueError(f"the template function {name} has wrong arguments") from None
        except re.error:
            raise ValueError(f"the template function {name} has an invalid regular expression") from None
    return value


def _calls(text: str) -> list[list[str]]:
    """Split a template pipeline into the words of each function call."""
    calls: list[list[str]] = [[]]
    position = 0
    text = text.strip()
    while position < len(text):
        match = _WORD.match(text, position)
        if match is None:
            raise ValueError("an address template has invalid syntax")
        position = match.end()
        quoted, raw, word, pipe = match.groups()
        if pipe:
            calls.append([])
        else:
            calls[-1].append(
                re.sub(r"\\(.)", r"\1", quoted) if quoted is not None else raw if raw is not None else word
            )
    if not all(calls):
        raise ValueError("an address template is not complete: a function is missing in its {{ … }}")
    return calls


def _within(item: Interface, networks: Sequence[Any]) -> bool:
    return any(item.address.ip in network for network in networks)


def _is_forwardable(item: Interface) -> bool:
    return not _within(item, _NOT_FORWARDABLE)


_FLAGS: dict[str, Callable[[Interface], bool]] = {
    "up": lambda item: item.up,
    "down": lambda item: True,  # as in go-sockaddr
    "forwardable": _is_forwardable,
    "loopback": lambda item: item.address.ip.is_loopback,
    "global unicast": lambda item: (
        not (item.address.ip.is_loopback or item.address.ip.is_link_local or item.address.ip.is_multicast)
    ),
    "link-local unicast": lambda item: item.address.ip.is_link_local,
}


def _matching(selector: str, text: str, found: Interfaces) -> Interfaces:
    """Return the interface addresses in `found` whose `selector` attribute matches `text`.

    `selector` is, for example, "name" or "network".

    `text` may hold several alternatives, separated by "|".
    """
    parts = text.lower().split("|")
    selector = selector.lower()
    if selector == "name":
        return [item for item in found if re.search(text, item.name)]
    if selector == "address":
        return [item for item in found if re.search(text, str(item.address))]
    if selector == "size":
        return [item for item in found if item.address.network.prefixlen == int(text)]
    if selector == "network":
        networks = [ipaddress.ip_network(part, strict=False) for part in parts]
        return [item for item in found if _within(item, networks)]
    table: dict[str, Callable[[Interface], bool]]
    if selector in ("flag", "flags"):
        table = _FLAGS
    elif selector == "type":
        table = {f"ipv{version}": lambda item, version=version: item.address.version == version for version in (4, 6)}  # type: ignore[misc]
        table["ip"] = lambda item: True
    elif selector in ("rfc", "rfcs"):
        table = {name: lambda item, networks=networks: _within(item, networks) for name, networks in _RFC.items()}  # type: ignore[misc]
    else:
        raise ValueError(f'an address template cannot include or exclude addresses by "{selector}"')
    if unknown := [part for part in parts if part not in table]:
        raise ValueError(
            f'an address template cannot select by the {selector} "{unknown[0]}"; use one of {", ".join(table)}'
        )
    return [item for item in found if any(table[part](item) for part in parts)]


def _include(selector: str, text: str, found: Interfaces) -> Interfaces:
    return _matching(selector, text, found)


def _exclude(selector: str, text: str, found: Interfaces) -> Interfaces:
    out = _matching(selector, text, found)
    return [item for item in found if item not in out]


_ORDERS: dict[str, Callable[[Interface], Any]] = {
    "address": lambda item: (item.address.version, int(item.address.ip)),
    "default": lambda item: not item.default,
    "name": lambda item: item.name,
    "private": lambda item: not _within(item, _RFC["6890"]),
    "size": lambda item: -(item.address.network.num_addresses),
    "type": lambda item: item.address.version,
}


def _sort(text: str, found: Interfaces) -> Interfaces:
    for clause in reversed(text.lower().split(",")):
        order = _ORDERS.get(clause.strip().lstrip("+-"))
        if order is None:
            raise ValueError(f'an address template cannot sort by "{clause}"')
        found = sorted(found, key=order, reverse=clause.strip().startswith("-"))
    return found


def _attribute(name: str, item: Interface) -> str:
    if name.lower() not in ("address", "name"):
        raise ValueError(f'an address template cannot use the attribute "{name}"; use address or name')
    return str(item.address.ip) if name.lower() == "address" else item.name


def _attr(name: str, found: Interfaces) -> str:
    return _attribute(name, found[0]) if found else ""


def _join(name: str, separator: str, found: Interfaces) -> str:
    return separator.join(_attribute(name, item) for item in found)


def _unique(name: str, found: Interfaces) -> Interfaces:
    kept: Interfaces = []
    for item in found:
        if not kept or _attribute(name, kept[-1]) != _attribute(name, item):
            kept.append(item)
    return kept


def _offset(number: str, found: Interfaces) -> Interfaces:
    return found[int(number) :]


def _with_route(found: Interfaces) -> Interfaces:
    return _sort("default,type,size", [item for item in found if item.up and _is_forwardable(item)])


def _private(found: Interfaces) -> Interfaces:
    return _include("rfc", "6890", _with_route(found))


def _public(found: Interfaces) -> Interfaces:
    return _exclude("rfc", "6890", _with_route(found))


def _of_interface(name: str, found: Interfaces) -> Interfaces:
    return _sort("type,size", _include("name", name, found))


_SOURCES: dict[str, Callable[..., Any]] = {
    "GetAllInterfaces": lambda found: found,
    ".": lambda found: found,
    "GetDefaultInterfaces": lambda found: [item for item in found if item.default],
    "GetPrivateInterfaces": _private,
    "GetPublicInterfaces": _public,
    "GetPrivateIP": lambda found: _attr("address", _private(found)),
    "GetPublicIP": lambda found: _attr("address", _public(found)),
    "GetPrivateIPs": lambda found: _join(
        "address", " ", _sort("type,size", [item for item in _include("rfc", "6890", found) if _is_forwardable(item)])
    ),
    "GetPublicIPs": lambda found: _join("address", " ", _sort("type,size", _exclude("rfc", "6890", found))),
    "GetInterfaceIP": lambda name, found: _attr(
        "address", [item for item in _of_interface(name, found) if _is_forwardable(item)]
    ),
    "GetInterfaceIPs": lambda name, found: _join("address", " ", _of_interface(name, found)),
}
_FILTERS: dict[str, Callable[..., Any]] = {
    "include": _include,
    "exclude": _exclude,
    "sort": _sort,
    "limit": lambda number, found: found[: int(number)],
    "offset": _offset,
    "unique": _unique,
    "attr": _attr,
    "join": _join,
}
