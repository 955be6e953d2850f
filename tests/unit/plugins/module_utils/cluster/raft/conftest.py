# SPDX-License-Identifier: GPL-3.0-or-later
"""Settings for Hypothesis, whose time limits would fail a test on a busy machine."""

from __future__ import annotations

from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

# The examples are the same in each run, so that the result depends only on the commit.
settings.register_profile("untimed", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("thorough", settings.get_profile("untimed"), derandomize=False)  # For `make nightly`.
settings.load_profile("untimed")
# Hypothesis would parse all imported modules for constants, and its examples would depend on the other test files.
providers._get_local_constants = lambda: providers._local_constants
