# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Secret-free descriptions of seal blocks, and detection of changes that would leave a server sealed.

This module does no I/O.
"""

from __future__ import annotations

import hashlib
import json
import re
import typing as t

from ..._base import hcl, overrides
from .key_parser import seal_key_in

PREVIOUS_KEY_FILE = "previous.seal.key"  # Beside seal.key. While it exists, the servers get its key as previous_key.
# The settings that a server needs in order to start. OpenBao and Vault have defaults for those in HOLDFAST_NEEDS.
NEEDED = {"transit": ("mount_path", "key_name"), "awskms": ("kms_key_id",), "static": ("current_key_id",)}
HOLDFAST_NEEDS = {"transit": ("address",)}
# Others end with the name of their setting.
VARIABLE_ENDINGS = {"address": ("_ADDR",), "kms_key_id": ("_SEAL_KEY_ID", "_WRAPPER_KEY_ID")}
# The parts of the names of environment variables that the seals read.
VARIABLE_NAMES = re.compile(
    r"SEAL|TOKEN|KEY|CERT|CAPATH|TLS|VERIFY|PROXY|NAMESPACE|HSM|KMS|KMIP|^(VAULT|BAO)_ADDR|^(AWS|AZURE|GOOGLE|ALICLOUD)_",
    re.IGNORECASE,
)
UNKNOWN = "unknown"  # A disabled block of this type stands for whatever an invalid configuration has lost.
FORCE = f"If you are sure that the new seal opens the data, set {overrides.SEAL_CHANGE.setting}"


class Block(t.TypedDict):
    """One seal block.

    `fingerprints` maps static key IDs to fingerprints, current key first ("" if only the host can read the key).
    """

    disabled: bool
    fingerprints: dict[str, str]
    key_name: str


Blocks = dict[str, Block]  # by type of seal


class HostSeal(t.TypedDict):
    """A host's current and desired seal blocks. `wanted` is None if the seal is configured by other means.

    `missing` lists the settings that the desired seal needs and does not have. `changes` is true if a restart
    would give the seal other settings or credentials.
    """

    configured: Blocks
    wanted: Blocks | None
    missing: list[str]
    changes: bool


class Protection(t.NamedTuple):
    """The seal that protects a cluster's root key. Each part is empty if it is not known."""

    seal_type: str = ""
    key_id: str = ""


def describe(configuration: str) -> Blocks:
    """Return the seal blocks of a configuration. Those of an invalid one include UNKNOWN."""
    items, error = hcl.salvage(configuration)
    blocks: Blocks = {}
    if error:
        blocks[UNKNOWN] = Block(disabled=True, fingerprints={}, key_name="")
    for seal in hcl.blocks(items, "seal"):
        values = seal.values
        fingerprints = {}
        for name in ("current_key", "previous_key"):
            if values.get(name):
                key_id = values.get(f"{name}_id", "")
                fingerprints[key_id] = _fingerprint(values[name])
        blocks[seal.kind] = Block(
            disabled=seal.is_true("disabled"),
            fingerprints=fingerprints,
            key_name=values.get("key_name", ""),
        )
    return blocks


def _fingerprint(text: str) -> str:
    key = b"" if "://" in text else seal_key_in(text.encode())
    return hashlib.sha256(b"fingerprint" + key).hexdigest()[:8] if key else ""


def _seals(configuration: str) -> dict[str, hcl.Block]:
    items, _error = hcl.salvage(configuration)
    return {seal.kind: seal for seal in hcl.blocks(items, "seal")}


def settings_in(configuration: str, environment: t.Mapping[str, str]) -> list[object]:
    """Return the parts of a configuration and of an environment that affect the seal. They include secrets."""
    seals = {kind: seal.values for kind, seal in _seals(configuration).items()}
    variables = {name: value for name, value in environment.items() if VARIABLE_NAMES.search(name)}
    return [seals, variables]


def for_rollback(old: str, new: str) -> str:
    """Return the server configuration to roll back to after a failed restart.

    This is `old`, but with the static seal block of `new` if that block adds a seal key.

    A server that has started with the added key may encrypt the root key with it at once. Without that key, it would
    stay sealed.
    """
    old_block = describe(old).get("static")
    new_block = describe(new).get("static")
    if not old_block or not new_block:
        return old
    if old_block["disabled"] or new_block["disabled"]:
        return old
    old_keys = old_block["fingerprints"]
    new_keys = new_block["fingerprints"]
    if not all(new_keys.values()):
        return old
    added_keys = new_keys.items() - old_keys.items()
    common_ids = new_keys.keys() & old_keys.keys()
    if not added_keys or not common_ids:
        return old
    old_span = _seals(old)["static"].span
    new_seal = _seals(new)["static"]
    replacement = json.dumps(new_seal.values) if hcl.is_json(old) else new[new_seal.span]
    return old[: old_span.start] + replacement + old[old_span.stop :]


def is_set_elsewhere(settings: t.Iterable[str], variables: t.Iterable[str]) -> bool:
    """Return True if a server's other settings or its environment choose its seal or its static key."""
    return "seal" in settings or any(name.endswith("_SEAL_TYPE") or "_STATIC_SEAL_" in name for name in variables)


def missing_settings(
    seal: t.Mapping[str, t.Mapping[str, t.Any] | None], variables: t.Collection[str], is_holdfast: bool
) -> list[str]:
    """Return the required seal settings that are neither in the seal blocks nor in the environment.

    They have the form `transit.mount_path`.
    """
    missing = []
    for seal_type, settings in seal.items():
        block = settings or {}
        required: list[str] = []
        if is_holdfast:
            required += HOLDFAST_NEEDS.get(seal_type, ())
        required += NEEDED.get(seal_type, ())
        if block.get("previous_key"):
            required.append("previous_key_id")
        for name in required:
            ending = VARIABLE_ENDINGS.get(name, f"_{name.upper()}")
            if not block.get(name) and not any(variable.endswith(ending) for variable in variables):
                missing.append(f"{seal_type}.{name}")
    return missing


def enabled(blocks: Blocks) -> str:
    """Return the type of the seal block that is not disabled, or `shamir` if there is none."""
    for seal_type, block in blocks.items():
        if not block["disabled"]:
            return seal_type
    return "shamir"


def change_error(wanted: Blocks, configured: t.Sequence[Blocks], protection: Protection, force: bool = False) -> str:
    """Return the reason why a server that restarts with the seal blocks `wanted` could not decrypt its data, or "".

    `configured` has the current seal blocks of the hosts that hold data. `protection` is the seal that the cluster
    itself reports. With `force`, a problem counts only if that report confirms it.
    """
    configured_types = {enabled(blocks) for blocks in configured if list(blocks) != [UNKNOWN]}
    seal_type = protection.seal_type
    if not seal_type and len(configured_types) == 1 and not force:
        seal_type = configured_types.pop()
    host_blocks = [blocks[seal_type] for blocks in configured if seal_type in blocks]
    is_described = any(block["fingerprints"] or block["key_name"] for block in host_blocks)
    if seal_type and not is_described and not force and any(UNKNOWN in blocks for blocks in configured):
        reported_keys = {protection.key_id: ""} if protection.key_id else {}
        host_blocks = [Block(disabled=False, fingerprints=reported_keys, key_name="")]
    if not host_blocks or seal_type == "shamir":
        return ""
    if seal_type not in wanted:
        return (
            f"the cluster's root key is protected by the seal {seal_type}, and holdfast_seal no longer has it, so a "
            f"restarted server would stay sealed. Put {seal_type} back. To migrate away from that seal, add disabled: "
            "true to its settings and run build; remove it only after that"
        )
    if force and not protection.key_id:
        return ""
    if seal_type == "static":
        return _static_error(wanted[seal_type]["fingerprints"], host_blocks, protection.key_id)
    if seal_type == "transit" and not force:
        return _transit_error(wanted[seal_type]["key_name"], host_blocks)
    return ""


def _transit_error(wanted_name: str, host_blocks: t.Sequence[Block]) -> str:
    """Return why the transit key `wanted_name` may be unable to decrypt the cluster's root key, or ""."""
    current_names = {block["key_name"] for block in host_blocks}
    if not wanted_name or not all(current_names):
        return ""  # A name that comes from the environment cannot be compared.
    if wanted_name in current_names:
        return ""
    return (
        f"the cluster's root key is protected by the transit key {min(current_names)}, and holdfast_seal names "
        f"{wanted_name}, so a restarted server would stay sealed. Put the old name back; to get "
        f"a new key, rotate it in the transit engine. {FORCE}"
    )


def _static_error(wanted: t.Mapping[str, str], host_blocks: t.Sequence[Block], key_id: str) -> str:
    """Return why the `wanted` static seal keys may be unable to decrypt the cluster's root key, or "".

    `key_id` names the key that protects it. If that is unknown, every host's current key must be among the wanted ones.
    `wanted` is empty while the file seal.key is missing, which the playbook checks separately.
    """
    if not wanted:
        return ""
    candidates = _protecting_keys(host_blocks, key_id)
    missing_keys = [key for key in candidates if not _has_key(wanted, *key)]
    if not missing_keys:
        return ""
    if key_id and missing_keys != candidates:
        return ""  # The hosts have different keys under this ID, and one of them is among the wanted ones.
    missing_id, fingerprint = missing_keys[0]
    if fingerprint and fingerprint in wanted.values():
        return (
            f"the seal key is the right one, but the cluster knows it by the ID {missing_id}, so a restarted server "
            f"would stay sealed. Set current_key_id: '{missing_id}' in holdfast_seal, below static"
        )
    message = (
        f"the cluster's root key is protected by the seal key {missing_id}, which is not among the keys of this run "
        f"(seal.key, {PREVIOUS_KEY_FILE} or holdfast_seal), so a restarted server would stay sealed. Put that key "
        "back; it is in the configuration of each server. To get a new key, see "
        '"Rotate the seal key" in docs/operate/rekey.md'
    )
    if not key_id:
        message += f". {FORCE}"
    return message


def _protecting_keys(host_blocks: t.Sequence[Block], key_id: str) -> list[tuple[str, str]]:
    """Return the ID and fingerprint of each host's key `key_id`, or of its current key if `key_id` is unknown."""
    keys = []
    for block in host_blocks:
        fingerprints = block["fingerprints"]
        if not key_id:
            keys += list(fingerprints.items())[:1]
        elif key_id in fingerprints:
            keys.append((key_id, fingerprints[key_id]))
    return keys


def _has_key(fingerprints: t.Mapping[str, str], key_id: str, fingerprint: str) -> bool:
    """Return whether `fingerprints` includes a key. A key that only the host can read is compared by its ID alone."""
    if key_id not in fingerprints:
        return False
    if not fingerprint or not fingerprints[key_id]:
        return True
    return fingerprints[key_id] == fingerprint
