# SPDX-License-Identifier: Apache-2.0
"""Fuzz targets, one file per parser. `one(data)` must return for every input."""
