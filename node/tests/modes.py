# SPDX-License-Identifier: Apache-2.0
"""The environment variables that turn the repeatable tests into a search for new faults."""

from __future__ import annotations

import os

SEED = int(os.environ.get("HOLDFAST_SEED") or 1)
NIGHTLY = os.environ.get("HOLDFAST_NIGHTLY") == "1"
LONG = os.environ.get("HOLDFAST_FAULTS") == "long"
