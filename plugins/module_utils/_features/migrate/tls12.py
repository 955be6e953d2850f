# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of a move that would lock out the clients which cannot use TLS 1.3."""

from __future__ import annotations

import dataclasses
import re
import ssl
import typing as t

from ..._base.errors import ApiError, RaftError
from ..._cluster.workers import for_each
from ..._http.client import Client, Settings

TIMEOUT_S = 5.0
# Whether the server at each HTTPS address admits TLS 1.2. None means that the handshake failed for another reason.
Admissions = t.Mapping[str, t.Optional[bool]]
_REMEDY = "If you have such clients, set holdfast_node_tls_min_version: tls12 for the new cluster and run build"


def probe(settings: Settings) -> Admissions:
    """Connect with TLS 1.2 to each HTTPS address that the user has given. No token is sent."""
    urls = [url for url in settings.user_urls if url.lower().startswith("https:")]
    old_client = dataclasses.replace(
        settings,
        token=None,
        timeout=min(settings.timeout, TIMEOUT_S),
        tls_max_version=ssl.TLSVersion.TLSv1_2,
        recent=None,
    )
    return dict(zip(urls, for_each(urls, lambda url: _admits(Client(url, old_client)))))


def _admits(client: Client) -> bool | None:
    try:
        client.get("sys/seal-status")
    except ApiError:
        return True
    except RaftError as exc:
        return False if re.search("alert.protocol.version", str(exc), re.IGNORECASE) else None
    return True


def warnings(old: Admissions, new: Admissions) -> list[str]:
    """Return a line for the report if an old server may admit TLS 1.2 and a new one may not."""
    if all(new.values()) or all(admits is False for admits in old.values()):
        return []
    if any(old.values()) and False in new.values():
        return [
            "WARNING: the old cluster admits TLS 1.2 and the new one does not, which locks out clients without TLS "
            f"1.3, such as vault-java-driver 6.2. {_REMEDY}"
        ]
    unknown_urls = [url for url, admits in {**old, **new}.items() if admits is None]
    return [
        f"note: TLS 1.2 could not be tested at {', '.join(unknown_urls)}, so the move may lock out clients without "
        f"TLS 1.3. {_REMEDY}"
    ]
