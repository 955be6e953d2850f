# SPDX-License-Identifier: Apache-2.0
"""The exception that all configuration parsers raise."""

from __future__ import annotations


class ConfigError(Exception):
    """The configuration is invalid. The message is one sentence that names the file, and the line or key."""
