# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The part of a run's summary about keys: which files to back up, and whether the stored keys were proven. No I/O."""

from __future__ import annotations

import dataclasses
import os
import typing as t

from ....module_utils._base.text import grouped
from ....module_utils._host.probing import Check
from ..._ansible.result_channel import warning_line


@dataclasses.dataclass(frozen=True)
class StoredKeys:
    """The locations of keys on this controller. A field is empty if that key is not stored here."""

    shares: str = ""
    seal_key: str = ""
    ca_key: str = ""
    old_keys: str = ""
    previous_seal_key: str = ""
    unused_seal_key: str = ""  # The inventory no longer asks for it.
    next_ca_key: str = ""
    host_certificates: t.Sequence[tuple[str, str]] = ()  # each host, and the certificate and key that only it has


class Backup(t.NamedTuple):
    """The advice to back up something, and the files or directories that it is about."""

    line: str
    paths: t.Sequence[str] = ()  # on this controller
    host_files: t.Sequence[str] = ()  # as `FILES on HOST`


def backups(stored: StoredKeys, seal_type: str) -> list[Backup]:
    """Return each thing to back up, with what is lost without it."""
    auto_unseals = seal_type not in ("", "shamir")
    loss = "no server can be unsealed and no snapshot can be opened"
    recovery_loss = "no new root token can be made, and no rekey or seal migration is possible"
    former_key = stored.unused_seal_key
    if not former_key and seal_type not in ("", "static"):
        former_key = stored.seal_key

    advice = []

    def add(line: str, *paths: str) -> None:
        advice.append(Backup(f"back up {line}", paths))

    if stored.shares and auto_unseals:
        add(f"{stored.shares}: recovery keys and root token. Without the keys, {recovery_loss}", stored.shares)
    elif stored.shares:
        add(f"{stored.shares}: unseal keys and root token. Without the keys, {loss}", stored.shares)
    if former_key:
        add(
            f"{former_key}: a former seal key. Without it, the snapshots that it has sealed cannot be restored",
            former_key,
        )
    elif stored.seal_key:
        add(f"{stored.seal_key}: seal key. Without it, {loss}", stored.seal_key)
    if stored.previous_seal_key and seal_type == "static":
        add(
            f"{stored.previous_seal_key}: the seal key before it. Without it, the servers may stay sealed. To retire "
            "it, run the playbook rekey with holdfast_rotate_seal_key=true",
            stored.previous_seal_key,
        )
    if auto_unseals and (former_key or not stored.seal_key):
        add(f"the key of the seal {seal_type}. Without it, {loss}")
    if stored.ca_key:
        ca_cert = os.path.join(os.path.dirname(stored.ca_key), "ca.pem")
        add(f"{stored.ca_key} and ca.pem: the CA. Without them, every client needs a new CA", stored.ca_key, ca_cert)
    if stored.next_ca_key:
        add(
            f"{stored.next_ca_key} and ca-next.pem: the next CA. Without them, its rotation must begin again",
            stored.next_ca_key,
        )
    for files, hosts in grouped(stored.host_certificates).items():
        line = f"{files} on {', '.join(hosts)}: the servers' own certificates. Without them, a rebuild needs new ones"
        advice.append(Backup(f"back up {line}", host_files=[f"{files} on {host}" for host in hosts]))
    if stored.old_keys:
        add(f"{stored.old_keys}: keys of older snapshots. Without them, those cannot be restored", stored.old_keys)
    return advice


def after_migration(disabled_seals: t.Iterable[str], seal_type: str) -> list[str]:
    """Return a warning if the inventory still has the seal that the cluster has left."""
    return [
        warning_line(
            f"the cluster has left the seal {name}. Remove it from holdfast_seal and run the playbook build. "
            "Until then OpenBao and Vault do not unseal themselves after a restart"
        )
        for name in disabled_seals
        if seal_type not in ("", name)
    ]


def wrong_keys(stored: StoredKeys, proofs: t.Mapping[str, t.Any], held_by_others: bool) -> list[str]:
    """Return the stored keys that the cluster has rejected. Keys that were handed out to key holders do not count."""
    keys = _key_proofs(stored, proofs, held_by_others)
    return [f"the {key.name} in {key.place}" for key in keys if key.status == "wrong" and not key.is_handed_out]


class _KeyProof(t.NamedTuple):
    """One kind of stored key, and the result of trying it. `is_handed_out` means that key holders have it."""

    name: str
    place: str
    status: str
    reason: str
    is_handed_out: bool = False
    is_denied: bool = False


def _key_proofs(stored: StoredKeys, proofs: t.Mapping[str, t.Any], held_by_others: bool = False) -> list[_KeyProof]:
    """Return each kind of key in the result of raft_keys_info."""
    name = "unseal keys" if proofs["seal_type"] == "shamir" else "recovery keys"
    shares = proofs["shares"]
    is_denied = bool(shares.get("denied"))
    keys = [_KeyProof(name, stored.shares, shares["status"], shares["reason"], held_by_others, is_denied)]
    if stored.seal_key and proofs["seal_type"] == "static":
        seal_key = proofs["seal_key"]
        keys.append(_KeyProof("seal key", stored.seal_key, seal_key["status"], seal_key["reason"]))
    return keys


def unproven(stored: StoredKeys, proofs: t.Mapping[str, t.Any]) -> list[Check]:
    """Return each kind of stored key that could not be tried, and a snapshot that was not read."""
    checks = []
    if proofs["snapshot_skipped"]:
        checks.append(Check("saving a snapshot", proofs["snapshot_skipped"]))
    for key in _key_proofs(stored, proofs):
        if key.place and key.status == "unproven":
            checks.append(Check(f"the {key.name}", key.reason))
    return checks


def verdict(
    stored: StoredKeys, proofs: t.Mapping[str, t.Any], held_by_others: bool, keeps_keys: bool = False
) -> tuple[list[str], str]:
    """Return the lines about the result of raft_keys_info, and the error with which the run has to fail, if any.

    A run that `keeps_keys` needs no permission to try them.
    """
    if proofs.get("failed"):
        return [warning_line(f"the stored keys are not proven: {proofs['msg']}")], ""
    lines = []
    wrong = wrong_keys(stored, proofs, held_by_others)
    for key in _key_proofs(stored, proofs, held_by_others):
        if key.status == "proven":
            lines.append(f"{key.name}: proven against the cluster")
        elif key.is_denied and keeps_keys:
            lines.append(f"not checked: the {key.name}: {key.reason}")
        elif key.status == "unproven":
            text = f"{key.name}: not proven ({key.reason})"
            lines.append(text if key.is_handed_out else warning_line(text))
        elif key.is_handed_out:
            text = f"the {key.name} in {key.place} are not this cluster's"
            lines.append(warning_line(f"{text}. Make sure that the key holders have valid ones"))
    if not wrong:
        return lines, ""
    hint = f" Keys from before a rekey or a restore are in {stored.old_keys}." if stored.old_keys else ""
    return lines, (
        f"The cluster runs, but it does not accept {' and '.join(wrong)}, so it could not be recovered. Restart no "
        f"server. Put the valid keys there, and run the playbook build to prove them.{hint}"
    )
