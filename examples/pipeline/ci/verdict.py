# SPDX-License-Identifier: GPL-3.0-or-later
"""Fail if one of the result files in the arguments shows anything that needs attention."""

import json
import pathlib
import sys

FIELDS = ("failed", "changed", "drift", "findings", "warnings")


def reasons_in(path: str) -> list[str]:
    try:
        result = json.loads(pathlib.Path(path).read_text(encoding="utf-8"))
    except (OSError, ValueError) as error:
        return [f"there is no result: {error}"]
    reasons = [f"{field}: {json.dumps(result[field])}" for field in FIELDS if result[field]]
    if not result["playbooks"]:
        reasons.append("no playbook of holdfast.raft has run")
    return reasons


def main() -> None:
    if not sys.argv[1:]:
        sys.exit(f"usage: {sys.argv[0]} RESULT_FILE...")
    reasons = [f"{path}: {reason}" for path in sys.argv[1:] for reason in reasons_in(path)]
    if reasons:
        sys.exit("\n".join(reasons))


if __name__ == "__main__":
    main()
