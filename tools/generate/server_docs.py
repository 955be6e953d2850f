#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-3.0-or-later
"""Generate the tables in docs/generated/server.md.

The names, types and defaults come from the server's configuration parsers. The descriptions are in this file.

    python3 -m tools.generate.server_docs [--check]

With --check, write nothing and exit with status 1 if the page is out of date.
"""

from __future__ import annotations

import dataclasses
import pathlib
import re
import sys
import typing as t

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "node" / "src"))

from holdfast.audit.registry import DEVICES
from holdfast.auth.lockout import LockoutRule
from holdfast.config import build, listener, lockout, telemetry, tree, unsupported
from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.http.listener import Listener
from holdfast.http.proxies import Proxies
from holdfast.seals import awskms, static, transit
from holdfast.storage.member import RetryJoin
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.raft.settings import RaftSettings
from holdfast.storage.registry import file, postgresql, raft
from holdfast.telemetry.metrics import Telemetry

PAGE = ROOT / "docs/generated/server.md"
BEGIN, END = "<!-- settings: written by tools/generate/server_docs.py -->\n", "<!-- end of settings -->"
KINDS = {v.string: "string", v.boolean: "boolean", v.duration: "duration", v.integer: "number", v.natural: "number"}
DISABLED = ("false", "Set to `true` to [migrate away from this seal](../reference/seals.md#migrate-the-seal-by-hand)")


class Block(t.NamedTuple):
    """A configuration block.

    `keys` maps each key to its parser. `about` maps it to a description, or to a pair of default and description.
    """

    title: str
    keys: t.Mapping[str, t.Any]
    settings: tuple[t.Any, ...]
    about: dict[str, str | tuple[str, str]]
    variables: t.Mapping[str, str] = {}


TOP = Block(
    "Top level",
    build.TOP,
    (tree.Config,),
    {
        "api_addr": ("the listener's address", "The URL at which clients and other servers reach this server"),
        "cluster_addr": ("`api_addr`, one port higher", "The URL at which other servers reach the cluster port"),
        "cluster_name": "The name of a new cluster",
        "log_level": "`trace`, `debug`, `info`, `warn` or `error`. Reloadable",
        "log_format": "`standard` or `json`",
        "default_lease_ttl": "The lifetime of a token that does not request one. Reloadable",
        "max_lease_ttl": "The maximum lifetime of a token. Reloadable",
        "default_max_request_duration": ("90s", "The default for each listener's `max_request_duration`"),
        "ui": "Serves the [web UI](../use/ui.md) at `/ui/`",
        "pid_file": "The file to write the process ID to",
        "disable_mlock": (
            "",
            "If `false`, the server starts only if it can lock its keys in memory. If `true`, it does not try. If "
            "unset, it tries",
        ),
        "disable_clustering": ("false", "`true` is rejected if the servers form a cluster"),
        "enable_response_header_hostname": "Adds `X-Vault-Hostname` to responses",
        "enable_response_header_raft_node_id": "Adds `X-Vault-Raft-Node-ID` to responses",
        "unsafe_allow_api_audit_creation": (
            "false",
            "Allows enabling [audit devices](../use/audit.md) through the API. Reloadable",
        ),
        "allow_audit_log_prefixing": ("false", "Allows the `prefix` option of audit devices. Reloadable"),
    },
    environment.TOP_LEVEL,
)
LISTENER = Block(
    '`listener "tcp"`',
    {**listener._KEYS, "custom_response_headers": None, **listener._PROXIES},
    (Listener, Proxies),
    {
        "address": ("127.0.0.1:8200", "The listen address of the API"),
        "cluster_address": ("`address`, one port higher", "The listen address of the cluster port"),
        "tls_disable": "Serves plain HTTP. Use it only for tests",
        "tls_cert_file": "The certificate and its chain. Reloadable",
        "tls_key_file": "The certificate's private key. Reloadable",
        "tls_min_version": "`tls12` or `tls13`",
        "tls_max_version": "`tls12` or `tls13`",
        "tls_cipher_suites": ("OpenSSL's defaults", "The cipher suites for TLS 1.2"),
        "tls_client_ca_file": "The CA for client certificates",
        "tls_require_and_verify_client_cert": "Rejects clients without a certificate from that CA",
        "tls_cert_logins": "Lets clients [log in](../use/auth-methods.md#certificates) with a certificate from that CA",
        "tls_disable_client_certs": "Does not request client certificates",
        "max_request_size": "The maximum body size in bytes, for requests with a valid token",
        "max_request_json_memory": (
            "The maximum estimated memory for a JSON body, in bytes. A negative value means no limit"
        ),
        "max_request_json_strings": "The maximum number of strings in a JSON body. A negative value means no limit",
        "max_request_duration": "The time limit for a request",
        "http_read_timeout": "The time limit for reading a body, from its first byte to its last",
        "http_read_header_timeout": "The time limit for reading the request headers",
        "http_write_timeout": ("no limit", "How long a client may go without reading its response"),
        "http_idle_timeout": "How long a connection may be idle between requests",
        "disable_unauthed_generate_root_endpoints": "If `false`, the unseal keys alone can "
        "[generate a root token](../operate/tokens-and-policies.md#the-root-token). Reloadable",
        "disable_unauthed_rekey_endpoints": (
            "true",
            "If `false`, the unseal keys alone can authorise a rekey (`sys/rekey`). Reloadable",
        ),
        "custom_response_headers": ("", "Extra headers by status, such as `default`, `4xx` or `404`. Reloadable"),
        "x_forwarded_for_authorized_addrs": (
            "",
            "The addresses or networks of proxies whose `X-Forwarded-For` header is trusted",
        ),
        "x_forwarded_for_hop_skips": "The number of trailing addresses in that header that are also proxies",
        "x_forwarded_for_reject_not_present": "Rejects requests without that header",
        "x_forwarded_for_reject_not_authorized": "Rejects requests that send that header from any other address",
    },
)
LISTENER_TELEMETRY = Block(
    "`telemetry` in a listener",
    telemetry.LISTENER_KEYS,
    (Listener,),
    {
        "unauthenticated_metrics_access": (
            "Allows reading [metrics](../operate/monitoring.md#access-to-metrics) on this listener without a token"
        ),
        "disallow_metrics": "Disables metrics on this listener",
    },
)
TELEMETRY = Block(
    "`telemetry`",
    {**telemetry.KEYS, "usage_gauge_period": v.duration},
    (Telemetry,),
    {
        "metrics_prefix": "Replaces `vault` in the names of [metrics](../operate/monitoring.md#metrics)",
        "enable_hostname_label": "Adds the label `host`",
        "prometheus_retention_time": "`0` disables the Prometheus format. Other values have no effect",
        "usage_gauge_period": "How often tokens are counted. `none` disables counting",
    },
)
LOCKOUT = Block(
    "`user_lockout`",
    lockout.KEYS,
    (LockoutRule,),
    {
        "lockout_threshold": "The number of failed logins that causes a [lockout](../use/auth-methods.md#lockout). "
        "Label the block `userpass`, `approle` or `all`",
        "lockout_duration": "How long a lockout lasts",
        "lockout_counter_reset": "The time without a failure after which the count is reset",
        "disable_lockout": (
            "Disables lockouts. The environment variable overrides all blocks and mounts, even if it is `false`"
        ),
    },
    {"DISABLE_USER_LOCKOUT": "disable_lockout"},
)
UNUSED = [name for name in raft._OPTIONS if name not in {field.name for field in dataclasses.fields(RaftSettings)}]
RAFT = Block(
    '`storage "raft"` and `ha_storage "raft"`',
    {name: reader for name, reader in raft.RAFT.items() if name not in UNUSED},
    (RaftSettings, raft.RaftConfig),
    {
        "path": ("required", "The data directory"),
        "node_id": (
            "a UUID, stored in `path`",
            "The server's ID in its cluster: up to 255 bytes, without control characters. It must never change",
        ),
        "retry_join_as_non_voter": "Makes `retry_join` join as a non-voter",
        "performance_multiplier": "Multiplies the heartbeat interval and the election timeout, for slow networks",
        "max_entry_size": "The maximum size of a value, in bytes",
        "max_transaction_size": ("8388608, or 8 times `max_entry_size`", "The maximum size of a transaction, in bytes"),
        "autopilot_update_interval": "How often autopilot checks the servers",
        "lease_reads": (
            "Serves reads without contacting a quorum. This [relies on the clocks](../decisions/0006-lease-reads.md)"
        ),
    },
    environment.RAFT,
)
JOIN = Block(
    '`retry_join` in `storage "raft"`',
    {**raft.RETRY_JOIN, **dict.fromkeys(raft.RETRY_JOIN_FILES, v.string)},
    (RetryJoin,),
    {
        "leader_api_addr": "The URL of a cluster member",
        "auto_join": "An expression for [discovering servers](../reference/auto-join.md)",
        "auto_join_scheme": "The scheme for discovered servers: `http` or `https`",
        "auto_join_port": "The port for servers that are discovered without one",
        "leader_tls_servername": "The name to expect in those servers' certificates",
        "leader_ca_cert": "Their CA, as PEM",
        "leader_client_cert": "A client certificate to present, as PEM",
        "leader_client_key": "The client certificate's key, as PEM",
        "leader_ca_cert_file": ("", "A file that overrides `leader_ca_cert`"),
        "leader_client_cert_file": ("", "A file that overrides `leader_client_cert`"),
        "leader_client_key_file": ("", "A file that overrides `leader_client_key`"),
    },
)
FILE = Block('`storage "file"`', file._KEYS, (), {"path": ("required", "The data directory")})
POSTGRESQL = Block(
    '`storage "postgresql"`',
    {**postgresql._KEYS, **postgresql._HA},
    (PostgresSettings,),
    {
        "connection_url": (
            "libpq's variables",
            "`postgres://user:password@host:5432/database?sslmode=verify-full`, or libpq's `key=value` pairs",
        ),
        "table": "The table name, or `schema.table`. The server quotes the names",
        "max_parallel": "The maximum number of connections. OpenBao uses 128, but one event loop needs fewer",
        "max_idle_connections": "The number of idle connections to keep open",
        "max_connect_retries": "The number of connection attempts at startup, 1.5 s apart",
        "skip_create_table": (
            "If `true`, the tables must already exist. Otherwise the error shows the statements that create them"
        ),
        "ha_enabled": (
            "false",
            "Lets [several servers](../reference/storage.md#several-servers-with-ha_enabled) share the table. "
            "Ignored with `ha_storage`",
        ),
        "ha_table": (
            "openbao_ha_locks",
            "The table for the leader lock. It must differ from `table` and `<table>_fence`",
        ),
    },
    postgresql._ENVIRONMENT,
)
STATIC = Block(
    '`seal "static"`',
    {**static.SETTINGS, "disabled": v.boolean},
    (),
    {
        "current_key_id": ("required", "The permanent ID of `current_key`. Each key needs its own ID"),
        "current_key": (
            "required",
            "A 32-byte key: `file://PATH`, `env://NAME`, or the key in hex or base64. A file may also contain the raw "
            "bytes. A path may start with `$CREDENTIALS_DIRECTORY`",
        ),
        "previous_key_id": ("", "The ID of `previous_key`"),
        "previous_key": ("", "The old key, during a [key rotation](../operate/rekey.md#rotate-the-seal-key-by-hand)"),
        "disabled": DISABLED,
    },
    static.VARIABLES,
)
TRANSIT = Block(
    '`seal "transit"`',
    {**transit.SETTINGS, "disabled": v.boolean},
    (),
    {
        "address": (
            "required",
            "The URL of the cluster that has the key, or of an agent or proxy. `unix:///PATH` is also accepted",
        ),
        "token": (
            "none, for a proxy that adds one",
            "`file://PATH`, `env://NAME`, or the token itself. You can replace the token in a file at any time",
        ),
        "mount_path": ("required", "The mount path of the transit engine"),
        "key_name": ("required", "The name of the key"),
        "namespace": ("", "The namespace of the mount"),
        "key_id_prefix": ("", "A prefix for the stored key version"),
        "disable_renewal": ("false", "If `true`, the server does not renew the token"),
        "tls_ca_cert": ("the system's CAs", "A PEM file with the CA for `address`"),
        "tls_ca_path": ("", "A directory of PEM CAs to trust instead of the system's. Ignored with `tls_ca_cert`"),
        "tls_client_cert": ("", "A file with a client certificate"),
        "tls_client_key": ("", "A file with the client certificate's key"),
        "tls_server_name": ("the host in `address`", "The name to expect in the remote certificate"),
        "disabled": DISABLED,
    },
    transit.VARIABLES,
)
AWSKMS = Block(
    '`seal "awskms"`',
    {**awskms.SETTINGS, "disabled": v.boolean},
    (),
    {
        "kms_key_id": ("required", "The key's ID, ARN or alias (`alias/NAME`)"),
        "region": ("found by boto3", "The key's region. If unset, `AWS_REGION` and `AWS_DEFAULT_REGION` apply"),
        "endpoint": ("the region's", "The URL of KMS, such as a VPC endpoint. `AWS_KMS_ENDPOINT` overrides it"),
        "access_key": (
            "found by boto3",
            "`file://PATH`, `env://NAME`, or the access key ID itself. If unset, `AWS_ACCESS_KEY_ID`, "
            "`AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN` apply, then the shared files, then the instance role",
        ),
        "secret_key": ("", "The secret access key, in the same forms"),
        "session_token": ("", "The session token, in the same forms"),
        "disabled": DISABLED,
    },
    awskms.VARIABLES,
)
BLOCKS = (TOP, LISTENER, LISTENER_TELEMETRY, TELEMETRY, LOCKOUT, RAFT, JOIN, FILE, POSTGRESQL, STATIC, TRANSIT, AWSKMS)


def shown(value: t.Any, kind: str) -> str:
    """Format a default value as it would appear in a configuration file."""
    if isinstance(value, bool):
        return str(value).lower()
    if kind == "duration" and isinstance(value, (int, float)):
        return f"{value / 3600:g}h" if value >= 3600 else f"{value:g}s" if value >= 1 else f"{value * 1000:g}ms"
    return "" if value in ("", None) else str(value)


def defaults(settings: t.Iterable[t.Any]) -> dict[str, t.Any]:
    """Collect the defaults of the dataclasses' fields. If several have the same field, the first wins."""
    fields = [
        field for found in settings for field in dataclasses.fields(found) if field.default is not dataclasses.MISSING
    ]
    return {field.name: field.default for field in reversed(fields)}


def table(block: Block) -> str:
    """Render one block. Exit if the parser's keys differ from the described keys."""
    if differing := set(block.keys) ^ set(block.about):
        sys.exit(
            f"tools/generate/server_docs.py: {block.title}: these keys need both a parser and a description: "
            f"{', '.join(sorted(differing))}"
        )
    known = defaults(block.settings)
    rows = [f"### {block.title}\n", "| Key | Type | Default | Meaning |", "|---|---|---|---|"]
    for key, reader in block.keys.items():
        about = block.about[key]
        value = known.get(key, known.get(key.removeprefix("x_forwarded_for_"), ""))
        kind = KINDS.get(reader) or ("number" if isinstance(value, int) else "string")
        default, meaning = about if isinstance(about, tuple) else (shown(value, kind), about)
        names = [f"`BAO_{name}`" for name, target in block.variables.items() if target == key]
        if names:
            meaning += f". Environment: {', '.join(names)}"
        rows.append(f"| `{key}` | {kind if key != 'custom_response_headers' else 'block'} | {default} | {meaning} |")
    return "\n".join(rows) + "\n"


def without_effect() -> str:
    """Render the section about OpenBao and Vault settings that holdfast does not support."""
    places: tuple[tuple[str, t.Mapping[str, unsupported.UnsupportedSetting], t.Container[str]], ...] = (
        ("", unsupported.TOP, build.TOP),
        (" in a listener", unsupported.LISTENER, {}),
        (" in a listener's `telemetry`", unsupported.LISTENER_TELEMETRY, {}),
    )
    refused = [
        f"| `{name}`{place} | {setting.why} |"
        for place, names, known in places
        for name, setting in names.items()
        if setting.refused and name not in known
    ]
    return "\n".join(
        [
            "### Unsupported settings\n",
            "These OpenBao and Vault settings request a protection that holdfast lacks, so the server refuses to "
            "start with them:\n",
            "| Setting | Reason |",
            "|---|---|",
            *refused,
            "| `audit` of another type | the supported [audit devices](../use/audit.md) are: "
            f"{', '.join(f'`{name}`' for name in DEVICES)} |",
            "\nAll other unsupported settings are ignored. The server lists them in its log at startup, "
            "unless it already behaves as they request. "
            f'In `storage "raft"`, it ignores {", ".join(f"`{name}`" for name in UNUSED)}.',
        ]
    )


def page(text: str) -> str:
    """Return the page with up-to-date tables."""
    tables = "\n".join([*map(table, BLOCKS), without_effect()])
    return re.sub(f"(?s){re.escape(BEGIN)}.*{re.escape(END)}", lambda _: f"{BEGIN}\n{tables}\n\n{END}", text)


def main() -> int:
    """Write or check the page, and return the exit status."""
    text = PAGE.read_text()
    if page(text) == text:
        return 0
    if "--check" in sys.argv:
        print("stale, run python -m tools.generate.server_docs: docs/generated/server.md")
        return 1
    PAGE.write_text(page(text))
    return 0


if __name__ == "__main__":
    sys.exit(main())
