# SPDX-License-Identifier: Apache-2.0
"""The command line: `holdfast server`, and client commands like those of `bao`.

It may import all other packages, but only the server commands load Raft and the HTTP listener. Its entry point is
`main.run`.
"""
