# SPDX-License-Identifier: Apache-2.0
"""The conversion of transit mounts to and from holdfast. All products store their keys alike."""

from __future__ import annotations

from holdfast.convert.behaviour import rows
from holdfast.convert.key_mounts import Draft, refuse
from holdfast.engines.transit import keys
from holdfast.engines.transit.keys import ARCHIVE_PREFIX, POLICY_PREFIX
from holdfast.engines.transit.paths import CONFIG_KEY
from holdfast.framework.records import Record

_KEY = (
    *keys.SETTINGS.new(),
    "name",
    "type",
    "keys",
    "latest_version",
    "archive_version",
    "archive_min_version",
    "min_available_version",
    "backup_info",
    "restore_info",
)
_OF_OTHER_KEYS = ("kdf", "convergent_version", "HybridConfig")  # These matter only for keys that cannot move.
_VERSION = (
    "key",
    "hmac_key",
    "time",
    "creation_time",
    "ec_x",
    "ec_y",
    "ec_d",
    "rsa_key",
    "rsa_public_key",
    "public_key",
)


def rule(draft: Draft) -> None:
    """Fill in the draft of a transit mount."""
    for place in draft.take(POLICY_PREFIX):
        name = place.removeprefix(POLICY_PREFIX)
        with draft.checking(f"keys/{name}"):
            key = _checked(draft, draft.read(place), draft.read(ARCHIVE_PREFIX + name))
            draft.records[place], draft.records[ARCHIVE_PREFIX + name] = key.records()
            draft.differences.append((f"keys/{name}", {rows.RSA_PADDING: key.kind.family == "rsa"}, {}))
    with draft.checking(CONFIG_KEY):
        if config := draft.read(CONFIG_KEY):
            draft.records[CONFIG_KEY] = draft.known(config, ("disable_upsert",))
    draft.take(ARCHIVE_PREFIX, "config/cache", "import/")  # The last has the key that wraps others for an import.


def _checked(draft: Draft, record: Record, archive: Record) -> keys.Key:
    """Return a key after loading each of its versions."""
    refuse(keys.problem(record))
    key = keys.Key(draft.known(record, _KEY, _OF_OTHER_KEYS), archive)
    for version in key.versions.values():
        draft.known(version.record, _VERSION, _OF_OTHER_KEYS)
        # These properties parse the key material, and raise an error if it is damaged.
        _ = version.hmac_key
        _ = version.private if key.kind.signs else version.cipher
    return key
