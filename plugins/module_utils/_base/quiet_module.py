# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause


"""The base of the modules whose arguments may hold a secret under any name."""

from __future__ import annotations

import typing as t

from .masking import MaskingModule


class QuietModule(MaskingModule):
    """A module that keeps its arguments, which hold secrets, out of the system log and of verbose output."""

    def log(self, msg: str, log_args: t.Any = None) -> None:
        """Log nothing."""

    def exit_json(self, **kwargs: t.Any) -> None:
        super().exit_json(**{**kwargs, "invocation": {}})

    def fail_json(self, msg: str, **kwargs: t.Any) -> None:
        super().fail_json(msg=msg, **{**kwargs, "invocation": {}})


class HostModule(QuietModule):
    """A module that brings secrets to a host, usually with `become`."""

    def is_output_recorded(self) -> bool:
        """Assume that it is, because `sudo su -` leaves no sign of sudo in the environment."""
        return True
