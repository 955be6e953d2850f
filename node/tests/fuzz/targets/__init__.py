# SPDX-License-Identifier: Apache-2.0
"""One file a parser; `one(data)` must return for every input."""
