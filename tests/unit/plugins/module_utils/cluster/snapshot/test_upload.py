# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the errors for an upload that ends early."""

from __future__ import annotations

import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    OutcomeUnknown,
    Refused,
    Stalled,
    Unreachable,
    Untrusted,
    api_error,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.upload import Attempt, explain

MB = 1_000_000
URL = "https://n1:8200"
EOF = Unreachable("no TLS connection: EOF occurred in violation of protocol")
RESET = OutcomeUnknown("closed the connection unexpectedly: Connection reset by peer")
STALL = Stalled(URL)
READ_TIMEOUT = api_error(URL, 500, ["read tcp 127.0.0.1:8200: i/o timeout"])


@pytest.mark.parametrize(
    ("error", "attempt", "expected", "advises"),
    [
        (EOF, Attempt(20 * MB, 13 * MB, 30), Refused, True),
        (RESET, Attempt(20 * MB, 13 * MB, 30), Refused, True),
        (EOF, Attempt(20 * MB, 3 * MB, 5), Refused, True),
        (READ_TIMEOUT, Attempt(12 * MB, 12 * MB, 30), Refused, True),
        (EOF, Attempt(20 * MB, 3 * MB, 2), Refused, False),
        (STALL, Attempt(20 * MB, 3 * MB, 65), Refused, False),
        (EOF, Attempt(12 * MB, 12 * MB, 30), OutcomeUnknown, True),
        (RESET, Attempt(12 * MB, 12 * MB, 1), OutcomeUnknown, False),
        (RESET, Attempt(5000, 5000, 30), OutcomeUnknown, False),
        (STALL, Attempt(12 * MB, 12 * MB, 600), OutcomeUnknown, False),
    ],
)
def test_only_a_slow_upload_gets_the_advice(error, attempt, expected, advises):
    explained = explain(error, attempt, URL, has_time_limit=True)
    assert explained.__class__ is expected
    assert ("http_read_timeout" in str(explained)) is advises
    assert ("nothing was restored" in str(explained)) is (attempt.sent < attempt.size)


def test_holdfast_has_no_limit_to_raise():
    message = str(explain(EOF, Attempt(20 * MB, 13 * MB, 30), URL, has_time_limit=False))
    assert "13.0 of 20.0 MB were sent in 30 s" in message
    assert "http_read_timeout" not in message


@pytest.mark.parametrize(
    ("error", "sent"),
    [
        (api_error(URL, 403, ["permission denied"]), 20 * MB),
        (Untrusted("bad certificate", "client_required"), MB),
        (EOF, 0),
    ],
)
def test_other_errors_are_unchanged(error, sent):
    assert explain(error, Attempt(20 * MB, sent, 30), URL, has_time_limit=True) is error


@pytest.mark.parametrize("mbit_per_s", [0.2, 1, 3, 20, 100])
@pytest.mark.parametrize("buffered", [0, MB, 4 * MB, 8 * MB])
@pytest.mark.parametrize("size", [12 * MB, 40 * MB, 2000 * MB])
def test_the_advised_values_suffice_despite_buffers(mbit_per_s, buffered, size):
    bytes_per_s = mbit_per_s * MB / 8
    needed = size / bytes_per_s
    sent = min(size, int(30 * bytes_per_s) + buffered)
    advice = Attempt(size, sent, 30).advice()
    values = {name: int(value) for name, value in re.findall(r"(\w+): (\d+)", advice)}
    assert values["http_read_timeout"] > needed
    assert values["max_request_duration"] > max(needed, 90)
    assert values["holdfast_restore_timeout"] > 3 * needed  # one download and two uploads


def test_the_size_limit_of_a_proxy_is_named():
    explained = str(explain(api_error(URL, 413, []), Attempt(5 * MB, MB, 1), URL, has_time_limit=True))
    assert "nothing was restored" in explained
    assert "client_max_body_size" in explained
