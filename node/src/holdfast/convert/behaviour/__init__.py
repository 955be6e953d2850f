# SPDX-License-Identifier: Apache-2.0
"""The table of what behaves differently between products and versions, and the rules that find the affected objects.

`make generate` copies this package into the collection, so it may use only the standard library of Python 3.9.
See decision 56.
"""
