# SPDX-License-Identifier: Apache-2.0
"""Kinds of audit device, one file per kind: where the lines go that the core makes (audit/types.py has what they are).

A new kind is one file with a `DeviceType`, and one line in `registry`. The core imports only `types`.
"""
