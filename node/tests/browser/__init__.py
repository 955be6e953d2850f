# SPDX-License-Identifier: Apache-2.0
"""Tests of the web UI in headless Chromium."""
