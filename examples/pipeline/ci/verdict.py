# SPDX-License-Identifier: GPL-3.0-or-later
"""Fail if one of the result files in the arguments shows anything that needs attention."""

import json
import pathlib
import sys

FIELDS = ("failed", "changed", "drift", "findings", "warnings")


def main() -> None:
    reasons = []
    for path in sys.argv[1:]:
        result = json.loads(pathlib.Path(path).read_text(encoding="utf-8"))
        reasons += [f"{path}: {field}: {json.dumps(result[field])}" for field in FIELDS if result[field]]
    if reasons:
        sys.exit("\n".join(reasons))


if __name__ == "__main__":
    main()
