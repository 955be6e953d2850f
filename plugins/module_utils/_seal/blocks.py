# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Secret-free descriptions of seal blocks, and detection of changes that would leave a server sealed.

This module does no I/O.
"""

from __future__ import annotations

import hashlib
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._seal.key_sources import seal_key_in

PREVIOUS_KEY_FILE = "previous.seal.key"  # Beside seal.key. While it exists, the servers get its key as previous_key.
# The settings that a server needs in order to start. OpenBao and Vault have defaults for those in HOLDFAST_NEEDS.
NEEDED = {"transit": ("mount_path", "key_name"), "awskms": ("kms_key_id",), "static": ("current_key_id",)}
HOLDFAST_NEEDS = {"transit": ("address",)}
# Others end with the name of their setting.
VARIABLE_ENDINGS = {"address": ("_ADDR",), "kms_key_id": ("_SEAL_KEY_ID", "_WRAPPER_KEY_ID")}
FORCE = "If you are sure that the new seal opens the data, set holdfast_force=true"


class Block(t.TypedDict):
    """One seal block.

    `fingerprints` maps static key IDs to fingerprints, current key first ("" if only the host can read the key).
    """

    disabled: bool
    fingerprints: dict[str, str]
    key_name: str


Blocks = t.Dict[str, Block]  # by type of seal


class HostSeal(t.TypedDict):
    """A host's current and desired seal blocks. `wanted` is None if the seal is configured by other means.

    `missing` lists the settings that the desired seal needs and does not have.
    """

    configured: Blocks
    wanted: Blocks | None
    missing: list[str]


class Protection(t.NamedTuple):
    """The seal that protects a cluster's root key. Each part is empty if it is not known."""

    seal_type: str = ""
    key_id: str = ""


def is_disabled(value: object) -> bool:
    """Return whether the value of a seal's `disabled` setting is true, in any spelling that the servers accept."""
    return str(value).lower() in ("true", "t", "1")


def describe(configuration: str) -> Blocks:
    """Return the seal blocks of a configuration that this collection has written."""
    blocks: Blocks = {}
    for seal_type, body in re.findall(r'^seal "([^"]*)" \{\n(.*?)^\}', configuration, re.DOTALL | re.MULTILINE):
        values = dict(re.findall(r'^  (\w+) = "?(.*?)"?$', body, re.MULTILINE))
        keys = {
            values.get(f"{name}_id", ""): values[name] for name in ("current_key", "previous_key") if values.get(name)
        }
        blocks[seal_type] = Block(
            disabled=is_disabled(values.get("disabled")),
            fingerprints={key_id: _fingerprint(key) for key_id, key in keys.items()},
            key_name=values.get("key_name", ""),
        )
    return blocks


def _fingerprint(text: str) -> str:
    key = b"" if "://" in text else seal_key_in(text.encode())
    return hashlib.sha256(b"fingerprint" + key).hexdigest()[:8] if key else ""


def for_rollback(old: str, new: str) -> str:
    """Return the server configuration to roll back to after a failed restart: `old`, but with the static seal block of
    `new` if that block adds a seal key.

    A server that has started with the added key may encrypt the root key with it at once. Without that key, it would
    stay sealed.
    """
    before, after = (describe(text).get("static") for text in (old, new))
    if not before or not after or before["disabled"] or after["disabled"] or not all(after["fingerprints"].values()):
        return old
    if (
        not set(after["fingerprints"].items()) - set(before["fingerprints"].items())
        or not after["fingerprints"].keys() & before["fingerprints"]
    ):
        return old
    block = re.compile(r'^seal "static" \{\n.*?^\}', re.DOTALL | re.MULTILINE)
    return old.replace(block.findall(old)[0], block.findall(new)[0])


def is_set_elsewhere(settings: t.Iterable[str], variables: t.Iterable[str]) -> bool:
    """Return True if a server's other settings or its environment choose its seal or its static key."""
    return "seal" in settings or any(name.endswith("_SEAL_TYPE") or "_STATIC_SEAL_" in name for name in variables)


def missing_settings(
    seal: t.Mapping[str, t.Mapping[str, t.Any] | None], variables: t.Collection[str], is_holdfast: bool
) -> list[str]:
    """Return the required seal settings that are neither in the seal blocks nor in the environment, such as
    `transit.mount_path`.
    """
    missing = []
    for seal_type, given in seal.items():
        block = given or {}
        needed = [*(HOLDFAST_NEEDS.get(seal_type, ()) if is_holdfast else ()), *NEEDED.get(seal_type, ())]
        for name in [*needed, *(["previous_key_id"] if block.get("previous_key") else [])]:
            ending = VARIABLE_ENDINGS.get(name, f"_{name.upper()}")
            if not block.get(name) and not any(variable.endswith(ending) for variable in variables):
                missing.append(f"{seal_type}.{name}")
    return missing


def enabled(blocks: Blocks) -> str:
    """Return the type of the seal block that is not disabled, or `shamir` if there is none."""
    return next((seal_type for seal_type, block in blocks.items() if not block["disabled"]), "shamir")


def fault(wanted: Blocks, configured: t.Sequence[Blocks], protection: Protection, force: bool = False) -> str:
    """Return the reason why a server that restarts with the seal blocks `wanted` could not decrypt its data, or "".

    `configured` has the current seal blocks of the hosts that hold data. `protection` is the seal that the cluster
    itself reports. With `force`, a problem counts only if that report confirms it.
    """
    guessed = set(map(enabled, configured))
    seal_type = protection.seal_type or (guessed.pop() if len(guessed) == 1 and not force else "")
    present = [blocks[seal_type] for blocks in configured if seal_type in blocks]
    if not present or seal_type == "shamir":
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
        return _static_fault(wanted[seal_type]["fingerprints"], present, protection.key_id)
    names = {block["key_name"] for block in present}
    if seal_type == "transit" and not force and all(names) and wanted[seal_type]["key_name"] not in ("", *names):
        return (
            f"the cluster's root key is protected by the transit key {min(names)}, and holdfast_seal names "
            f"{wanted[seal_type]['key_name']}, so a restarted server would stay sealed. Put the old name back; to get "
            f"a new key, rotate it in the transit engine. {FORCE}"
        )
    return ""


def _static_fault(wanted: t.Mapping[str, str], present: t.Sequence[Block], key_id: str) -> str:
    """Return why the `wanted` static seal keys may be unable to decrypt the cluster's root key, or "".

    `key_id` names the key that protects it. If that is unknown, every host's current key must be among the wanted ones.
    `wanted` is empty while the file seal.key is missing, which the playbook checks separately.
    """
    keys = [list(block["fingerprints"].items()) for block in present]
    needed = [pair for pairs in keys for pair in (pairs if key_id else pairs[:1]) if key_id in ("", pair[0])]
    lacking = [(name, mark) for name, mark in needed if name not in wanted or (mark and wanted[name] not in ("", mark))]
    if not wanted or not lacking or (key_id and lacking != needed):
        return ""
    name, mark = lacking[0]
    if mark and mark in wanted.values():
        return (
            f"the seal key is the right one, but the cluster knows it by the ID {name}, so a restarted server would "
            f"stay sealed. Set current_key_id: '{name}' in holdfast_seal, below static"
        )
    return (
        f"the cluster's root key is protected by the seal key {name}, which is not among the keys of this run "
        f"(seal.key, {PREVIOUS_KEY_FILE} or holdfast_seal), so a restarted server would stay sealed. Put that key "
        "back; it is in the configuration "
        f'of each server. To get a new key, see "Rotate the seal key" in docs/rekey.md{"" if key_id else f". {FORCE}"}'
    )
