# SPDX-License-Identifier: Apache-2.0
"""The rules for all keys that belong to no mount, token, policy or audit device, and the keys that a target needs.

To handle a new key, add a row to `RULES`.
"""

from __future__ import annotations

import base64
import json
import re
import time
import uuid
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from holdfast.auth.token.signed import SIGNING_KEY
from holdfast.barrier.key_upgrades import ROOT_KEY_KEY, UPGRADES, upgrade_entries
from holdfast.barrier.keyring import KEYRING_KEY
from holdfast.cluster.ca import RAFT_TLS_KEY
from holdfast.convert import losses
from holdfast.convert.encoding import time_text
from holdfast.convert.move import Move
from holdfast.convert.products import OPENBAO, VAULT
from holdfast.convert.report import listed
from holdfast.core.audit.table import HEADERS_KEY
from holdfast.core.lifecycle.autopilot_config import AUTOPILOT_KEY
from holdfast.core.lifecycle.leader_record import LEADER_KEY
from holdfast.core.lifecycle.old_data import MARKER_KEYS
from holdfast.core.lifecycle.unsealed import CLUSTER_INFO_KEY
from holdfast.core.seal.rekey_response import RESPONSE_KEY
from holdfast.seals.registry import SHAMIR
from holdfast.seals.types import RECOVERY_CONFIG_KEY, RECOVERY_KEY_KEY, SEAL_CONFIG_KEY, SEAL_KEY_KEY, UNSEAL_KEYS_KEY

VERSIONS = "core/versions/"
_QUOTAS = "sys/quotas/rate-limit/"
_FIRST_OPENBAO = "2.1.0"  # The first version that reads one entry for each mount.
ALWAYS = "always"
TO_VAULT = "from OpenBao to Vault"
NEVER = "never"


@dataclass(frozen=True, slots=True)
class Rule:
    """The rule for some storage keys. One that ends in "/" stands for all keys below it.

    `carried` says when they move unchanged. Otherwise they are dropped, which needs the operator's consent if the rule
    has a `name`. `what` then describes the loss, and `objects` says what to count.
    """

    keys: tuple[str, ...]
    carried: str
    name: str = ""
    what: str = ""
    objects: losses.Folders = field(default_factory=dict)


# The values of these keys are not encrypted with a data key.
_OUTSIDE_BARRIER = (KEYRING_KEY, UNSEAL_KEYS_KEY, RECOVERY_KEY_KEY, RECOVERY_CONFIG_KEY)
_BACKUPS = ("core/unseal-keys-backup", "core/recovery-keys-backup")
_PLAIN = (*_OUTSIDE_BARRIER, *_BACKUPS, "sys/uiconfig_plaintext")
_CLEANUP_ON = 1
_CLEANUP_OFF = 2
RULES = (
    Rule((*_OUTSIDE_BARRIER, SEAL_KEY_KEY, CLUSTER_INFO_KEY, HEADERS_KEY, SIGNING_KEY), ALWAYS),
    # The state of the old servers, and what each product creates for itself.
    Rule((ROOT_KEY_KEY, VAULT.root_key, UPGRADES, RESPONSE_KEY, "core/canary-keyring", "core/seal-gen-info"), NEVER),
    Rule((RAFT_TLS_KEY, LEADER_KEY, "core/leader/", "core/lock", "core/initialize-lock", "raftchunking/"), NEVER),
    Rule(("autopilot/", "core/raft/autopilot/state", "core/cluster/local/name", "core/cluster/feature-flags"), NEVER),
    Rule((*MARKER_KEYS, VERSIONS, "core/moved/", "core/status/self-init"), NEVER),
    Rule(("sys/metrics/", "sys/counters/", "sys/billing/", "pki-certificate-counts/", "sys/activation-flags"), NEVER),
    Rule(("core/wrapping/jwtkey", "core/sscGenCounter/", "core/group-policy-application-mode"), TO_VAULT),
    Rule(("sys/quotas/config", "sys/quotas/default_rate_limit_exempt_paths_toggle"), TO_VAULT),
    # What operators have set up.
    Rule(
        ("namespaces/", "core/namespaces/"), NEVER, "namespaces", losses.NAMESPACES, {"core/namespaces/": "namespace"}
    ),
    Rule(
        ("core/plugin-catalog/", "core/plugin-runtime-catalog/"),
        NEVER,
        "plugins",
        "External plugins are no longer registered.",
        {"core/plugin-catalog/": "plugin", "core/plugin-runtime-catalog/": "plugin runtime"},
    ),
    Rule(("sys/workflows/",), NEVER, "workflows", "Workflows can no longer be run.", {"sys/workflows/": "workflow"}),
    Rule(
        ("sys/login-mfa/", "sys/mfa/"),
        TO_VAULT,
        "mfa",
        "MFA does not move, and neither do the logins that require it.",
        {"sys/login-mfa/method/": "method", "sys/login-mfa/enforcement/": "login enforcement"},
    ),
    Rule(("sys/quotas/",), TO_VAULT, "quotas", "Quotas no longer limit requests.", {_QUOTAS: "rate limit"}),
    Rule(
        ("sys/config/cors",), TO_VAULT, "cors", "Without the CORS settings, pages of other origins cannot use the API."
    ),
    Rule(
        ("sys/password_policy/",),
        TO_VAULT,
        "password-policies",
        "Passwords can no longer be generated from password policies.",
        {"sys/password_policy/": "password policy"},
    ),
    Rule(
        ("sys/uiconfig", "sys/uiconfig_plaintext", "sys/config/ui/"), TO_VAULT, "ui", "The web UI loses its settings."
    ),
    Rule(_BACKUPS, TO_VAULT, "key-backups", "The stored backups of PGP-encrypted key shares can no longer be read."),
)


def convert(move: Move) -> None:
    """Apply `RULES`, and write the keys without which the target would not start."""
    stores = move.stores
    to_vault = move.source is OPENBAO and move.target is VAULT
    _convert_seal(move)
    _convert_autopilot(move)
    if to_vault:
        _drop_quotas_left_behind(move)
    for rule in RULES:
        _apply_rule(move, rule, to_vault=to_vault)
    root_key = upgrade_entries(stores.keyring, stores.keyring)[ROOT_KEY_KEY]
    stores.put(move.target.root_key, stores.keyring.decrypt(ROOT_KEY_KEY, root_key))
    if not move.inward:
        stores.put_record(RAFT_TLS_KEY, _raft_keyring())
    if move.target is OPENBAO:  # A restore recognises OpenBao's snapshots by their version history.
        installed = {"Version": _FIRST_OPENBAO, "TimestampInstalled": time_text(time.time_ns())}
        stores.put_record(VERSIONS + _FIRST_OPENBAO, installed)


def _convert_autopilot(move: Move) -> None:
    """Carry autopilot's settings. For the removal of dead servers, holdfast reads a flag and the others a number."""
    if AUTOPILOT_KEY not in move.stores.old:
        return
    settings = move.stores.record(AUTOPILOT_KEY)
    if move.inward:
        settings["cleanup_dead_servers"] = settings.get("cleanup_dead_servers_value") == _CLEANUP_ON
    elif move.source not in (OPENBAO, VAULT):
        settings["cleanup_dead_servers_value"] = _CLEANUP_ON if settings.get("cleanup_dead_servers") else _CLEANUP_OFF
    move.stores.put_record(AUTOPILOT_KEY, settings)


def _drop_quotas_left_behind(move: Move) -> None:
    """Drop the rate limits that stay behind with their namespace or mount."""
    for key in move.stores.unclaimed(_QUOTAS):
        quota = move.stores.record(key)
        in_namespace = quota.get("namespace_path") not in (None, "", "root")
        if in_namespace or quota.get("mount_path") in move.left_mounts:
            move.stores.drop(key)


def _apply_rule(move: Move, rule: Rule, *, to_vault: bool) -> None:
    """Carry or drop the keys of one rule, and report a loss that needs consent."""
    stores = move.stores
    keys = []
    for name in rule.keys:
        is_folder = name.endswith("/")
        keys += [key for key in stores.unclaimed(name) if is_folder or key == name]
    if rule.carried == ALWAYS or (rule.carried == TO_VAULT and to_vault):
        for key in keys:
            stores.carry(key, encrypted=key not in _PLAIN)
    elif keys:
        stores.drop(*keys)
        if rule.name:
            description = rule.what
            if objects := losses.counted(stores.old, rule.objects):
                description += f" The snapshot has {objects}."
            move.report.left_behind[rule.name] = description


def drop_unknown(move: Move) -> None:
    """Drop the keys that no rule has claimed, which needs the operator's consent for each area that has some."""
    mounts = {mount.data: mount.prefix for mount in move.mounts.values()}
    areas = defaultdict(list)
    for key in move.stores.unclaimed():
        first, second, third, *_ = (*key.split("/"), "", "")
        if prefix := mounts.get(f"{first}/{second}/"):
            area = prefix + third
        else:  # Deeper segments may be dates or IDs, and the name must be the same in the next snapshot.
            area = f"{first}/{second}" if first in ("core", "sys") else first
        words = re.findall(r"\w+", area, re.ASCII)
        areas["-".join(["unknown", *words])].append(key)
    for name, keys in areas.items():
        move.stores.drop(*keys)
        move.report.left_behind[name] = (
            f"This version of holdfast does not know the data at {listed(map(place_of, keys))}. It might hold a "
            "restriction, which the new cluster would not enforce. Find out which feature stores it before you accept "
            "this."
        )


def place_of(key: str) -> str:
    """Return the start of a storage key for a message. The rest could be a lease ID or a role ID."""
    return "/".join(key.split("/")[:3])


def _convert_seal(move: Move) -> None:
    stores = move.stores
    kind = move.report.seal
    target = move.target
    config = json.loads(stores.old.get(SEAL_CONFIG_KEY))
    stores.drop(SEAL_CONFIG_KEY)
    # Without `stored_shares`, Vault takes the unseal keys for shares of the root key.
    stores.new.add(SEAL_CONFIG_KEY, json.dumps({**config, "nonce": "", "stored_shares": 1}).encode())
    if kind in target.lacks:
        move.report.problems.append(f"{target.title} has no seal {kind}; migrate the seal, and save a new snapshot")
    elif target is VAULT and kind != SHAMIR and RECOVERY_KEY_KEY not in stores.old:
        move.report.problems.append("Vault needs recovery keys; create them, and save a new snapshot")


def _raft_keyring() -> dict[str, Any]:
    """Return a new key and certificate for the Raft port of OpenBao or Vault, which all their servers share."""
    key = ec.generate_private_key(ec.SECP521R1())
    name = f"raft-{uuid.uuid4()}"
    now = datetime.now(UTC)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    purposes = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    usage = x509.KeyUsage(
        digital_signature=True,
        content_commitment=False,
        key_encipherment=True,
        data_encipherment=False,
        key_agreement=True,
        key_cert_sign=True,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    builder = x509.CertificateBuilder(
        issuer_name=subject,
        subject_name=subject,
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=now - timedelta(days=1),
        not_valid_after=now + timedelta(days=10950),
    )
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    builder = builder.add_extension(usage, critical=True)
    builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
    certificate = builder.sign(key, hashes.SHA512()).public_bytes(serialization.Encoding.DER)
    private = key.private_numbers()
    point = private.public_numbers
    entry = {
        "id": name,
        "key_type": "p521",
        "cluster_cert": base64.b64encode(certificate).decode(),
        "cluster_key_params": {"type": "p521", "x": point.x, "y": point.y, "d": private.private_value},
        "created_time": time_text(time.time_ns()),
    }
    return {"keys": [entry], "active_key_id": name}
