# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The certificate that a local listener presents."""

from __future__ import annotations

import base64
import hashlib
import socket

from ..._base import pem
from ..._base.address import local_endpoint
from ..._http.tls import unverified_context


def served(listen: str) -> str:
    """Return the hash of the certificate that a listener presents, in the format of `certificate_digest`, or "".

    The certificate is not verified and no request is sent. This only checks whether the process has loaded the current
    file.
    """
    address = local_endpoint(listen)
    context = unverified_context()
    try:
        with socket.create_connection(address, timeout=5) as plain, context.wrap_socket(plain) as stream:
            return hashlib.sha256(base64.b64encode(stream.getpeercert(True) or b"")).hexdigest()
    except (OSError, ValueError):
        return ""


def certificate_digest(text: str) -> str:
    """Return the hash of the first certificate's base64 text without whitespace, or "" if there is no certificate."""
    blocks = pem.blocks(text)
    return hashlib.sha256(blocks[0].body.encode()).hexdigest() if blocks else ""
