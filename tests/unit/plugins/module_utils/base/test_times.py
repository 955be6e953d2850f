# SPDX-License-Identifier: GPL-3.0-or-later
"""The times that users give."""

from __future__ import annotations

import os
import subprocess

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import times
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused

MOMENT = 1772376000  # 2026-03-01 14:40 UTC


@pytest.mark.parametrize(
    "text",
    [
        "2026-03-01T14:40Z",
        "2026-03-01t14:40z",
        " 2026-03-01 15:40:00+01:00 ",
        "2026-03-01 14:40:00 UTC",
        "2026-03-01 14:40 GMT",
        "2026-03-01T15.40+01:00",
        "2026-03-01T13:40-01",
        "2026-03-01T14:40:00.123456789Z",
        "2026-03-01T14:40:00,999+00:00",
        "20260301T144000Z",
        "20260301T1610+0130",
        "Sun 2026-03-01 14:40:00 UTC",
        "Sun Mar  1 14:40:00 UTC 2026",
        "Sun Mar  1 02:40:00 PM UTC 2026",
        "Mon Mar  2 12:40:00 AM +10 2026",
        "Sun Mar  1 12:40:00 PM -02 2026",
        "Sun 01 Mar 2026 02:40:00 PM UTC",
        "Sun  1 Mar 14:40:00 GMT 2026",
        "Sun, 01 Mar 2026 20:10:00 +0530",
        "2026-03-01 14:40:00 +0000 UTC",
        "2026-03-01 15:40:00.5 +0100 CET m=+0.000012",
        "2026-03-01 17:40:00 +0300 +03",
        "1772376000",
        "@1772376000.5",
    ],
)
def test_a_time_with_a_clear_zone(text):
    assert times.is_meant(text)
    assert times.parse(text) == MOMENT


def test_a_whole_hour_in_utc():
    assert times.parse("2026-03-01T14Z") == MOMENT - 40 * 60


@pytest.mark.parametrize(
    ("zone", "options"),
    [("UTC0", []), ("<+03>-3", []), ("EST5", ["-R"]), ("EST5", ["-Iseconds"]), ("EST5", ["--rfc-3339=ns"])],
)
def test_the_output_of_date(zone, options):
    environment = {**os.environ, "TZ": zone, "LC_ALL": "C"}
    assert (
        times.parse(subprocess.check_output(["date", f"-d@{MOMENT}", *options], env=environment, text=True)) == MOMENT
    )


@pytest.mark.parametrize(
    "text",
    [
        "2026-03-01",
        "2026-03-01Z",
        "14:40Z",
        "2026-03-01T14:40",
        "2026-03-01T02-10",
        "2026-03-01T02-10-00Z",
        "2026-03-01 14.5Z",
        "2026-03-01 14,30Z",
        "2026-02-30T14:40Z",
        "2026-03-01T14:40+25:00",
        "2026-03-01 14:40 UTC+1",
        "2026-03-01 14:40 PM UTC",
        "Sun 2026-03-01 14:40:00 IST",
        "Sun Mar  1 14:40:00 EST 2026",
        "Mar 01 14:40:00 UTC",
        "03/01/2026 14:40 UTC",
    ],
)
def test_an_incomplete_or_ambiguous_time_is_refused(text):
    assert times.is_meant(text)
    with pytest.raises(Refused):
        times.parse(text)


@pytest.mark.parametrize("text", ["latest", "20260301", "h012345678901", "2026-03-01-0123abcd-20260301T144000Z.snap"])
def test_a_name_or_an_id_is_no_time(text):
    assert not times.is_meant(text)
