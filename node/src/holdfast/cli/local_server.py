# SPDX-License-Identifier: Apache-2.0
"""The server of this host, for commands that are not told which one to ask."""

from __future__ import annotations

import contextlib
from pathlib import Path

from holdfast.hcl.block import labelled
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.parser import parse_hcl

FOLDER = Path(
    "/etc/holdfast"
)  # where the collection puts configurations, each in a directory with the name of its instance


def settings() -> dict[str, str]:
    """`address` and `ca_bytes` of the only server, or of the instance `default`; nothing where there is none that may be read."""
    found = list(FOLDER.glob("*/holdfast.hcl"))
    path = found[0] if len(found) == 1 else FOLDER / "default" / "holdfast.hcl"
    try:
        configuration = parse_hcl(path.read_text(encoding="utf-8"), str(path))
        listeners = [block for _, block in labelled(configuration, "listener", "type")]
    except (OSError, ValueError, ConfigError):
        return {}
    address = configuration.get("api_addr")
    if not isinstance(address, str) or "://" not in address:
        return {}
    # The server's own certificate is an anchor too, and the only one where its CA is not beside the configuration.
    trusted = [path.with_name("ca.pem"), *(Path(str(block.get("tls_cert_file", ""))) for block in listeners)]
    return {"address": address, "ca_bytes": "\n".join(filter(None, map(_text, trusted)))}


def _text(path: Path) -> str:
    with contextlib.suppress(OSError, ValueError):
        return path.read_text(encoding="utf-8")
    return ""
