# SPDX-License-Identifier: Apache-2.0
"""Parsing of HCL and JSON configuration text into blocks, and of single values. This package knows no specific setting.

It imports only `durations`. Its entry points are `parser.parse_hcl`, `block.Block`, `read.scalars` and
`errors.ConfigError`.
"""
