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


def _locks_out(old: Admissions, new: Admissions) -> bool:
    return any(old.values()) and False in new.values()


def refusal(old: Admissions, new: Admissions) -> str:
    """Return the reason against the move if an old server admits TLS 1.2 and a new one does not, or ""."""
    if not _locks_out(old, new):
        return ""
    return (
        "The old cluster admits TLS 1.2 and the new one does not, which would lock out clients without TLS 1.3, such "
        f"as vault-java-driver 6.2. {_REMEDY}. If you have none, set it to tls13"
    )


def notes(old: Admissions, new: Admissions) -> list[str]:
    """Return a line for the report if it is unknown whether the move locks out clients."""
    if all(new.values()) or all(admits is False for admits in old.values()) or _locks_out(old, new):
        return []
    unknown_urls = [url for url, admits in {**old, **new}.items() if admits is None]
    return [
        f"note: TLS 1.2 could not be tested at {', '.join(unknown_urls)}, so the move may lock out clients without "
        f"TLS 1.3. {_REMEDY}"
    ]
