# SPDX-License-Identifier: Apache-2.0
"""Logging, redaction of secrets, and metrics. This package imports no other holdfast package."""

from holdfast.telemetry.log import LEVELS, TRACE, set_level, setup_logging

__all__ = ["LEVELS", "TRACE", "set_level", "setup_logging"]
