# SPDX-License-Identifier: Apache-2.0
"""`python -m holdfast` and the console script."""

from __future__ import annotations

import gc
import sys


def main() -> None:
    """Run the command line and end the process with its status."""
    gc.disable()  # nothing that is loaded now is garbage; the server enables it again (cli/server.py)
    from holdfast.cli.main import run
    from holdfast.cli.stdio import as_bao, flush_log

    as_bao()
    status = run(sys.argv[1:])
    flush_log()
    sys.exit(status)


if __name__ == "__main__":
    main()
