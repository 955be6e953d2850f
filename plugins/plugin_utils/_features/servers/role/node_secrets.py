# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificates and seal keys that holdfast_node reads on the controller."""

from __future__ import annotations

import datetime
import hashlib
import json
import os
import shlex
import time
import typing as t

from .....module_utils._base import pem
from .....module_utils._base.errors import MissingLibrary, RaftError
from .....module_utils._base.reading import decode
from .....module_utils._cluster.seal.key_parser import seal_key_in
from .....module_utils._host.pki import certificate, chain, x509
from ...._actions.controller import Values
from ...._ansible import vault_files


def read_pem(loader: t.Any, options: Values, name: str, dry: bool) -> str:
    """Return the blocks of a certificate, a key or a CA, and nothing else.

    Raise RaftError if there are none, or if one is damaged. In a dry run, a missing or damaged file counts as empty.
    """
    path = options[f"{name}_src"]
    if options[f"{name}_content"] or not path:
        path = f"{name}_content"
        content = (options[path] or "").encode(errors="replace")
        if not content:
            return ""
    else:
        try:
            content = vault_files.read(loader, path)
        except (OSError, ValueError) as exc:
            if dry:
                return ""
            raise RaftError(f"{path} cannot be read on the controller: {exc}. Nothing was changed") from None
    text = decode(content)
    kind, other_kind = (pem.KEY, pem.CERTIFICATE) if name == "tls_key" else (pem.CERTIFICATE, pem.KEY)
    blocks = pem.only(text, kind)
    if not blocks and pem.blocks(text, other_kind):
        problem = "a certificate, but no key" if name == "tls_key" else "a key, but no certificate"
        raise RaftError(f"{path} has {problem}: check whether two files are swapped. Nothing was changed")
    if blocks and not pem.is_damaged(text):
        return blocks
    reason = certificate.form(content)
    if dry and reason in (certificate.MISSING, certificate.DAMAGED):  # The run may still issue it again.
        return ""
    reason = reason.replace("FILE", shlex.quote(path)) if text.strip() else "is empty"
    raise RaftError(f"{path} {reason}. Nothing was changed")


def seal_with_keys(loader: t.Any, options: Values, dry: bool) -> str:
    """Return the `seal` option with the static keys from the controller added.

    In a dry run, a missing key file counts as empty.
    """
    seal = json.loads(options["seal"])
    path = options["seal_key_src"]
    previous_path = options["previous_seal_key_src"]
    static = seal.get("static") or {}
    if "static" not in seal or static.get("current_key") or not path:
        return str(options["seal"])
    if dry and not os.path.exists(path):
        current_key = ""
    else:
        current_key = _seal_key(loader, path)
    keys = {"current_key": current_key}
    if previous_path and os.path.exists(previous_path) and not static.get("previous_key"):
        previous_key = _seal_key(loader, previous_path)
        if previous_key != current_key:
            keys["previous_key"] = previous_key
    key_ids = {f"{name}_id": hashlib.sha256(key.encode()).hexdigest()[:8] for name, key in keys.items()}
    return json.dumps({**seal, "static": {**key_ids, **static, **keys}})


def _seal_key(loader: t.Any, path: str) -> str:
    """Return the text of a static seal key file on the controller.

    Raise RaftError if it is unreadable or has no valid key.
    """
    try:
        key = decode(vault_files.read(loader, path)).strip()
    except OSError as exc:
        raise RaftError(
            f"{path}, the key with which the servers unseal themselves, cannot be read: {exc}. Nothing was changed"
        ) from None
    if "://" not in key and not seal_key_in(key.encode()):
        raise RaftError(
            f"{path} must have its seal key as text, such as the output of openssl rand -hex 32. Nothing was changed"
        )
    return key


def check_certificate(options: Values, contents: dict[str, str]) -> None:
    """Raise RaftError if the server's TLS certificate does not match its key or its CA, or is not valid now.

    This runs before anything is copied to the host.
    """
    if not contents["tls_cert"]:
        return
    try:
        x509.require_library()
    except MissingLibrary as exc:
        raise RaftError(f"{exc} on the controller. Nothing was changed") from exc
    now = datetime.datetime.now(datetime.UTC)
    errors = certificate.validation_errors(
        contents["tls_cert"].encode(), contents["tls_key"].encode(), contents["tls_ca"].encode(), now
    )
    if errors:
        ca_source = options["tls_ca_src"] or "tls_ca_content"
        raise RaftError(
            f"the certificate {options['tls_cert_src'] or 'of tls_cert_content'} was not copied: {'; '.join(errors)}. "
            f"Correct it, the CA in {ca_source} or the controller's clock, and run again"
        )


def certificate_period(contents: dict[str, str]) -> list[float]:
    """Return the start and the end of the certificate's validity, or [] unless the controller's clock accepts it."""
    period = chain.accepted_period(contents["tls_cert"], contents["tls_ca"])
    return list(period) if period and period.contains(time.time()) else []
