# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A test, on a server's host, of the key service with which it would unseal itself after a restart."""

from __future__ import annotations

import json
import os
import struct
import time

from ..._base.errors import NotPossible, RaftError
from ..._base.protobuf import fields
from ..._cluster.seal.blob import CIPHERTEXT, KEY_INFO, WRAPPED_KEY
from ..._host.configuration.settings import Settings
from ..._host.seal.key_service import key_service
from . import bolt
from .encoding import MALFORMED

RETRY_DELAY_S = 0.5
MULTI_SEAL = b"multiwrapvalue:"  # the beginning of a value that Vault Enterprise has encrypted with several seals


def key_service_error(settings: Settings, data_dir: str) -> str:
    """Return why the configured seal does not work, or "". Raise NotPossible if it cannot be tried."""
    try:
        if not _try(settings, data_dir):
            return ""
    except (*MALFORMED, struct.error):
        pass  # The running server has changed the file while it was read.
    time.sleep(RETRY_DELAY_S)
    return _try(settings, data_dir)


def _try(settings: Settings, data_dir: str) -> str:
    encrypted_root_key = _encrypted_root_key(settings.seal_type, data_dir)
    try:
        service = key_service(settings.seal_type, settings, {})
        if encrypted_root_key:
            # A key that was replaced, or whose old versions were retired, still passes the other test.
            service.decrypt(encrypted_root_key)
        service.decrypt(service.encrypt())
    except NotPossible:
        raise
    except RaftError as exc:
        return str(exc)
    return ""


def _encrypted_root_key(seal_type: str, data_dir: str) -> bytes:
    """Return the ciphertext that OpenBao or Vault sends to this seal's key service when it starts, or b"".

    holdfast has no such file, and tests its root key itself.
    """
    path = f"{data_dir}/{bolt.STATE}"
    if not data_dir or not os.path.exists(path):
        return b""
    with open(path, "rb") as stream:
        database = bolt.Database(stream)
        seal_config = json.loads(database.get(b"data", b"core/seal-config") or "{}")
        record = database.get(b"data", b"core/hsm/barrier-unseal-keys")
    if seal_config.get("type") != seal_type or record.startswith(MULTI_SEAL):
        return b""
    blob = dict(fields(record))
    key_info = dict(fields(blob.get(KEY_INFO, b"")))
    return bytes(key_info.get(WRAPPED_KEY) or blob.get(CIPHERTEXT, b""))
