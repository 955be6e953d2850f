# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rendering of a node's configuration files from the options of holdfast_node. Nothing here touches the host."""

from __future__ import annotations

import dataclasses
import hashlib
import json
import re
import typing as t

from .._base import hcl
from .._base.address import endpoint, listener, url
from .._base.errors import RaftError
from .._base.products import HOLDFAST, TELEMETRY, Product
from .._cluster.audit import Device, devices_in

Options = t.Mapping[str, t.Any]

NO_SWAP = "MemorySwapMax=0\n"
MANAGED = "# Managed by Ansible, with holdfast.raft.holdfast_node: changes made here do not last."

SYSTEMD = "/etc/systemd/system"
UNIT_NAME = re.compile(r"\w[\w.-]*(?<!\.service)", re.ASCII)
# needrestart restarts services after a library update, automatically on Ubuntu. All servers would then come back
# sealed.
NEEDRESTART = ("/etc/needrestart", "/etc/needrestart/conf.d")
NEEDRESTART_CONFIG = f"""{MANAGED}
# A restart seals a server. The playbook rolling_restart restarts one after the other, and unseals each.
$nrconf{{override_rc}}{{qr(^WORD)}} = 0;
"""
# This comment names the cluster if the settings give the server another cluster_name.
OWNER = "# holdfast_cluster_name"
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
PLAIN_HCL = "# The rest of this file is holdfast_node_hcl."
# The blocks that have labels. Each label can also be given as a key inside the block, with the name listed here.
LABELS = {
    "listener": ("type",),
    "plugin": ("type", "name"),
    "service_registration": ("type",),
    "user_lockout": ("type",),
}
ALL_LABELS = {**LABELS, "storage": ("type",), "seal": ("type",), "audit": ("type", "path"), "initialize": ("name",)}
OLD_NAMES = {"backend": "storage", "ha_backend": "ha_storage"}
# The defaults that are named after the product.
NAMED = {
    "prefix": "/opt/holdfast",
    "config_dir": "/etc/holdfast",
    "data_dir": "/var/lib/holdfast",
    "run_dir": "/run/holdfast",
    "log_dir": "/var/log/holdfast",
    "user": "holdfast",
}


def named(options: Options, kind: Product) -> dict[str, t.Any]:
    """Return the options with the default directories and account named after the product `kind`.

    For OpenBao, for example, /etc/holdfast becomes /etc/openbao.
    """
    renamed = {name: value.replace("holdfast", kind.word) for name, value in NAMED.items() if options[name] == value}
    return {**options, **renamed}


@dataclasses.dataclass(frozen=True)
class InstancePaths:
    """The directories, files and systemd unit name of one server instance on a host."""

    config: str
    data: str
    run: str
    log: str
    unit: str
    kind: Product = HOLDFAST

    @classmethod
    def of(cls, options: Options, kind: Product = HOLDFAST) -> InstancePaths:
        name = options["instance"]

        def below(option: str) -> str:
            return f"{options[option].rstrip('/')}/{name}"

        unit = kind.word if name == "default" else f"{kind.word}-{name}"
        data = (options.get("storage_path") or below("data_dir")).rstrip("/")
        return cls(below("config_dir"), data, below("run_dir"), below("log_dir"), options.get("unit") or unit, kind)

    @property
    def unit_stem(self) -> str:
        """Return the beginning of the unit's name, which the product's other instances share."""
        return self.kind.word if self.unit.startswith(self.kind.word) else self.unit

    @property
    def configuration(self) -> str:
        return f"{self.config}/{self.kind.word}.hcl"

    @property
    def environment(self) -> str:
        return f"{self.config}/environment"

    @property
    def ca(self) -> str:
        return f"{self.config}/ca.pem"

    @property
    def certificate(self) -> str:
        return f"{self.config}/tls.pem"

    @property
    def key(self) -> str:
        return f"{self.config}/tls.key"

    @property
    def owed(self) -> str:
        """Return the path of the marker file that exists while the server still has to reload its changed files."""
        return f"{self.config}/reload"

    @property
    def kept(self) -> str:
        """Return the directory that holds copies of the server's previous configuration files, for a rollback."""
        return f"{self.config}/previous"

    @property
    def before_adoption(self) -> str:
        """Return the directory that records the unit which this collection has replaced."""
        return f"{self.config}/before-adoption"

    @property
    def removing(self) -> str:
        """Return the path of the marker file that exists once the removal of an adopted server has begun."""
        return f"{self.config}/removing"

    @property
    def unit_file(self) -> str:
        return f"{SYSTEMD}/{self.unit}.service"

    @property
    def log_file(self) -> str:
        return f"{self.log}/{self.kind.word}.log"


class Addresses(t.NamedTuple):
    """A server's advertised addresses and listen addresses."""

    api: str
    cluster: str
    listen: str
    cluster_listen: str

    @classmethod
    def of(cls, options: Options) -> Addresses:
        """Read the addresses from the options.

        By default, the cluster port is the API port plus one, and listeners use all addresses.
        """
        api = url(options["api_addr"])
        cluster_port = endpoint(api)[1] + 1
        if options["cluster_addr"]:
            cluster = url(options["cluster_addr"], cluster_port)
        else:
            cluster = url(api, cluster_port, keep=False)
        return cls(
            api,
            cluster,
            options["listen_address"] or listener(api),
            options["cluster_listen_address"] or listener(cluster),
        )


def joins(options: Options, paths: InstancePaths) -> list[dict[str, t.Any]]:
    """Return the retry_join stanzas without empty keys. A stanza that has no CA gets the listener's CA."""
    stanzas = []
    for stanza in options["retry_join"] or []:
        settings: dict[str, t.Any] = {}
        for key, value in stanza.items():
            if value not in (None, ""):
                settings[key] = int(value) if key == "auto_join_port" else str(value)
        has_ca = settings.get("leader_ca_cert") or settings.get("leader_ca_cert_file")
        if options["_given"]["ca"] and not has_ca:
            settings["leader_ca_cert_file"] = paths.ca
        stanzas.append(settings)
    return stanzas


def without_reloadable(options: Options, kind: Product = HOLDFAST) -> dict[str, t.Any]:
    """Return the holdfast_node options without the settings that a running server can reload.

    The rest is hashed to detect whether a restart is needed. `seal`, `audit` and `hcl` are removed too, because they
    are hashed separately as secrets.
    """
    remaining = {**options, "log_level": None, "seal": "", "audit": "", "hcl": ""}
    for table in ("settings", "listener_settings"):
        remaining[table] = {name: value for name, value in options[table].items() if name not in kind.reloaded}
    return remaining


def configuration(options: Options, paths: InstancePaths, stanzas: t.Sequence[t.Mapping[str, t.Any]]) -> str:
    """Render a server's HCL configuration."""
    addresses = Addresses.of(options)
    head = {
        "api_addr": addresses.api,
        "cluster_addr": addresses.cluster,
        "cluster_name": options["cluster_name"],
        "log_level": options["log_level"],
        "log_format": options["log_format"],
    }
    # The settings may have their own address, such as that of a load balancer.
    for name in ("api_addr", "cluster_addr"):
        if options["settings"].get(name):
            del head[name]
    if options["settings"].get("cluster_name") is not None:
        head[OWNER] = head.pop("cluster_name")
    listening = {"address": addresses.listen, "cluster_address": addresses.cluster_listen, **_tls(options, paths)}
    assigned, blocks = _split(options["settings"])
    set_in_hcl = {item.name for item in hcl.parse(options["hcl"])}
    settings = {name: value for name, value in paths.kind.settings.items() if name not in set_in_hcl}
    settings.update(assigned)
    lines = [MANAGED, *_keys(head), *_keys(settings, ordered=True), "", *_storage(options, paths, stanzas), ""]
    lines += [
        'listener "tcp" {',
        *_keys(listening, "  "),
        *_keys(options["listener_settings"], "  ", ordered=True),
        "}",
    ]
    return "\n".join([*lines, *blocks]) + "\n" + protected(options, paths.kind)


def _tls(options: Options, paths: InstancePaths) -> dict[str, t.Any]:
    """Return the listener's TLS settings, apart from those in the option listener_settings."""
    listener_settings = options["listener_settings"]
    version = {"tls_min_version": options["tls_min_version"]}
    if options["_given"]["tls"]:
        return {"tls_cert_file": paths.certificate, "tls_key_file": paths.key, **version}
    defaults = version if listener_settings.get("tls_cert_file") else {"tls_disable": True}
    return {name: value for name, value in defaults.items() if listener_settings.get(name) is None}


def plain_hcl(settings: Options) -> str:
    """Render top-level settings, in the form of the option `settings`, for the option `hcl`."""
    assigned, blocks = _split(settings)
    return "\n".join([*_keys(assigned, ordered=True), *blocks]).strip() + "\n"


def _split(settings: Options) -> tuple[dict[str, t.Any], list[str]]:
    """Return the settings that are written as assignments, and the lines of those that are blocks with labels."""
    assigned = {}
    lines = []
    for name in sorted(settings):
        value = settings[name]
        # The servers read a single block with the key `type` as an assignment too. Rewriting it would cause a restart.
        is_single_block = isinstance(value, dict) and "type" in value
        blocks = None
        if name in LABELS and not is_single_block:
            blocks = labelled(value, LABELS[name])
        if blocks is None:
            assigned[name] = value
        for labels, body in blocks or ():
            lines += ["", f"{name} {' '.join(map(_string, labels))} {{", *_keys(body, "  ", ordered=True), "}"]
    return assigned, lines


def labelled(value: t.Any, names: tuple[str, ...]) -> list[tuple[tuple[str, ...], Options]] | None:
    """Return the labels and the settings of each block that `value` describes, or None if it has another form.

    Labels are the keys of nested dictionaries, or the values of the keys `names`. A list repeats a block.
    """
    parts: list[tuple[tuple[str, ...], t.Any]]
    if isinstance(value, list):
        parts = [((), element) for element in value]
    elif value is None and not names:
        return [((), {})]
    elif not isinstance(value, dict):
        return None
    elif all(isinstance(value.get(name), str) for name in names):  # This includes a block that needs no more labels.
        labels = tuple(value[name] for name in names)
        body = {key: inner for key, inner in value.items() if key not in names}
        return [(labels, body)]
    else:
        parts = [((str(key),), value[key]) for key in sorted(value)]
    labelled_blocks = []
    for outer, part in parts:
        blocks = labelled(part, names[len(outer) :])
        if blocks is None:
            return None
        labelled_blocks += [((*outer, *labels), body) for labels, body in blocks]
    return labelled_blocks


def added_items(options: Options) -> tuple[hcl.Item, ...]:
    """Return the labelled blocks and plugin settings of the option `settings`, then all items of the option `hcl`."""
    assigned, blocks = _split(options["settings"])
    names = ("plugin_directory", "plugin_auto_download", "plugin_auto_register")
    plugins = _keys({name: assigned.get(name) for name in names})
    try:
        items = hcl.parse("\n".join([*plugins, *blocks]))
    except RaftError:
        raise RaftError(
            f"holdfast_node_settings: a key below {', '.join(LABELS)} is not a valid name, or has no value. Nothing "
            "was changed"
        ) from None
    return (*items, *hcl.parse(options["hcl"]))


class Plugins(t.NamedTuple):
    """The plugin directory of OpenBao or Vault, or "", and whether the server downloads plugins into it."""

    directory: str = ""
    downloads: bool = False

    @classmethod
    def of(cls, options: Options, kind: Product) -> Plugins:
        items = added_items(options)
        directory = hcl.value_of(items, "plugin_directory")
        if kind != HOLDFAST and directory.startswith("/"):
            return cls(directory, hcl.is_true(items, "plugin_auto_download"))
        return cls()


def protected(options: Options, kind: Product) -> str:
    """Render the seal blocks, the audit blocks and the plain HCL at the end of the configuration.

    They may contain secrets.
    """
    lines = []
    for name, settings in sorted(json.loads(options["seal"] or "{}").items()):
        lines += ["", f"seal {_string(name)} {{", *_keys(settings or {}, "  ", ordered=True), "}"]
    if kind.declares_audit:
        for device in declared_devices(options):
            body = {"description": device.description or None, "options": device.options}
            lines += ["", f"audit {_string(device.type)} {_string(device.path)} {{", *_keys(body, "  "), "}"]
    if plain := hcl.normalized(options.get("hcl")):
        lines += ["", PLAIN_HCL, plain]
    return "".join(f"{line}\n" for line in lines)


def without_new_defaults(text: str) -> str:
    """Return a configuration or a unit without the defaults that version 0.2.0 of the collection did not write."""
    return text.replace(f"{_keys({'telemetry': TELEMETRY})[0]}\n", "").replace(NO_SWAP, "")


def _storage(options: Options, paths: InstancePaths, stanzas: t.Sequence[t.Mapping[str, t.Any]]) -> list[str]:
    raft = {"path": paths.data, "node_id": options["node_id"]}
    storage_settings = _keys(options["storage_settings"], "  ", ordered=True)
    if options["storage"] != "raft":
        ha_storage = [
            'ha_storage "raft" {',
            *_keys(raft, "  "),
            *_keys(options["ha_storage_settings"], "  ", ordered=True),
            "}",
        ]
        return [
            f'storage "{options["storage"]}" {{',
            *_keys({"table": options["postgresql_table"]}, "  "),
            *storage_settings,
            "}",
            "",
            *ha_storage,
        ]
    lines = ['storage "raft" {', *_keys(raft, "  "), *storage_settings]
    for stanza in stanzas:
        lines += ["", "  retry_join {", *_keys(stanza, "    ", ordered=True), "  }"]
    if stanzas and options["non_voter"] and "retry_join_as_non_voter" not in options["storage_settings"]:
        lines += ["", "  retry_join_as_non_voter = true"]
    return [*lines, "}"]


def _keys(values: t.Mapping[str, t.Any], indent: str = "", ordered: bool = False) -> list[str]:
    names = sorted(values) if ordered else values
    return [f"{indent}{name} = {_value(values[name])}" for name in names if values[name] is not None]


def _value(value: t.Any) -> str:
    if isinstance(value, dict):
        return "{ " + "".join(f"{_string(str(key))} = {_value(value[key])}, " for key in sorted(value)) + "}"
    if isinstance(value, (list, tuple)):
        return f"[{', '.join(_value(item) for item in value)}]"
    return _string(value) if isinstance(value, str) else json.dumps(value)


def _string(text: str) -> str:
    """Quote a string for HCL.

    Its escapes are JSON's, except that it has no surrogate pairs and reads none inside `${…}`.
    """
    escaped = ""
    for character in text:
        if ord(character) > 0xFFFF:
            escaped += f"\\U{ord(character):08x}"
        else:
            escaped += json.dumps(character)[1:-1]
    return '"' + re.sub(r"\$(?=\{(?![^{}\\]*\}))", r"\\u0024", escaped) + '"'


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
    """
    if not environment:
        return ""
    encoded = json.dumps(environment, sort_keys=True).encode()
    return hashlib.scrypt(encoded, salt=salt.encode(), n=2**14, r=8, p=1, dklen=16).hex()


def declared_devices(options: Options) -> list[Device]:
    """Return the audit devices that get a block in the configuration."""
    return [device for device in devices_in(json.loads(options["audit"] or "[]")) if device.declare]


def audit_directories(options: Options) -> list[str]:
    """Return the directories of the audit log files."""
    return sorted({device.directory for device in devices_in(json.loads(options["audit"] or "[]")) if device.directory})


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


def unit(
    options: Options,
    paths: InstancePaths,
    account: str,
    home: str,
    has_environment: bool,
    extras: t.Sequence[str],
    digest: str,
) -> str:
    """Render the systemd unit.

    `home` is the installation directory, and `digest` is put into the process's environment.
    """
    group = options["group"] if options["create_user"] else account
    plugins = Plugins.of(options, paths.kind)
    writable = [paths.data, *audit_directories(options)]
    if plugins.downloads:
        writable.append(plugins.directory)
    environment = f"EnvironmentFile={paths.environment}\n" if has_environment else ""
    swap = "" if paths.kind == HOLDFAST else NO_SWAP  # Only holdfast locks its keys in memory.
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
        swap=swap,
        netlink=netlink,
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


def certificate_digest(pem: str) -> str:
    """Return the hash of the first certificate's base64 text without whitespace, or "" if there is no certificate."""
    match = re.search(r"-----BEGIN CERTIFICATE-----([^-]+)-----END", pem)
    if not match:
        return ""
    return hashlib.sha256(re.sub(r"\s", "", match[1]).encode()).hexdigest()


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
{swap}UMask=0077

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
{directives}
[Install]
WantedBy=multi-user.target
"""
