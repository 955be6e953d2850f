# SPDX-License-Identifier: Apache-2.0
"""A test of request IDs, which are generated many at a time."""

from __future__ import annotations

import uuid

from holdfast.http.request import request_id


def test_request_ids_are_distinct_version_4_uuids() -> None:
    ids = [request_id() for _ in range(1000)]
    assert len(set(ids)) == len(ids)
    assert [str(uuid.UUID(text, version=4)) for text in ids] == ids
