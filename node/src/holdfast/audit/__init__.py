# SPDX-License-Identifier: Apache-2.0
"""The types of audit device, one per module. A device outputs the entries that the core formats (see audit/types.py).

To add a type, define a `DeviceType` and list it in `registry`. The core imports only `types`.
"""
