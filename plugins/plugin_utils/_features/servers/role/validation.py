# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validation of the holdfast_node options on the controller, before anything changes."""

from __future__ import annotations

import re
import typing as t

from .....module_utils._base import hcl, managed_plugins
from .....module_utils._base.address import url as canonical_url
from .....module_utils._base.errors import RaftError
from .....module_utils._base.managed_plugins import Plugin
from .....module_utils._base.products import HOLDFAST, KINDS, OPENBAO, VAULT, version_numbers
from .....module_utils._cluster.audit import Device, devices_in
from .....module_utils._cluster.raft.auto_join import VARIABLES, WITHOUT_VARIABLES, is_secret, settings_of
from .....module_utils._cluster.snapshot.libpq import environment_of
from .....module_utils._host.configuration.plugins import PluginSetup
from .....module_utils._host.configuration.rendering import LABELS
from .....module_utils._host.configuration.unit_file import UNIT_NAME
from .....module_utils._host.installation.release import Release
from .....module_utils._http.client import check_address

# The Python extra that each provider, backend or seal needs. All others need none, or come from third parties.
PROVIDERS = {"aws": "aws", "k8s": "k8s", "mdns": "mdns", "srv": "srv"}
BACKENDS = {"postgresql": "postgresql"}
SEALS = {"awskms": "aws"}
VAULT_NODE_ID = re.compile(r"[\w./-]*|[\w.:-]+:[0-9]+")  # A host name, or an address with a port.

PEM = ("leader_ca_cert", "leader_client_cert", "leader_client_key")
STRING_KEYS = (
    "leader_api_addr",
    "auto_join",
    "auto_join_scheme",
    "leader_tls_servername",
    *PEM,
    *(f"{name}_file" for name in PEM),
)
SECRET_HINT = "put it into holdfast_environment, which is kept in a file that only the node's account may read"
RESERVED_VARIABLES = ("HOLDFAST_CONFIG_HASH", "NOTIFY_SOCKET")
# Any of these environment variables tells the server where its database is.
DATABASE_VARIABLES = ("BAO_PG_CONNECTION_URL", "VAULT_PG_CONNECTION_URL", "PGHOST", "PGHOSTADDR", "PGSERVICE")
# The settings that plain HCL must not have, each with the variable to use. The checks before a restart would not see
# them.
NOT_IN_HCL = {
    **dict.fromkeys(("storage", "backend"), "holdfast_node_storage_settings"),
    **dict.fromkeys(("ha_storage", "ha_backend"), "holdfast_node_ha_storage_settings"),
    **dict.fromkeys(("seal", "hsm", "kms"), "holdfast_seal"),
    **{name: f"holdfast_node_{name}" for name in ("api_addr", "cluster_addr", "log_level", "log_format")},
    "audit": "holdfast_audit",
    "cluster_name": "holdfast_cluster_name",
    "initialize": "the playbook build, which stores the cluster's keys",
}
NOT_IN_UNIT = {
    **dict.fromkeys(("Environment", "EnvironmentFile"), "use holdfast_environment"),
    **dict.fromkeys(("Alias", "Also", "ExecStart", "RequiredBy", "Type", "WantedBy"), "leave it out"),
    "User": "use holdfast_node_user",
    "Group": "use holdfast_node_group",
}


def unit_errors(name: str | None, directives: t.Mapping[str, t.Sequence[str]]) -> list[str]:
    """Return the errors in the name and the added directives of the unit. No error quotes a value."""
    errors = []
    if name and not UNIT_NAME.fullmatch(name):
        errors.append("holdfast_node_unit must be a plain name without .service, such as vault")
    for directive, values in directives.items():
        if not re.fullmatch(r"[A-Z][A-Za-z0-9]+", directive):
            errors.append(f"holdfast_node_unit_settings: {directive!r} is not the name of a directive")
        elif directive in NOT_IN_UNIT:
            errors.append(f"holdfast_node_unit_settings: {directive} cannot be set here; {NOT_IN_UNIT[directive]}")
        elif any(re.search(r"[\x00-\x1f]|\\\s*$", value) for value in values):
            errors.append(f"holdfast_node_unit_settings: the value of {directive} must be one line of text")
    return errors


def hcl_errors(text: str | None, settings: t.Collection[str]) -> list[str]:
    """Return the errors in plain HCL that is added to a configuration with these `settings`.

    No error quotes a value.
    """
    try:
        names = dict.fromkeys(item.name for item in hcl.parse(text))
    except RaftError as exc:
        return [str(exc)]
    errors = [f"{name} cannot be set here; use {NOT_IN_HCL[name]}" for name in names if name in NOT_IN_HCL]
    for name in names:
        if name in settings and name not in LABELS:
            errors.append(f"{name} is also in holdfast_node_settings; remove one")
    return errors


def scheme_error(api_addr: str | None, has_certificate: bool, listener: t.Mapping[str, t.Any]) -> str:
    """Return an error if the listener would not speak the protocol of the API address, or an empty string."""
    if not api_addr or hcl.means_true(listener.get("tls_disable")):
        return ""
    address = canonical_url(api_addr)
    has_tls = has_certificate or bool(listener.get("tls_cert_file"))
    if address.lower().startswith("https:") and not has_tls:
        return (
            f"the server at {address} has no certificate, so it would listen without TLS, and fail https requests. "
            "Set holdfast_node_tls_cert_src, holdfast_node_tls_key_src and holdfast_node_tls_ca_src, for example to "
            "HOST.pem, HOST.key and ca.pem in holdfast_pki_dir. To go without TLS, use an http address, or set "
            "tls_disable in holdfast_node_listener_settings"
        )
    if address.lower().startswith("http:") and has_tls:
        return (
            f"the server at {address} has a certificate, so it would listen with TLS, and fail http requests. Use "
            "https in holdfast_node_api_addr"
        )
    return ""


def release_error(release: Release, storage: str, non_voter: bool) -> str:
    """Return an error if this OpenBao or Vault release does not support the options, or an empty string."""
    if storage != "raft":
        return f"holdfast_storage: {release.server} keeps its data in raft here; leave it out"
    if non_voter and not KINDS[release.server].has_non_voters and "+ent" not in release.version:
        return (
            f"holdfast_node_non_voter: {release.server} has non-voters only in its Enterprise edition; leave it out, "
            "and also holdfast_active_zone (docs/operate/sites.md)"
        )
    return ""


def node_id_error(release: Release, node_id: str) -> str:
    """Return an error if Vault might not start with this node ID, which it parses as the host and port of a URL."""
    if release.server != VAULT.name or version_numbers(release.version) < (1, 19):  # No earlier one was tried.
        return ""
    if VAULT_NODE_ID.fullmatch(node_id):
        return ""
    return (
        f"Vault {release.version} may not start with the node ID {node_id!r}, because that is no valid host name. "
        "Give the host a holdfast_node_id of letters, digits, dots and hyphens. If it is a member already, replace it "
        "with a server that has such an ID"
    )


def seal_plugin_error(
    release: Release, seal: t.Iterable[str], settings: t.Iterable[str], plugins: t.Sequence[Plugin] = ()
) -> str:
    """Return an error if this OpenBao release would not start with the seal, or an empty string."""
    if "plugin" in settings or release.server != OPENBAO.name or version_numbers(release.version) < (2, 7):
        return ""
    provided = [name for plugin in plugins if plugin.kind == "kms" for name in plugin.types]
    for seal_type in seal:
        line = managed_plugins.line_for([("kms", seal_type)], plugins)
        if line and seal_type not in provided:
            return (
                f"holdfast_seal: OpenBao {release.version} has the seal {seal_type} only as a plugin, so no server "
                f"would start. Put {line} into the inventory"
            )
    return ""


def plugins_error(release: Release | None, plugins: t.Sequence[Plugin], own_setup: PluginSetup) -> str:
    """Return an error if the server cannot get these plugins beside the user's own plugin settings, or ""."""
    if not release:
        return "holdfast has its seals, engines and auth methods built in, and runs no plugins; leave it out"
    if release.server != OPENBAO.name:
        return f"{release.server} cannot declare plugins in its configuration; leave it out, and register them yourself"
    if version_numbers(release.version) < managed_plugins.OLDEST_SERVER:
        return f"it needs OpenBao 2.6 or later, and not {release.version}; upgrade first"
    if own_setup.auto_register is False:
        return "the server must register these plugins; remove plugin_auto_register from its settings"
    if own_setup.directory and not own_setup.directory.startswith("/"):
        return "plugin_directory must be an absolute path; correct it, or leave it out"
    for plugin in plugins:
        if any(own_setup.find(plugin.kind, name) for name in plugin.types):
            return f"{plugin.name} also has a plugin block in holdfast_node_settings or holdfast_node_hcl; remove one"
    return ""


def seal_or_audit_error(seal: t.Any, audit: t.Any, server: str) -> str:
    """Return an error if the seal or the audit devices are invalid for this product.

    The error quotes no secret.
    """
    if not isinstance(seal, dict) or not all(isinstance(block, (dict, type(None))) for block in seal.values()):
        return "holdfast_seal must be a dictionary of the kind of seal and its settings, such as {static: {}}"
    if "static" in seal and server == VAULT.name:
        return "holdfast_seal: Vault has no seal static; use transit or a key service"
    try:
        devices = devices_in(audit)
    except RaftError as exc:
        return f"holdfast_audit: {exc}"
    return _audit_error(devices) if devices and server == HOLDFAST.name else ""


def _audit_error(devices: t.Sequence[Device]) -> str:
    """Check holdfast's audit devices without contacting a host.

    The server validates the remaining options before it restarts.
    """
    for device in devices:
        if device.type != "file":
            return f"holdfast_audit: servers of holdfast have no audit device {device.type}; use the type file"
        if not (device.options.get("file_path") or device.options.get("path")):
            return f"holdfast_audit: the audit device {device.path} needs the option file_path"
    return ""


def needed_extras(
    expressions: t.Sequence[str], storage: str = "raft", packed: t.Sequence[str] = (), seals: t.Iterable[str] = ()
) -> list[str]:
    """Return a message for each optional dependency (extra) that the configuration needs and `packed` lacks.

    Raise RaftError if one of the auto_join `expressions` is invalid.
    """
    needed = {f"seal {seal}": SEALS[seal] for seal in seals if seal in SEALS}
    if storage in BACKENDS:
        needed[f"storage {storage}"] = BACKENDS[storage]
    for expression in expressions:
        provider = settings_of(expression)["provider"] if expression else ""
        if provider in PROVIDERS:
            needed[f"provider {provider}"] = PROVIDERS[provider]
    return [f"{user} needs the extra {extra}" for user, extra in needed.items() if extra not in packed]


def retry_join_errors(stanzas: t.Any) -> list[str]:
    """Return an error for each invalid retry_join setting, and for each secret in one. No error quotes a secret."""
    if not isinstance(stanzas, list) or not all(isinstance(stanza, dict) for stanza in stanzas):
        return ["it must be a list of dictionaries"]
    errors = []
    for number, stanza in enumerate(stanzas, 1):
        errors += [f"stanza {number}: {error}" for error in _stanza_errors(stanza)]
    return errors


def _stanza_errors(stanza: dict[str, t.Any]) -> t.Iterator[str]:
    unknown = sorted(str(key) for key in stanza if key not in (*STRING_KEYS, "auto_join_port"))
    if unknown:
        yield f"there is no key {', '.join(unknown)}"
    wrong = [key for key in STRING_KEYS if isinstance(stanza.get(key), (dict, list, bool, int, float))]
    if wrong:
        yield f"{', '.join(wrong)} must be text"
        return
    # A value from Ansible Vault is not a string yet.
    strings = {key: str(stanza[key]) for key in STRING_KEYS if stanza.get(key)}
    stanza = {**stanza, **strings}
    if not stanza.get("leader_api_addr") and not stanza.get("auto_join"):
        yield "leader_api_addr or auto_join is missing"
    try:
        if stanza.get("leader_api_addr"):
            check_address(stanza["leader_api_addr"], "leader_api_addr")
        settings = settings_of(stanza["auto_join"]) if stanza.get("auto_join") else {}
    except RaftError as exc:
        yield str(exc)
        settings = {}
    for key in settings:
        if is_secret(key) and (settings["provider"], key) != ("gce", "credentials_file"):  # That is only a path.
            yield (
                f"the value of {key} in auto_join is a secret and would be written to the configuration: "
                f"{_secret_advice(settings['provider'], key)}"
            )
    if stanza.get("auto_join_scheme") not in (None, "", "http", "https"):
        yield "auto_join_scheme must be http or https"
    port = stanza.get("auto_join_port")
    if port is not None and not (re.fullmatch(r"\d{1,5}", str(port)) and 0 < int(port) < 65536):
        yield "auto_join_port must be a number between 1 and 65535"
    for name in PEM:
        if stanza.get(name) and stanza.get(f"{name}_file"):
            yield f"{name} and {name}_file exclude each other"
        if stanza.get(name) and "-----BEGIN" not in stanza[name]:
            yield f"{name} is not PEM"
    has_certificate = bool(stanza.get("leader_client_cert") or stanza.get("leader_client_cert_file"))
    has_key = bool(stanza.get("leader_client_key") or stanza.get("leader_client_key_file"))
    if has_certificate != has_key:
        yield "leader_client_cert and leader_client_key must be given together"


def _secret_advice(provider: str, key: str) -> str:
    if provider in WITHOUT_VARIABLES:
        return (
            f"the provider {provider} reads it from nowhere else, so use leader_api_addr, or leave the stanza out. The "
            "playbooks join new servers without it"
        )
    if variable := VARIABLES.get((provider, key)):
        return f"{SECRET_HINT}, as {variable}"
    return SECRET_HINT


def environment_errors(variables: t.Any) -> list[str]:
    """Return an error for each environment variable that cannot be passed to the server. No error quotes a value."""
    if not isinstance(variables, dict):
        return ["it must be a dictionary of names and values"]
    errors = []
    for name, value in variables.items():
        if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", str(name)):
            errors.append(f"{name} is not a valid variable name")
        elif name in RESERVED_VARIABLES:
            errors.append(f"{name} is set by the role itself")
        elif isinstance(value, (dict, list)) or value is None or re.search(r"[\n\r\0]", str(value)):
            errors.append(f"the value of {name} must be one line of text")
    return errors


def storage_errors(
    storage: str, url: t.Any, variables: t.Mapping[str, t.Any], searches: t.Sequence[t.Any] = ()
) -> list[str]:
    """Return the errors in the storage settings, without quoting `url`.

    `searches` are the retry_join and auto_join settings, which cannot be combined with a database.
    """
    if storage == "raft":
        return []
    errors = []
    if url:
        try:
            environment_of(str(url))
        except RaftError as exc:
            errors.append(f"holdfast_postgresql_url: {exc}")
    elif not any(variables.get(name) for name in DATABASE_VARIABLES):
        errors.append(
            "holdfast_postgresql_url is missing: it says where the database is, such as "
            "postgres://user:password@host:5432/name"
        )
    if any(searches):
        errors.append(
            "holdfast_retry_join and holdfast_auto_join are for the storage raft: here a server finds its cluster "
            "through the database; leave them out"
        )
    return errors
