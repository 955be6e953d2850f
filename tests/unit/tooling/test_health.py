# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the parts of tests/health that need no hosts."""

from __future__ import annotations

import dataclasses

import pytest
from health import cases
from health.changes import CHANGES, ROLES, SEALS
from health.terminal import Command
from hosts import scenario


@pytest.mark.parametrize("seeds", ["1-25", "26-50"])
def test_25_seeds_cover_everything(seeds: str) -> None:
    deck = cases.parse(seeds)
    steps = [step for case in deck for step in case.steps]
    assert {step.change.name for step in steps} == set(CHANGES)
    assert {step.role for step in steps} == set(ROLES)
    assert {case.seal for case in deck} == set(SEALS)
    assert {case.token for case in deck} == set(cases.TOKENS)
    assert {len(case.steps) for case in deck} == {1, 2}
    assert sum(not case.harmful for case in deck) == cases.HARMLESS_SEEDS


def test_the_printed_changes_repeat_a_seed() -> None:
    for case in cases.parse("1-100"):
        assert cases.parse(str(case)) == [dataclasses.replace(case, name=str(case))]


@pytest.mark.parametrize("argument", ["flooded", "sealed@follower", "seal_key_deleted,shamir", "9-3"])
def test_an_impossible_case_is_refused(argument: str) -> None:
    with pytest.raises(ValueError):
        cases.parse(argument)


def test_ci_runs_a_harmless_seed_and_a_harmful_one() -> None:
    lifecycle = scenario.load("own_playbook")
    assert lifecycle.ci
    assert [str(cases.of_seed(seed)) for seed in lifecycle.steps[-1].value] == [
        "configuration_copied@leader,shamir,status",
        "sealed@leader,shamir,root",
    ]


@pytest.mark.parametrize(
    ("note", "host", "condition"),
    [
        ("", "", ""),
        ("   # on vault1", "vault1", ""),
        ("   # on vault1, only if it hangs", "vault1", "it hangs"),
        ("   # only if vault1 is lost for good", "", "vault1 is lost for good"),
    ],
)
def test_a_printed_command_is_parsed(note: str, host: str, condition: str) -> None:
    assert Command.parse(f"a command{note}") == ("a command", host, condition)
