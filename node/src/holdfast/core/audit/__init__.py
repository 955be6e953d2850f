# SPDX-License-Identifier: Apache-2.0
"""Formatting of audit entries and their delivery to the audit devices."""
