# SPDX-License-Identifier: Apache-2.0
"""Discovery of the server on this host, for commands that are given no address."""

from __future__ import annotations

import contextlib
from pathlib import Path

from holdfast import decoding, pem
from holdfast.hcl.block import labelled
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.parser import parse_hcl

FOLDER = Path("/etc/holdfast")  # The collection puts each instance's configuration in a directory here.


def settings() -> dict[str, str]:
    """Return the API `address` and trusted certificates (`ca_bytes`) of the server installed on this host.

    If there are several, the instance named `default` is used. Return {} if its configuration is unreadable or has no
    address.
    """
    found = list(FOLDER.glob("*/holdfast.hcl"))
    path = found[0] if len(found) == 1 else FOLDER / "default" / "holdfast.hcl"
    try:
        configuration = parse_hcl(decoding.decode(path.read_bytes(), path), str(path))
        listeners = [block for _, block in labelled(configuration, "listener", "type")]
    except (OSError, ValueError, ConfigError):
        return {}
    address = configuration.get("api_addr")
    if not isinstance(address, str) or "://" not in address:
        return {}
    # The server's own certificate is trusted too, in case its CA is not beside the configuration.
    trusted = [path.with_name("ca.pem"), *(Path(str(block.get("tls_cert_file", ""))) for block in listeners)]
    return {"address": address, "ca_bytes": "\n".join(filter(None, map(_text, trusted)))}


def _text(path: Path) -> str:
    with contextlib.suppress(OSError, ValueError):
        return pem.read(path)
    return ""
