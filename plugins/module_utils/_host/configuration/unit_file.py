# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rendering of a server's systemd unit, environment file and commands. No I/O."""

from __future__ import annotations

import hashlib
import json
import re
import typing as t

from ..._base import hcl
from ..._base.address import port_of
from ..._base.products import HOLDFAST, TELEMETRY
from .config import MANAGED, Addresses, InstancePaths, Options
from .rendering import Plugins, audit_directories, plain_hcl

PBKDF2_ITERATIONS = 200_000
NO_SWAP = "MemorySwapMax=0\n"
FIRST_UNPRIVILEGED_PORT = 1024
LOW_PORT_CAPABILITY = """\
# For a port below 1024
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
AmbientCapabilities=CAP_NET_BIND_SERVICE
"""
OUTPUTS = "# For the paths in the settings"
UNIT_NAME = re.compile(r"\w[\w.-]*(?<!\.service)", re.ASCII)
DEPENDENCIES = ("After", "Before", "Requires", "RequiresMountsFor", "Wants")
# The directives of the option unit_settings that belong into the section [Unit].
UNIT_SECTION = re.compile(
    "|".join(DEPENDENCIES) + r"|(Assert|Condition|Job|On|Propagates|RefuseManual|StartLimit)[A-Z]\w+|\w+PropagatedFrom"
    r"|(Failure|Success)Action|BindsTo|Conflicts|DefaultDependencies|IgnoreOnIsolate|JoinsNamespaceOf|PartOf"
    r"|Requisite|StopWhenUnneeded|Upholds|WantsMountsFor"
)
# The directives that make directories writable, each with the directory in which its names start.
WRITABLE_DIRECTORIES = {
    "ReadWritePaths": "",
    "RuntimeDirectory": "/run/",
    "LogsDirectory": "/var/log/",
    "StateDirectory": "/var/lib/",
}
# The text that takes the place of an adopted server's drop-in. The path of the original follows it.
PLACEHOLDER = "# The playbook adopt has taken this file's settings into the inventory of {unit}. The original is\n# "


class Assignment(t.NamedTuple):
    """One line of a unit. `section` is "" before the first header."""

    section: str
    name: str
    value: str


def assignments(text: str) -> t.Iterator[Assignment]:
    """Yield the assignments in a unit, in a drop-in, or in systemd's list of its directives."""
    lines = [line.strip() for line in hcl.normalized(text).splitlines()]
    lines = [line for line in lines if not line.startswith(("#", ";"))]
    section = ""
    for line in "\n".join([*lines, ""]).replace("\\\n", " ").splitlines():
        name, sign, value = line.partition("=")
        if line.startswith("["):
            section = line.strip("[] ")
        elif sign:
            yield Assignment(section, name.strip(), value.strip())


def original_of(text: str, unit_name: str) -> str:
    """Return the path that the unedited placeholder of a drop-in names, or "" for any other text."""
    match = re.fullmatch(re.escape(PLACEHOLDER.format(unit=unit_name)) + r"(/.*)\n", text)
    return match[1] if match else ""


def without_new_defaults(text: str) -> str:
    """Return a configuration or a unit without the defaults that an older file on a host may lack."""
    return text.replace(plain_hcl({"telemetry": TELEMETRY}), "").replace(NO_SWAP, "")


def _description(text: str) -> str:
    """Escape a unit's Description, in which a line break or a final backslash would change the next line."""
    return re.sub(r"[\x00-\x1f]|\\(?=\s*\Z)", "?", text).replace("%", "%%")


def variables(options: Options) -> dict[str, str]:
    """Return the environment of the server process, which carries the secrets that must not be in the configuration."""
    configured = json.loads(options["service_environment"] or "{}")
    environment = {str(name): str(value) for name, value in configured.items()}
    if options["storage"] == "postgresql" and options["postgresql_url"]:
        environment["BAO_PG_CONNECTION_URL"] = options["postgresql_url"]
    return environment


def environment_file(environment: t.Mapping[str, str]) -> str:
    """Render variables for systemd's EnvironmentFile and for supervise.py, with every value in double quotes."""
    lines = []
    for name, value in sorted(environment.items()):
        escaped = re.sub(r'(["\\`$])', r"\\\1", value)
        lines.append(f'{name}="{escaped}"\n')
    return "".join(lines)


def environment_digest(environment: t.Mapping[str, str], salt: str) -> str:
    """Return a hash that detects changes to the server's environment variables, or "" if there are none.

    It becomes part of a hash that every user on the host can read, so scrypt is used to slow down password guessing.
    Another hash would restart the server, so only a Python without scrypt, as in FIPS mode, uses PBKDF2.
    """
    if not environment:
        return ""
    encoded = json.dumps(environment, sort_keys=True).encode()
    try:
        return hashlib.scrypt(encoded, salt=salt.encode(), n=2**14, r=8, p=1, dklen=16).hex()
    except (AttributeError, ValueError):
        long_salt = hashlib.sha256(salt.encode()).digest()  # FIPS mode demands at least 16 bytes.
        return hashlib.pbkdf2_hmac("sha256", encoded, long_salt, PBKDF2_ITERATIONS, dklen=16).hex()


def unit_settings(options: Options) -> dict[str, list[str]]:
    """Return the values of each directive in the option unit_settings."""
    directives = {}
    for name, value in sorted((options.get("unit_settings") or {}).items()):
        if value is not None:
            directives[name] = [str(element) for element in (value if isinstance(value, list) else [value])]
    return directives


def writable_directories(options: Options) -> list[str]:
    """Return the directories that the option unit_settings lets the server write to."""
    directives = unit_settings(options)
    directories = []
    for name, parent in WRITABLE_DIRECTORIES.items():
        words = " ".join(directives.get(name, ())).split()
        directories += [parent + word.lstrip("-+") for word in words]
    return directories


def output_directives(text: str) -> list[str]:
    """Return the lines that the unit `text` has for the paths in the settings."""
    return text.partition(f"\n{OUTPUTS}\n")[2].partition("\n\n")[0].splitlines()


def _lacks_low_port_capability(options: Options) -> bool:
    """Return whether a listener has a privileged port, and the option unit_settings does not permit that already."""
    directives = unit_settings(options)
    capability_sets = [" ".join(directives.get(name, ())) for name in ("AmbientCapabilities", "CapabilityBoundingSet")]
    if all("CAP_NET_BIND_SERVICE" in capabilities for capabilities in capability_sets):
        return False
    main = Addresses.of(options)
    added_listeners = plain_hcl({"listener": options["settings"].get("listener")})
    items = [*hcl.parse(added_listeners), *hcl.parse(options["hcl"])]
    listeners = [item for item in items if item.name == "listener"]
    addresses = [main.listen, main.cluster_listen, *hcl.all_values(listeners, "address", "cluster_address")]
    return any(0 < port_of(address) < FIRST_UNPRIVILEGED_PORT for address in addresses)


def unit(
    options: Options,
    paths: InstancePaths,
    account: str,
    home: str,
    has_environment: bool,
    extras: t.Sequence[str],
    digest: str,
    outputs: t.Sequence[str] = (),
) -> str:
    """Render the systemd unit.

    `home` is the installation directory, and `digest` is put into the process's environment. `outputs` are the
    directives for the paths in the settings.
    """
    group = options["group"] if options["create_user"] else account
    plugins = Plugins.of(options, paths.kind)
    writable = [paths.data, *audit_directories(options)]
    if plugins.downloads:
        writable.append(plugins.directory)
    environment = f"EnvironmentFile={paths.environment}\n" if has_environment else ""
    lists_interfaces = "mdns" in extras or paths.kind != HOLDFAST
    netlink = " AF_NETLINK" if lists_interfaces else ""
    dependencies = ""
    directives = ""
    for name, values in unit_settings(options).items():
        lines = "".join(f"{name}={value}\n" for value in values)
        if UNIT_SECTION.fullmatch(name):
            dependencies += lines
        else:
            directives += lines
    return UNIT.format(
        dependencies=dependencies,
        directives=f"\n# holdfast_node_unit_settings\n{directives}" if directives else "",
        managed=MANAGED,
        node_id=_description(options["node_id"]),
        cluster_name=_description(options["cluster_name"]),
        account=account,
        group=group or account,
        digest=digest,
        environment=environment,
        command=" ".join(command(paths, home)),
        writable=" ".join(writable),
        what=paths.kind.name,
        netlink=netlink,
        outputs="\n".join(["", OUTPUTS, *outputs, ""]) if outputs else "",
        capabilities=LOW_PORT_CAPABILITY if _lacks_low_port_capability(options) else "",
    )


def command(paths: InstancePaths, home: str) -> list[str]:
    """Return the command that runs the node."""
    return [f"{home}/bin/{paths.kind.program}", "server", f"-config={paths.configuration}"]


def check(paths: InstancePaths, home: str) -> list[str]:
    """Return the command that validates the configuration.

    It prints the reason and fails if the server would reject it.
    """
    words = [f"{home}/bin/{paths.kind.program}", *paths.kind.check, f"-config={paths.configuration}"]
    if paths.kind.check_failure:
        return ["sh", "-c", '! "$@" 2>&1 | grep -A 2 -F "$0"', paths.kind.check_failure, *words]
    return words


UNIT = """{managed}
[Unit]
Description={what} node {node_id} of {cluster_name}
Wants=network-online.target
After=network-online.target
{dependencies}StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=main
User={account}
Group={group}
Environment=HOLDFAST_CONFIG_HASH={digest}
{environment}ExecStart={command}
ExecReload=/bin/kill -HUP $MAINPID
Restart=on-failure
RestartSec=2
# A large journal takes its time; supervise.py waits as long.
TimeoutStartSec=300
TimeoutStopSec=60
LimitNOFILE=65536
LimitCORE=0
MemorySwapMax=0
UMask=0077

# What the node never needs, it cannot do.
NoNewPrivileges=yes
CapabilityBoundingSet=
AmbientCapabilities=
ProtectSystem=strict
ReadWritePaths={writable}
ProtectHome=yes
PrivateTmp=yes
PrivateDevices=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
ProtectControlGroups=yes
ProtectClock=yes
ProtectHostname=yes
ProtectProc=invisible
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX{netlink}
LockPersonality=yes
MemoryDenyWriteExecute=yes
RemoveIPC=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallErrorNumber=EPERM
{capabilities}{outputs}{directives}
[Install]
WantedBy=multi-user.target
"""
