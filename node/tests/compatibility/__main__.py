# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.compatibility` writes the tables.

If BAO_BIN names an OpenBao binary, its responses are recorded first.
"""

from __future__ import annotations

import json
import os
import tempfile
from pathlib import Path

from tests.compatibility import page
from tests.compatibility.answers import ask
from tests.integration.harness import Server

# OpenBao does not create its data directory, so create it next to the configuration.
_OPENBAO = 'config="${2#-config=}"; mkdir -p "${config%config.json}data"; exec "$BAO_BIN" "$@"'


def main() -> None:
    """Run the servers in a temporary directory and write the tables."""
    own = Server.program
    with tempfile.TemporaryDirectory() as folder:
        if os.environ.get("BAO_BIN"):
            Server.program = ["sh", "-c", _OPENBAO, "sh"]
            found = ask(Path(folder) / "openbao", pause=8)  # a restore goes on for seconds after its answer
            page.OPENBAO.write_text(json.dumps(found, indent=1) + "\n", encoding="utf-8")
            Server.program = own
        page.write("routes", page.routes())
        page.write("answers", page.answers(ask(Path(folder) / "holdfast"), page.recorded()))


if __name__ == "__main__":
    main()
