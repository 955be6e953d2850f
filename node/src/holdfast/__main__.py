# SPDX-License-Identifier: Apache-2.0
"""The entry point of `python -m holdfast` and of the console script."""

from __future__ import annotations

import gc
import sys


def main() -> None:
    """Run the command line and exit with its status."""
    gc.disable()  # Imports create no garbage. The server enables collection again (cli/server.py).
    from holdfast.cli.main import run
    from holdfast.cli.stdio import flush_log, use_utf8

    use_utf8()
    status = run(sys.argv[1:])
    flush_log()
    gc.freeze()  # Python would otherwise search all objects for cycles when it exits.
    sys.exit(status)


if __name__ == "__main__":
    main()
