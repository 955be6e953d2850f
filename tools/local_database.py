# SPDX-License-Identifier: GPL-3.0-or-later
"""The temporary PostgreSQL server of the server's test suite, re-exported for the demo and the playbook tests."""

from __future__ import annotations

import sys

from tools.checkout import ROOT
from tools.local_cluster import LocalCluster

sys.path.append(str(ROOT / "node" / "tests"))

from postgres import PASSWORD, Postgres, programs

__all__ = ["PASSWORD", "Postgres", "keep_data_in", "programs"]


def keep_data_in(cluster: LocalCluster, database: Postgres) -> None:
    """Configure `cluster` to store its data in `database`. Call this before the first build."""
    cluster.variables = {"holdfast_storage": "postgresql", "holdfast_postgresql_url": database.url()}
