# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The state of several removed servers, read with a caller's options. Its `url` has the remaining members."""

from __future__ import annotations

import typing as t

from .. import module_base
from ..session import Cluster
from ..workers import for_each
from . import removed


def read_removed(
    caller: module_base.Caller, urls: t.Sequence[str], cluster_id: str, seal_for: t.Sequence[str] = ()
) -> dict[str, removed.Outcome]:
    """Return the state of the server at each address, which was removed from the cluster with this ID.

    With `seal_for`, the addresses of the present and former members, seal those that answer reads from their own data.
    A server with another leader is never sealed, and nor is any in check mode.
    """
    settings = module_base.settings_of(caller)

    def handle(url: str) -> removed.Outcome:
        if seal_for and not caller.check_mode:
            return removed.seal(url, cluster_id, Cluster(caller.params["url"], settings), seal_for)
        return removed.inspect(url, cluster_id, settings)

    return dict(zip(urls, for_each(urls, handle)))
