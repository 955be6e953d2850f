# SPDX-License-Identifier: Apache-2.0
"""The conversion of certificates, revocations and CRLs.

holdfast derives its CRLs, and the other products store them.
"""

from __future__ import annotations

import time
import uuid

from holdfast.convert.behaviour import rows
from holdfast.convert.key_mounts import Draft
from holdfast.convert.products import VAULT
from holdfast.engines.pki import crl
from holdfast.engines.pki.authority import Authority
from holdfast.engines.pki.schemas import CERTS, CRL, CRL_KEY, REVOKED
from holdfast.framework.records import Record
from holdfast.logical import fields

_FOLDER = "crls/"
_INDEX = "crls/config"
_VAULT_MAX_ENTRIES = 100_000  # Its default for max_crl_entries.


def convert(draft: Draft, authority: Authority) -> None:
    """Add the certificates and revocations to the draft, with CRLs whose number is higher than any before."""
    config = CRL.new()
    entries = []
    now = time.time()
    with draft.checking(CRL_KEY):
        config = CRL.shown(draft.enforced(draft.read(CRL_KEY), CRL, ("version", "max_crl_entries")))
    for name in draft.take(CERTS, REVOKED):
        draft.copies.setdefault(name.replace(":", "-"), name)  # Early versions of Vault used colons.
        if name.startswith(REVOKED):
            with draft.checking(name):
                entries.append(crl.Entry.of(draft.read(name)))
    draft.take(_FOLDER, "crl", "delta-crl", "delta-wal/", "unified-crls/")
    draft.records[CRL_KEY] = config
    if draft.move.inward:
        crl_numbers = draft.read(_INDEX).get("crl_number_map") or {}
        last = max(crl_numbers.values(), default=0)
        draft.records[crl.STATE_KEY] = crl.Edition(last, 0, 0).next_state(now)
    elif not draft.obstacles:
        config["version"] = 1  # Without it, the other products reset auto_rebuild.
        if draft.move.target is VAULT and len(entries) >= _VAULT_MAX_ENTRIES:
            config["max_crl_entries"] = -1
        state = crl.Edition.current(draft.read(crl.STATE_KEY), config, now).next_state(now)
        listed = [] if config["disable"] else [*crl.revoked_issuers(authority), *entries]
        index = _sign(draft, authority, crl.Edition.current(state, config, now), listed)
        draft.records[_INDEX] = index
        draft.differences.append((CRL_KEY, {rows.CRL_RENEWAL: index["crl_number_map"]}, config))


def _sign(draft: Draft, authority: Authority, edition: crl.Edition, entries: list[crl.Entry]) -> Record:
    """Add one CRL for all issuers with the same name and key to the draft.

    Return the record that lists the CRLs.
    """
    crl_ids: dict[str, str] = {}
    for name, issuer in authority.issuers.items():
        if name in crl_ids:
            continue
        signer = crl.signer_for(authority, issuer)
        if not signer:
            continue
        alike = [other_id for other_id, other in authority.issuers.items() if other.is_like(issuer)]
        crl_ids |= dict.fromkeys(alike, str(uuid.uuid4()))
        belongs_to_signer = crl.belongs_to(authority, signer)
        revocations = {entry.serial: entry.der for entry in entries if belongs_to_signer(entry)}
        key = authority.keys[signer.record["key_id"]].private
        draft.records[_FOLDER + crl_ids[name]] = crl.sign(signer, key, edition, revocations.values())
    return {
        "issuer_id_crl_map": crl_ids,
        "crl_number_map": dict.fromkeys(crl_ids.values(), edition.number + 1),  # The number of the next CRL.
        "last_complete_number_map": dict.fromkeys(crl_ids.values(), edition.number),
        "crl_expiration_map": dict.fromkeys(crl_ids.values(), fields.format_time(edition.end)),
        "last_modified": fields.format_time(edition.start),
    }
