#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the tables of docs/server.md, from the parsers of the server's configuration in node/. Their names, types and defaults come from
there; a meaning for each of them stands here.

    python3 tools/server_docs.py [--check]

With --check nothing is written, and the status is 1 when something would be.
"""

from __future__ import annotations

import dataclasses
import pathlib
import re
import sys
import typing as t

ROOT = pathlib.Path(__file__).resolve().parents[1]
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

PAGE = ROOT / "docs" / "server.md"
BEGIN, END = "<!-- settings: written by tools/server_docs.py -->\n", "<!-- end of settings -->"
KINDS = {v.string: "text", v.boolean: "boolean", v.duration: "duration", v.integer: "number", v.natural: "number"}


class Block(t.NamedTuple):
    """A table. C(keys): how each is read. C(about): what it means, or a default that no class has, and what it means."""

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
        "api_addr": ("the address of the listener", "URL at which clients and other servers reach this one"),
        "cluster_addr": ("`api_addr`, one port higher", "URL at which the other servers reach the cluster port"),
        "cluster_name": "name of a new cluster",
        "log_level": "`trace`, `debug`, `info`, `warn` or `error`. Needs no restart",
        "log_format": "`standard` or `json`",
        "default_lease_ttl": "lifetime of a token that asks for none. Needs no restart",
        "max_lease_ttl": "longest lifetime of a token. Needs no restart",
        "default_max_request_duration": ("90s", "`max_request_duration` of the listeners that set none"),
        "pid_file": "file for the process id",
        "disable_mlock": (
            "",
            "`false`: the server starts only if it can lock its keys in memory. `true`: it does not try. Without it, it tries",
        ),
        "disable_clustering": ("false", "`true` is refused where servers form a cluster"),
        "enable_response_header_hostname": "adds `X-Vault-Hostname` to answers",
        "enable_response_header_raft_node_id": "adds `X-Vault-Raft-Node-ID` to answers",
        "unsafe_allow_api_audit_creation": ("false", "[audit devices](audit.md) may be enabled by the API. Needs no restart"),
        "allow_audit_log_prefixing": ("false", "audit devices may have the option `prefix`. Needs no restart"),
    },
    environment.TOP_LEVEL,
)
LISTENER = Block(
    '`listener "tcp"`',
    {**listener._KEYS, "custom_response_headers": None, **listener._PROXIES},
    (Listener, Proxies),
    {
        "address": ("127.0.0.1:8200", "where the API listens"),
        "cluster_address": ("`address`, one port higher", "where the cluster port listens"),
        "tls_disable": "serves plain HTTP. For tests only",
        "tls_cert_file": "certificate, with its chain. Needs no restart",
        "tls_key_file": "key of the certificate. Needs no restart",
        "tls_min_version": "`tls12` or `tls13`",
        "tls_max_version": "`tls12` or `tls13`",
        "tls_cipher_suites": ("OpenSSL's choice", "cipher suites of TLS 1.2"),
        "tls_client_ca_file": "CA of client certificates",
        "tls_require_and_verify_client_cert": "refuses clients without a certificate of that CA",
        "tls_disable_client_certs": "does not ask clients for certificates",
        "max_request_size": "bytes of a body that comes with a valid token",
        "max_request_json_memory": "estimated memory of a JSON body, in bytes. Negative: no limit",
        "max_request_json_strings": "strings in a JSON body. Negative: no limit",
        "max_request_duration": "time for a request",
        "http_read_timeout": "time from the first byte of a body to the last",
        "http_read_header_timeout": "time for the head of a request",
        "http_write_timeout": ("no limit", "how long a client may take nothing of its answer"),
        "http_idle_timeout": "how long a connection may wait between requests",
        "disable_unauthed_generate_root_endpoints": "`false` lets the unseal shares alone "
        "[make a root token](access.md#the-root-token). Needs no restart",
        "disable_unauthed_rekey_endpoints": "`false` lets the unseal shares alone make other shares (`sys/rekey`). Needs no restart",
        "custom_response_headers": ("", "headers by status: `default`, `4xx` or `404`. Needs no restart"),
        "x_forwarded_for_authorized_addrs": ("", "proxies whose `X-Forwarded-For` names the client: addresses or networks"),
        "x_forwarded_for_hop_skips": "how many of the last addresses in the header are proxies, too",
        "x_forwarded_for_reject_not_present": "refuses requests without the header",
        "x_forwarded_for_reject_not_authorized": "refuses the header of any other address",
    },
)
LISTENER_TELEMETRY = Block(
    "`telemetry` in a listener",
    telemetry.LISTENER_KEYS,
    (Listener,),
    {
        "unauthenticated_metrics_access": "anybody may read [metrics](monitoring.md#who-may-read) here",
        "disallow_metrics": "nobody may read metrics here",
    },
)
TELEMETRY = Block(
    "`telemetry`",
    {**telemetry.KEYS, "usage_gauge_period": v.duration},
    (Telemetry,),
    {
        "metrics_prefix": "takes the place of `vault` in the names of [metrics](monitoring.md#series)",
        "enable_hostname_label": "adds the label `host`",
        "prometheus_retention_time": "`0` turns the form for Prometheus off. Other values have no effect",
        "usage_gauge_period": "how often tokens are counted. `none`: never",
    },
)
LOCKOUT = Block(
    "`user_lockout`",
    lockout.KEYS,
    (LockoutRule,),
    {
        "lockout_threshold": "so many failed logins [lock out](logins.md#lockout). The block's label is `userpass`, `approle` or `all`",
        "lockout_duration": "for so long",
        "lockout_counter_reset": "the count begins anew after this time without a failure",
        "disable_lockout": "nobody is locked out. The variable comes before all blocks and mounts, also with `false`",
    },
    {"DISABLE_USER_LOCKOUT": "disable_lockout"},
)
UNUSED = [name for name in raft._OPTIONS if name not in {field.name for field in dataclasses.fields(RaftSettings)}]
RAFT = Block(
    '`storage "raft"` and `ha_storage "raft"`',
    {name: reader for name, reader in raft.RAFT.items() if name not in UNUSED},
    (RaftSettings, raft.RaftConfig),
    {
        "path": ("needed", "directory of the data"),
        "node_id": (
            "a UUID, kept in `path`",
            "name of the server in its cluster: up to 255 bytes without control characters. Must never change",
        ),
        "retry_join_as_non_voter": "joins by `retry_join` as a non-voter",
        "performance_multiplier": "multiplies the times between heartbeats and until an election, for slow networks",
        "max_entry_size": "bytes of a value",
        "max_transaction_size": ("8388608, or 8 times `max_entry_size`", "bytes that are written together"),
        "autopilot_update_interval": "how often autopilot looks at the servers",
        "lease_reads": "answers reads without asking a majority, and [relies on the clocks](decisions/0006-lease-reads.md)",
    },
    environment.RAFT,
)
JOIN = Block(
    '`retry_join` in `storage "raft"`',
    {**raft.RETRY_JOIN, **dict.fromkeys(raft.RETRY_JOIN_FILES, v.string)},
    (RetryJoin,),
    {
        "leader_api_addr": "URL of a server of the cluster",
        "auto_join": "expression that [finds servers](auto-join.md)",
        "auto_join_scheme": "`http` or `https`, for the servers that it finds",
        "auto_join_port": "port of those that it finds without one",
        "leader_tls_servername": "name that the certificates of these servers must have",
        "leader_ca_cert": "their CA, as PEM",
        "leader_client_cert": "certificate to show them, as PEM",
        "leader_client_key": "its key, as PEM",
        "leader_ca_cert_file": ("", "the same three as files, which win"),
        "leader_client_cert_file": ("", ""),
        "leader_client_key_file": ("", ""),
    },
)
FILE = Block('`storage "file"`', file._KEYS, (), {"path": ("needed", "directory of the data")})
POSTGRESQL = Block(
    '`storage "postgresql"`',
    {**postgresql._KEYS, **postgresql._HA},
    (PostgresSettings,),
    {
        "connection_url": (
            "libpq's variables",
            "`postgres://user:password@host:5432/database?sslmode=verify-full`, or `key=value` words, as for libpq",
        ),
        "table": "also `schema.table`. Names are quoted",
        "max_parallel": "most connections. OpenBao has 128; one event loop needs fewer",
        "max_idle_connections": "connections that are kept open",
        "max_connect_retries": "attempts at the start, 1.5 s apart",
        "skip_create_table": "`true`: the tables are there. If they are not, the error shows the statements that make them",
        "ha_enabled": (
            "false",
            "several servers use this table, and [one serves](storage.md#several-servers-with-ha_enabled). No effect beside `ha_storage`",
        ),
        "ha_table": ("openbao_ha_locks", "table of the lock that decides which one. Neither `table` nor `<table>_fence`"),
    },
    postgresql._ENVIRONMENT,
)
STATIC = Block(
    '`seal "static"`',
    {**static.SETTINGS, "disabled": v.boolean},
    (),
    {
        "current_key_id": ("needed", "name of `current_key`, which it keeps for ever. Another key has another name"),
        "current_key": (
            "needed",
            "key of 32 bytes: `file://PATH`, `env://NAME`, or itself in hex or base64. A file has it so, or as it is. "
            "A path may begin with `$CREDENTIALS_DIRECTORY`",
        ),
        "previous_key_id": ("", "name of `previous_key`"),
        "previous_key": ("", "the key until now, while [it is changed](#another-key)"),
        "disabled": ("false", "`true`: the cluster [leaves this seal](#another-seal)"),
    },
    static.VARIABLES,
)
TRANSIT = Block(
    '`seal "transit"`',
    {**transit.SETTINGS, "disabled": v.boolean},
    (),
    {
        "address": ("needed", "URL of the OpenBao or Vault that has the key, or of an agent or proxy, also as `unix:///PATH`"),
        "token": (
            "none, for a proxy that adds one",
            "its token: `file://PATH`, `env://NAME`, or itself. A file may get another one at any time",
        ),
        "mount_path": ("needed", "mount of its transit engine"),
        "key_name": ("needed", "name of the key"),
        "namespace": ("", "namespace of the mount"),
        "key_id_prefix": ("", "put before the version of the key, where it is stored"),
        "disable_renewal": ("false", "`true`: somebody else renews the token"),
        "tls_ca_cert": ("the system's CAs", "file with its CA, as PEM"),
        "tls_ca_path": ("", "without `tls_ca_cert`: a directory of CAs as PEM, which count beside the system's"),
        "tls_client_cert": ("", "file with a certificate to show it"),
        "tls_client_key": ("", "file with the key of that"),
        "tls_server_name": ("the host of `address`", "name that its certificate must have"),
        "disabled": ("false", "`true`: the cluster [leaves this seal](#another-seal)"),
    },
    transit.VARIABLES,
)
AWSKMS = Block(
    '`seal "awskms"`',
    {**awskms.SETTINGS, "disabled": v.boolean},
    (),
    {
        "kms_key_id": ("needed", "id, ARN or alias (`alias/NAME`) of the key"),
        "region": ("as boto3 finds it", "region of the key. Without it `AWS_REGION` and `AWS_DEFAULT_REGION` count"),
        "endpoint": ("that of the region", "URL of KMS, such as that of a VPC endpoint. `AWS_KMS_ENDPOINT` wins over it"),
        "access_key": (
            "as boto3 finds them",
            "id of the access key: `file://PATH`, `env://NAME`, or itself. Without it `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and "
            "`AWS_SESSION_TOKEN` count, then the shared files and the role of the instance",
        ),
        "secret_key": ("", "its secret, in the same forms"),
        "session_token": ("", "its session token, in the same forms"),
        "disabled": ("false", "`true`: the cluster [leaves this seal](#another-seal)"),
    },
    awskms.VARIABLES,
)
BLOCKS = (TOP, LISTENER, LISTENER_TELEMETRY, TELEMETRY, LOCKOUT, RAFT, JOIN, FILE, POSTGRESQL, STATIC, TRANSIT, AWSKMS)


def shown(value: t.Any, kind: str) -> str:
    """A default, as a configuration has it."""
    if isinstance(value, bool):
        return str(value).lower()
    if kind == "duration" and isinstance(value, (int, float)):
        return f"{value / 3600:g}h" if value >= 3600 else f"{value:g}s" if value >= 1 else f"{value * 1000:g}ms"
    return "" if value in ("", None) else str(value)


def defaults(settings: t.Iterable[t.Any]) -> dict[str, t.Any]:
    """Of the classes' fields; the first that has a name counts."""
    fields = [field for found in settings for field in dataclasses.fields(found) if field.default is not dataclasses.MISSING]
    return {field.name: field.default for field in reversed(fields)}


def table(block: Block) -> str:
    """One block. Raises SystemExit when the parser has other keys than this file."""
    if differing := set(block.keys) ^ set(block.about):
        sys.exit(f"tools/server_docs.py: {block.title}: give a meaning to each key that the parser has: {', '.join(sorted(differing))}")
    known = defaults(block.settings)
    rows = [f"### {block.title}\n", "| key | type | default | meaning |", "|---|---|---|---|"]
    for key, reader in block.keys.items():
        about = block.about[key]
        value = known.get(key, known.get(key.removeprefix("x_forwarded_for_"), ""))
        kind = KINDS.get(reader) or ("number" if isinstance(value, int) else "text")
        default, meaning = about if isinstance(about, tuple) else (shown(value, kind), about)
        names = [f"`BAO_{name}`" for name, target in block.variables.items() if target == key]
        if names:
            meaning += f". Environment: {', '.join(names)}"
        rows.append(f"| `{key}` | {kind if key != 'custom_response_headers' else 'block'} | {default} | {meaning} |")
    return "\n".join(rows) + "\n"


def without_effect() -> str:
    """What OpenBao and Vault know besides."""
    places: tuple[tuple[str, t.Mapping[str, unsupported.UnsupportedSetting], t.Container[str]], ...] = (
        ("", unsupported.TOP, build.TOP),
        (" of a listener", unsupported.LISTENER, {}),
        (" of `telemetry` in a listener", unsupported.LISTENER_TELEMETRY, {}),
    )
    refused = [
        f"| `{name}`{place} | {setting.why} |"
        for place, names, known in places
        for name, setting in names.items()
        if setting.refused and name not in known
    ]
    return "\n".join(
        [
            "### Settings that holdfast does not have\n",
            "The server does not start with these settings of OpenBao and Vault, since they ask for a protection:\n",
            "| setting | why |",
            "|---|---|",
            *refused,
            f"| `audit` of another type | the [audit devices](audit.md) are: {', '.join(f'`{name}`' for name in DEVICES)} |",
            "\nAll others have no effect. The log names them at the start, unless holdfast does what they ask for anyway. Of "
            f'`storage "raft"` these are {", ".join(f"`{name}`" for name in UNUSED)}.',
        ]
    )


def page(text: str) -> str:
    """The page with its tables as they are now."""
    tables = "\n".join([*map(table, BLOCKS), without_effect()])
    return re.sub(f"(?s){re.escape(BEGIN)}.*{re.escape(END)}", lambda _: f"{BEGIN}\n{tables}\n\n{END}", text)


def main() -> int:
    text = PAGE.read_text()
    if page(text) == text:
        return 0
    if "--check" in sys.argv:
        print("stale, run tools/server_docs.py: docs/server.md")
        return 1
    PAGE.write_text(page(text))
    return 0


if __name__ == "__main__":
    sys.exit(main())
