# SPDX-License-Identifier: GPL-3.0-or-later
"""Four ways in which packages and other roles install OpenBao or Vault, as plain data for tests of `adopt`.

- `vault_package`: a packaged unit with an environment file, a listener on `[::]`, and an audit device from the API
- `openbao_package`: the same for OpenBao, with a static seal and a declared audit device
- `plain`: Vault behind `sh -c`, without TLS, with mlock, the group `bin` and a directory of configuration files
- `renamed`: OpenBao as `bao.service` in /etc, with JSON, no node ID, two listeners, a dependent unit, drop-ins and
  the check of file permissions
"""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
import textwrap
import typing as t

VAULT, OPENBAO = "vault", "openbao"
SECRET = "planted-in-the-environment"  # A value in the environment file of `openbao_package`.
SEAL_KEY = "5e" * 32
PATH_START = re.compile(r"(?:(?<=file://)|(?<![\w/]))(?=/(?:bin|etc|lib|opt|usr|var)/)")


class Host(t.NamedTuple):
    """A server's host. `peers` are the other servers' addresses, and the last three fields are file contents."""

    name: str = "vault1"
    address: str = "192.0.2.11"
    peers: t.Sequence[str] = ("192.0.2.12", "192.0.2.13")
    certificate: str = "not a certificate\n"
    key: str = "not a key\n"
    ca: str = "not a CA\n"


class Account(t.NamedTuple):
    """The account that runs the server."""

    name: str
    group: str
    home: str


class Entry(t.NamedTuple):
    """A file, or a directory if `content` is None."""

    path: str
    content: str | None
    owner: str = "root"
    group: str = "root"
    mode: int = 0o644


@dataclasses.dataclass(frozen=True)
class Layout:
    """An installation on one host, without the program's own file.

    - `unit`: the name of the server's unit, without `.service`
    - `audit_log`: the file of the audit device, or "" if there is none
    - `declares_audit`: the configuration declares that device. Otherwise it must be enabled through the API.
    - `other_units`: the units that are enabled besides the server's
    """

    product: str
    unit: str
    unit_file: str
    program: str
    scheme: str
    account: Account
    data_dir: str
    directories: list[Entry]
    files: list[Entry]
    audit_log: str = ""
    declares_audit: bool = False
    other_units: tuple[str, ...] = ()

    def write(self, below: pathlib.Path = pathlib.Path("/")) -> None:
        """Create the directories and files with their modes, but not their owners. `below` is the host's `/`."""
        for entry in (*self.directories, *self.files):
            path = below / entry.path.lstrip("/")
            path.parent.mkdir(parents=True, exist_ok=True)
            if entry.content is None:
                path.mkdir(exist_ok=True)
            else:
                path.write_text(entry.content)
            path.chmod(entry.mode)


def describe(name: str, host: Host | None = None, root: str | pathlib.Path = "") -> Layout:
    """Return a layout of LAYOUTS for a host, with `root` before every absolute path, also in the files' contents."""
    layout = LAYOUTS[name](host or Host())

    def prefixed(text: str) -> str:
        return PATH_START.sub(lambda _match: str(root), text)

    def moved(entry: Entry) -> Entry:
        return entry._replace(path=prefixed(entry.path), content=entry.content and prefixed(entry.content))

    return dataclasses.replace(
        layout,
        unit_file=prefixed(layout.unit_file),
        program=prefixed(layout.program),
        account=layout.account._replace(home=prefixed(layout.account.home)),
        data_dir=prefixed(layout.data_dir),
        directories=[moved(entry) for entry in layout.directories],
        files=[moved(entry) for entry in layout.files],
        audit_log=prefixed(layout.audit_log),
    )


def _vault_package(host: Host) -> Layout:
    account = Account("vault", "vault", "/home/vault")
    configuration = f"""\
        # The cluster's name is left to the server.
        ui            = true
        disable_mlock = true
        api_addr      = "https://{host.address}:8200"
        cluster_addr  = "https://{host.address}:8201"

        listener "tcp" {{
          address       = "[::]:8200"
          tls_cert_file = "/opt/vault/tls/tls.crt"
          tls_key_file  = "/opt/vault/tls/tls.key"
        }}

        """
    storage = _storage("/opt/vault/data", f"node-{host.name}", _joins(host, "https", "/opt/vault/tls/ca.crt"))
    unit = _unit(
        account,
        ["ConditionFileNotEmpty=/etc/vault.d/vault.hcl", *START_LIMIT],
        [
            "Type=notify",
            "EnvironmentFile=/etc/vault.d/vault.env",
            "ExecStart=/usr/bin/vault server -config=/etc/vault.d/vault.hcl",
            "LimitNOFILE=65536",
            *MLOCK,
            "AmbientCapabilities=CAP_IPC_LOCK",
        ],
    )
    unit_file = "/usr/lib/systemd/system/vault.service"
    return Layout(
        product=VAULT,
        unit="vault",
        unit_file=unit_file,
        program="/usr/bin/vault",
        scheme="https",
        account=account,
        data_dir="/opt/vault/data",
        directories=[
            *_directories(account, 0o755, "/etc/vault.d", "/opt/vault", "/opt/vault/data"),
            *_directories(account, 0o700, "/opt/vault/tls", "/var/log/vault"),
        ],
        files=[
            Entry(unit_file, unit),
            _file(account, "/etc/vault.d/vault.hcl", textwrap.dedent(configuration) + storage, 0o644),
            _file(account, "/etc/vault.d/vault.env", "", 0o644),
            *_certificates(account, "/opt/vault/tls", host),
        ],
        audit_log="/var/log/vault/audit.log",
    )


def _openbao_package(host: Host) -> Layout:
    account = Account("openbao", "openbao", "/home/openbao")
    configuration = f"""\
        ui           = true
        api_addr     = "https://{host.address}:8200"
        cluster_addr = "https://{host.address}:8201"

        listener "tcp" {{
          address       = "0.0.0.0:8200"
          tls_cert_file = "/opt/openbao/tls/tls.crt"
          tls_key_file  = "/opt/openbao/tls/tls.key"
        }}

        seal "static" {{
          current_key_id = "first"
          current_key    = "file:///etc/openbao/seal.key"
        }}

        audit "file" "requests" {{
          description = "for the auditors"
          options {{
            file_path = "/var/log/openbao/audit.log"
          }}
        }}

        """
    storage = _storage("/opt/openbao/data", host.name, _joins(host, "https", "/opt/openbao/tls/ca.crt"))
    unit = _unit(
        account,
        ["ConditionFileNotEmpty=/etc/openbao/openbao.hcl", *START_LIMIT],
        [
            "Type=notify",
            "EnvironmentFile=/etc/openbao/openbao.env",
            "ExecStart=/usr/bin/bao server -config=/etc/openbao/openbao.hcl",
            "MemorySwapMax=0",
            "CapabilityBoundingSet=CAP_SYSLOG",
        ],
    )
    unit_file = "/usr/lib/systemd/system/openbao.service"
    return Layout(
        product=OPENBAO,
        unit="openbao",
        unit_file=unit_file,
        program="/usr/bin/bao",
        scheme="https",
        account=account,
        data_dir="/opt/openbao/data",
        directories=[
            *_directories(account, 0o755, "/etc/openbao", "/opt/openbao", "/opt/openbao/data"),
            *_directories(account, 0o700, "/opt/openbao/tls", "/var/log/openbao"),
        ],
        files=[
            Entry(unit_file, unit),
            _file(account, "/etc/openbao/openbao.hcl", textwrap.dedent(configuration) + storage, 0o644),
            _file(account, "/etc/openbao/openbao.env", f'# For a plugin.\nPLUGIN_PASSWORD="{SECRET}"\n'),
            _file(account, "/etc/openbao/seal.key", SEAL_KEY),
            *_certificates(account, "/opt/openbao/tls", host),
        ],
        audit_log="/var/log/openbao/audit.log",
        declares_audit=True,
    )


def _plain(host: Host) -> Layout:
    account = Account("vault", "bin", "/home/vault")
    # Templates often quote their booleans.
    configuration = f"""\
        cluster_name       = "site-one"
        api_addr           = "http://{host.address}:8200"
        cluster_addr       = "http://{host.address}:8201"
        disable_clustering = "False"
        disable_mlock      = false
        default_lease_ttl  = "768h"
        max_lease_ttl      = "768h"
        plugin_directory   = "/usr/local/lib/vault/plugins"
        ui                 = true

        listener "tcp" {{
          address         = "{host.address}:8200"
          cluster_address = "{host.address}:8201"
          tls_disable     = "true"
        }}
        """
    telemetry = 'telemetry {\n  prometheus_retention_time = "45s"\n  disable_hostname = true\n}\n'
    unit = _unit(
        account,
        ["ConditionPathExists=/etc/vault.d"],
        [
            "ExecStart=/bin/sh -c 'exec /usr/local/bin/vault server -config=/etc/vault.d -log-level=info'",
            "LimitCORE=0",
            "LimitNOFILE=524288",
            "LimitNPROC=524288",
            *MLOCK,
            "AmbientCapabilities=CAP_IPC_LOCK CAP_SYSLOG",
            # systemd ignores the first of these, and still accepts the others in this section.
            "Capabilities=CAP_IPC_LOCK+ep",
            "StartLimitInterval=60",
            "StartLimitBurst=3",
        ],
    )
    unit_file, audit_log = "/lib/systemd/system/vault.service", "/var/log/vault/audit.log"
    return Layout(
        product=VAULT,
        unit="vault",
        unit_file=unit_file,
        program="/usr/local/bin/vault",
        scheme="http",
        account=account,
        data_dir="/var/vault",
        directories=_directories(
            account, 0o750, "/etc/vault.d", "/usr/local/lib/vault/plugins", "/var/vault", "/var/log/vault"
        ),
        files=[
            Entry(unit_file, unit),
            _file(account, "/etc/vault.d/main.hcl", textwrap.dedent(configuration), 0o400),
            _file(account, "/etc/vault.d/storage.hcl", _storage("/var/vault", host.name, _joins(host, "http")), 0o400),
            _file(account, "/etc/vault.d/telemetry.hcl", telemetry, 0o400),
            _file(account, "/etc/vault.d/main.hcl.bak", "ui = false  # The server skips this file.\n", 0o400),
            _file(account, audit_log, ""),  # A standby would not create it.
        ],
        audit_log=audit_log,
    )


def _renamed(host: Host) -> Layout:
    account = Account("bao", "bao", "/var/lib/bao")
    public_listener = {
        "address": f"{host.address}:8200",
        "cluster_address": f"{host.address}:8201",
        "tls_cert_file": "/etc/bao/tls/tls.crt",
        "tls_key_file": "/etc/bao/tls/tls.key",
    }
    configuration = {
        "api_addr": f"https://{host.address}:8200",
        "cluster_addr": f"https://{host.address}:8201",
        "ui": False,
        "listener": [{"tcp": public_listener}, {"tcp": {"address": "127.0.0.1:8200", "tls_disable": True}}],
        "storage": {"raft": {"path": "/var/lib/bao/data", "retry_join": _joins(host, "https", "/etc/bao/tls/ca.crt")}},
    }
    unit = _unit(
        account,
        ["ConditionFileNotEmpty=/etc/bao/config.json", *START_LIMIT],
        [
            "Type=notify",
            "ExecStart=/usr/local/bin/bao server -config=/etc/bao/config.json",
            "LimitCORE=0",
            "LimitNOFILE=65536",
            *MLOCK,
            "AmbientCapabilities=CAP_IPC_LOCK",
        ],
    )
    backup = """\
        [Unit]
        Requires=bao.service
        After=bao.service

        [Service]
        Type=oneshot
        User=bao
        Environment=BAO_ADDR=http://127.0.0.1:8200
        ExecStart=/usr/local/bin/bao operator raft snapshot save /var/lib/bao/backups/latest.snap
        """
    override = """\
        [Service]
        Environment=VAULT_ENABLE_FILE_PERMISSIONS_CHECK=true
        ExecStart=
        ExecStart=/usr/local/bin/bao server -config=/etc/bao/config.json -log-level=info
        """
    hardening = "[Service]\nSystemCallFilter=@system-service\nSystemCallFilter=~@keyring\n"
    unit_file = "/etc/systemd/system/bao.service"
    return Layout(
        product=OPENBAO,
        unit="bao",
        unit_file=unit_file,
        program="/usr/local/bin/bao",
        scheme="https",
        account=account,
        data_dir="/var/lib/bao/data",
        directories=[
            *_directories(account, 0o750, "/etc/bao", "/var/lib/bao"),
            *_directories(account, 0o700, "/etc/bao/tls", "/var/lib/bao/data", "/var/lib/bao/backups"),
        ],
        files=[
            Entry(unit_file, unit),
            Entry(f"{unit_file}.d/override.conf", textwrap.dedent(override)),
            Entry("/usr/lib/systemd/system/bao.service.d/10-hardening.conf", hardening),
            Entry("/etc/systemd/system/bao-backup.service", textwrap.dedent(backup)),
            Entry(
                "/etc/systemd/system/bao-backup.timer", "[Timer]\nOnActiveSec=1d\n\n[Install]\nWantedBy=timers.target\n"
            ),
            _file(account, "/etc/bao/config.json", json.dumps(configuration, indent=2) + "\n", 0o640),
            _file(account, "/etc/bao/key_holders.json", '{"holders": ["ann", "bob"]}\n'),  # Not a configuration.
            _file(account, "/var/lib/bao/.profile", "export BAO_ADDR=http://127.0.0.1:8200\n"),
            _file(account, "/var/lib/bao/backups/latest.snap", "not a snapshot\n"),
            *_certificates(account, "/etc/bao/tls", host),
        ],
        other_units=("bao-backup.timer",),
    )


LAYOUTS = {"vault_package": _vault_package, "openbao_package": _openbao_package, "plain": _plain, "renamed": _renamed}
START_LIMIT = ("StartLimitBurst=3", "StartLimitIntervalSec=60")
MLOCK = ("LimitMEMLOCK=infinity", "CapabilityBoundingSet=CAP_IPC_LOCK CAP_SYSLOG")


def _unit(account: Account, unit_lines: list[str], service_lines: list[str]) -> str:
    """Render a server's unit from its own directives and those that all layouts have."""
    lines = [
        "[Unit]",
        "Description=The company's secret store",
        "After=network-online.target",
        "Requires=network-online.target",
        *unit_lines,
        "",
        "[Service]",
        f"User={account.name}",
        f"Group={account.group}",
        *service_lines,
        "SecureBits=keep-caps",
        "NoNewPrivileges=yes",
        "PrivateDevices=yes",
        "PrivateTmp=yes",
        "ProtectHome=read-only",
        "ProtectSystem=full",
        "Restart=on-failure",
        "RestartSec=5",
        "ExecReload=/bin/kill --signal HUP $MAINPID",
        "KillSignal=SIGINT",
        "KillMode=process",
        "TimeoutStopSec=30",
        "",
        "[Install]",
        "WantedBy=multi-user.target",
    ]
    return "\n".join(lines) + "\n"


def _joins(host: Host, scheme: str, ca_file: str = "") -> list[dict[str, str]]:
    trust = {"leader_ca_cert_file": ca_file} if ca_file else {}
    return [{"leader_api_addr": f"{scheme}://{peer}:8200", **trust} for peer in host.peers]


def _storage(path: str, node_id: str, joins: list[dict[str, str]]) -> str:
    lines = ['storage "raft" {', f'  path    = "{path}"', f'  node_id = "{node_id}"']
    for join in joins:
        lines += ["", "  retry_join {", *(f'    {name} = "{value}"' for name, value in join.items()), "  }"]
    return "\n".join([*lines, "}\n"])


def _directories(account: Account, mode: int, *paths: str) -> list[Entry]:
    return [Entry(path, None, account.name, account.group, mode) for path in paths]


def _file(account: Account, path: str, content: str, mode: int = 0o600) -> Entry:
    return Entry(path, content, account.name, account.group, mode)


def _certificates(account: Account, directory: str, host: Host) -> list[Entry]:
    contents = {"tls.crt": host.certificate, "tls.key": host.key, "ca.crt": host.ca}
    return [_file(account, f"{directory}/{name}", content) for name, content in contents.items()]
