# SPDX-License-Identifier: GPL-3.0-or-later
"""A comparison of a playbook's run time through the bastion with its run time from the servers' network."""

from __future__ import annotations

import statistics

from .lab import Lab, PlayFailed


def compare(lab: Lab, playbook: str, rounds: int, changed: int | None) -> str:
    """Run the playbook on both routes in turns, and return a line with the ratio of their times."""

    def seconds(direct: bool) -> float:
        lab.direct = direct
        play = lab.play(playbook, {})
        lab.direct = False
        if changed not in (None, play.changed):
            raise PlayFailed(f"{playbook} changed {play.changed} instead of {changed}:\n{play.output}")
        return play.ended - play.began

    # The first runs open the SSH connections and fill the caches.
    seconds(direct=True)
    seconds(direct=False)
    direct_times, bastion_times = [], []
    for _round in range(rounds):
        direct_times.append(seconds(direct=True))
        bastion_times.append(seconds(direct=False))
    ratios = [bastion / direct for bastion, direct in zip(bastion_times, direct_times, strict=True)]
    return (
        f"{playbook}: {statistics.median(ratios):.2f} times as long through the bastion "
        f"({min(ratios):.2f} to {max(ratios):.2f} in {rounds} rounds; "
        f"{statistics.median(bastion_times):.1f} s against {statistics.median(direct_times):.1f} s)"
    )
