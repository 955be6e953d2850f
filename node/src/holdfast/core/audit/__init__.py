# SPDX-License-Identifier: Apache-2.0
"""Formats audit entries and hands them to the audit devices."""
