# SPDX-License-Identifier: Apache-2.0
"""Conversion of a snapshot between the storage layouts of holdfast, OpenBao and Vault (docs/decisions/0038).

Nothing that serves requests imports this package. It uses the server's own record classes for holdfast's side. Its
entry points are `run.convert`, `credentials.parse` and `report.Report`.
"""
