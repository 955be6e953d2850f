# SPDX-License-Identifier: GPL-3.0-or-later
"""A loader for the scripts that unit tests examine."""

from __future__ import annotations

import importlib.util
import pathlib
import typing as t

from framework import ROOT


def program(*place: str) -> t.Any:
    """Import a standalone script from the checkout and return it as a module."""
    spec = importlib.util.spec_from_file_location(pathlib.Path(place[-1]).stem, ROOT.joinpath(*place))
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
