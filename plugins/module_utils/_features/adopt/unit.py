# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A reader for another tool's systemd unit, and the rules for its directives. No I/O."""

from __future__ import annotations

import os
import re
import shlex
import typing as t

from ..._base.errors import RaftError
from ..._host.configuration import unit_file

Directives = dict[str, list[str]]

SHELLS = ("sh", "bash", "dash")
SECTIONS = ("Unit", "Service", "Install")
PERMANENT = (*unit_file.DEPENDENCIES, "BindsTo", "Conflicts", "OnFailure", "OnSuccess", "PartOf", "Requisite")
NETWORK_TARGETS = ("network.target", "network-online.target")
# Our unit takes over the directives in LISTS and KEPT. Those in LISTS add up if they are repeated.
LISTS = (
    *unit_file.DEPENDENCIES,
    *unit_file.WRITABLE_DIRECTORIES,
    "CacheDirectory",
    "ConfigurationDirectory",
    "SupplementaryGroups",
    "IPAddressAllow",
    "IPAddressDeny",
)
KEPT = re.compile(
    r"Limit(?!CORE)[A-Z]+|Memory(Min|Low|High|Max|Limit)|CPU\w+|IO\w+|\w+DirectoryMode|RuntimeDirectoryPreserve"
    r"|\w+Accounting|Nice|OOMScoreAdjust|Slice|Standard(Output|Error)|Syslog\w+|TasksMax|UMask|WorkingDirectory"
    r"|LogLevelMax|LogRateLimit\w+"
)
# Our unit has its own value for these, or does not need them. hardening.py keeps the stricter values.
REPLACED = (
    *re.findall(r"(?m)^(\w+)=", unit_file.UNIT),
    "Capabilities",
    "Documentation",
    "EnvironmentFile",
    "ExecStart",
    "KillMode",
    "KillSignal",
    "MemorySwapMax",
    "PIDFile",
    "PermissionsStartOnly",
    "SecureBits",
    "StartLimitBurst",
    "StartLimitInterval",
    "StartLimitIntervalSec",
    "TimeoutSec",
)
HARMLESS_IF_IGNORED = ("Capabilities", "StartLimitIntervalSec")
# Our unit has the same effect without these.
DEFAULTS = {"LimitNOFILE": "65536", "StandardOutput": "journal", "StandardError": "journal", "UMask": "0077"}
# The hard limit of a unit without LimitNOFILE. The servers raise their soft limit to it.
SYSTEMD_FILE_LIMIT = "524288"
# Our unit does the work of these commands. A unit that a shell has written has often lost its $MAINPID.
KNOWN_COMMANDS = {
    "ExecReload": re.compile(r"(\S*env )?\S*kill \W*(signal\W+|s )?(SIG)?HUP( \$\{?MAINPID\}?)?"),
    "ExecStartPre": re.compile(r"\S*setcap \W?cap_ipc_lock[=+]+ep\W? \S*/(vault|bao)"),
}
# The server's settings decide whether it needs these.
KNOWN_CAPABILITIES = ("CAP_IPC_LOCK", "CAP_NET_BIND_SERVICE", "CAP_SYSLOG")


def parse(texts: t.Iterable[str], supported: t.Collection[tuple[str, str]] = ()) -> tuple[Directives, list[str]]:
    """Return the values of each directive in a unit and its drop-ins, and the names of those that systemd ignores.

    `supported` has the section and the name of each directive of the host's systemd. Without it, any name counts.
    """
    directives: Directives = {}
    ignored = []
    for text in texts:
        for section, name, value in unit_file.assignments(text):
            if section.startswith("X-") or name.startswith("X-"):
                continue
            if section not in SECTIONS or (supported and (section, name) not in supported):
                ignored.append(name)
            elif value:
                directives.setdefault(name, []).append(value)
            else:
                _reset(directives, name)
    return directives, list(dict.fromkeys(ignored))


def _reset(directives: Directives, name: str) -> None:
    """Apply an empty assignment. It discards no dependency, and all conditions or assertions at once."""
    if name in PERMANENT:
        return
    if name == "CapabilityBoundingSet":  # This leaves no capability, whereas a unit without it has all.
        directives[name] = [""]
        return
    family = re.match("Condition|Assert", name)
    for other in list(directives):
        if other == name or (family and other.startswith(family[0])):
            del directives[other]


def last(directives: Directives, name: str) -> str:
    """Return the value of a directive that has only one, or ""."""
    return directives.get(name, [""])[-1]


def variables(directives: Directives) -> dict[str, str]:
    """Return the variables that the directive Environment sets. Raise RaftError if they cannot be read."""
    environment = {}
    for word in _words("Environment", " ".join(directives.get("Environment", ()))):
        name, _sign, value = word.partition("=")
        environment[name] = value
    return environment


def command(directives: Directives, environment: t.Mapping[str, str]) -> list[str]:
    """Return the program and the arguments that the unit starts, also through `sh -c 'exec …'`.

    Raise RaftError for any other script.
    """
    words = _words("ExecStart", last(directives, "ExecStart"))
    if len(words) == 3 and os.path.basename(words[0]) in SHELLS and words[1] == "-c":
        if redirection := re.search(r">>\s*(/\S+)\s+2>&1\s*$", words[2]):
            raise RaftError(
                "its unit redirects the log in a shell. Replace that with the directive "
                f"StandardOutput=append:{redirection[1]}"
            )
        if re.search(r"[;&|<>`(*]", words[2]):
            raise RaftError("its unit starts it through a shell script. Let ExecStart name the server itself")
        words = _words("ExecStart", re.sub(r"^\s*exec\s", "", words[2]))
    expanded = []
    for word in words:
        if re.fullmatch(r"\$\w+", word):
            expanded += environment.get(word[1:], "").split()
        else:
            expanded.append(re.sub(r"\$\{(\w+)\}", lambda match: environment.get(match[1], ""), word))
    if not expanded:
        raise RaftError("its unit starts nothing. Let ExecStart name the server itself")
    return expanded


def _words(name: str, text: str) -> list[str]:
    if re.search(r"[%\\]", text.replace("%%", "")):
        raise RaftError(f"the directive {name} of its unit has a specifier or an escape. Write its value out")
    try:
        return shlex.split(text.replace("%%", "%"))
    except ValueError:
        raise RaftError(f"the directive {name} of its unit has an unbalanced quote. Correct it") from None


def without_conditions(directives: Directives, paths: t.Collection[str]) -> Directives:
    """Return the directives without the conditions that only ask for one of these files or directories."""
    remaining = dict(directives)
    for name in ("ConditionDirectoryNotEmpty", "ConditionFileNotEmpty", "ConditionPathExists"):
        if values := [path for path in remaining.pop(name, ()) if path.rstrip("/") not in paths]:
            remaining[name] = values
    return remaining


def kept(directives: Directives) -> dict[str, str]:
    """Return the directives that our unit must get too."""
    settings = {} if "LimitNOFILE" in directives else {"LimitNOFILE": SYSTEMD_FILE_LIMIT}
    for name, values in directives.items():
        if name in LISTS:
            words = [word for word in " ".join(values).split() if word not in NETWORK_TARGETS]
            if words:
                settings[name] = " ".join(words)
        elif KEPT.fullmatch(name) and values[-1] != DEFAULTS.get(name):
            settings[name] = values[-1]
    return settings


def unknown(directives: Directives) -> dict[str, str]:
    """Return the directives whose purpose is not known, so that only the operator may keep or drop them."""
    settings = {}
    for name, values in directives.items():
        value = " ".join(values)
        if name in KNOWN_COMMANDS:
            is_known = bool(KNOWN_COMMANDS[name].fullmatch(value))
        elif name == "WantedBy":
            is_known = set(value.split()) <= {"multi-user.target", "default.target"}
        elif name == "AmbientCapabilities":
            is_known = set(value.upper().split()) <= set(KNOWN_CAPABILITIES)
        else:
            is_known = name in LISTS or name in REPLACED or bool(KEPT.fullmatch(name))
        if not is_known:
            settings[name] = value
    return settings
