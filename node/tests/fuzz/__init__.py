# SPDX-License-Identifier: Apache-2.0
"""What strangers may send: fuzzers for every parser, and floods on real clusters. `make attack` runs both for long.

A target is a file in targets/ with `one(data)`, which fails when a promise of a parser is broken. Its seeds and all findings are in
corpus/<target>/, which every run of the tests replays.
"""
