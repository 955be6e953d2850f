# SPDX-License-Identifier: Apache-2.0
"""Fixtures for engines on an unencrypted view, with a caller that imitates the HTTP layer."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from holdfast.engines.kv1 import Kv1
from holdfast.engines.kv2 import Kv2
from holdfast.logical.response import ApiError, Operation
from holdfast.storage.types import Storage
from tests.mounts import request_for
from tests.stores import BACKENDS, view_of

Caller = Callable[..., Awaitable[tuple[int, Any]]]


def caller(engine: Any) -> Caller:
    """Return a function that takes an operation, a path and fields, and returns the status and the data or errors."""

    async def call(operation: str, path: str, /, **data: Any) -> tuple[int, Any]:
        try:
            answer = await engine.handle(request_for(type(engine), Operation(operation), path, data, "owner"))
        except ApiError as error:
            return error.status, error.errors
        if answer is None:
            return (404 if operation in ("read", "list", "scan") else 204), None
        return answer.status or 200, answer.data

    return call


@pytest.fixture(params=BACKENDS)
def storage(request: pytest.FixtureRequest) -> Storage:
    made: Storage = request.param()
    return made


@pytest.fixture
def kv2(storage: Storage) -> Caller:
    return caller(Kv2(view_of(storage)))


@pytest.fixture
def kv1(storage: Storage) -> Caller:
    return caller(Kv1(view_of(storage)))
