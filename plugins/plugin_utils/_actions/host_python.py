# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The advice for a host whose Python is too old to run a module."""

from __future__ import annotations

import re
import typing as t

# A Python that is too old cannot compile the module, unless Ansible's own check comes first.
SYMPTOM = re.compile(r"(?m)^SyntaxError: |requires (a minimum of )?Python (version )?3\.\d+")
ADVICE = (
    "this host's Python is too old: install Python 3.9 or later, such as the package python3.12 on RHEL 8, and "
    "name it in ansible_python_interpreter"
)


def explain_old_python(result: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    """Return a module's result, with one sentence in place of the traceback of a Python that is too old."""
    texts = (str(result.get(name) or "") for name in ("module_stderr", "module_stdout", "msg"))
    # A module that has run returns its invocation, and its message may quote another program.
    if result.get("failed") and "invocation" not in result and any(map(SYMPTOM.search, texts)):
        return {"failed": True, "changed": False, "msg": ADVICE}
    return dict(result)
