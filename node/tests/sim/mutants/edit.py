# SPDX-License-Identifier: Apache-2.0
"""Mutants that differ from the code in one place: a piece of a function's source is replaced, and the result runs
instead.
"""

from __future__ import annotations

import inspect
import sys
import textwrap
from typing import Any

from tests.sim.mutants.registry import Patch


def edit(patch: Patch, owner: Any, name: str, old: str, new: str, times: int = 1) -> None:
    """Replace `old` with `new` in the source of `owner.name`. Raise LookupError unless `old` occurs `times` times."""
    plain = inspect.getattr_static(owner, name)
    function: Any = plain.fget if isinstance(plain, property) else getattr(plain, "__func__", plain)
    source = textwrap.dedent(inspect.getsource(function))
    if source.count(old) != times:
        raise LookupError(f"{name} has changed: {old!r} is in it {source.count(old)} times")
    module = sys.modules[function.__module__]
    made: dict[str, Any] = {}
    exec(
        compile(source.replace(old, new), f"<{name}>", "exec", dont_inherit=True, flags=annotations.compiler_flag),
        module.__dict__,
        made,
    )
    patch.setattr(owner, name, made[name])
