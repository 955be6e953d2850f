# SPDX-License-Identifier: Apache-2.0
"""Tests with untrusted input: fuzzers for every parser and floods against real clusters.

`make attack` runs both at length.

A target is a file in targets/ whose `one(data)` fails if a parser breaks its contract. Its seeds and findings are in
corpus/<target>/, and the minimised inputs of earlier runs in corpus/<target>.base64. The tests replay both.
"""
