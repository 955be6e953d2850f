# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The warnings of an action, which ansible-core adds to its result only since 2.19."""

from __future__ import annotations

import typing as t

from ansible.module_utils.common.warnings import get_warning_messages

from . import versions
from .result_channel import CHANNEL


def show_warning(text: str) -> None:
    """Show a warning at once, and add it to the run's result."""
    versions.warn_unwrapped(text)
    CHANNEL.warn(text)


def with_warnings(run: t.Callable[[], dict[str, t.Any]]) -> dict[str, t.Any]:
    """Return an action's result with the warnings of the functions that it has called.

    Before 2.19, the function `warn` of module_utils prints nothing. It only collects a warning for a module's result.
    """
    if versions.CORE >= (2, 19):
        return run()
    earlier = len(get_warning_messages())
    result = run()
    if collected := get_warning_messages()[earlier:]:
        result["warnings"] = list(dict.fromkeys([*result.get("warnings", ()), *collected]))
    return result
