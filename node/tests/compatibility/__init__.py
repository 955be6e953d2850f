# SPDX-License-Identifier: Apache-2.0
"""The generator for the tables in docs/compatibility.md. Run it with `make tables`."""
