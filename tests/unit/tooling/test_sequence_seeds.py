# SPDX-License-Identifier: GPL-3.0-or-later
"""The committed seeds of the sequences cover what the manual says, and the list of failures fits them."""

from __future__ import annotations

import itertools

import pytest
from framework import sequence_failures
from framework.sequence_seeds import AUDITED_SEED, CHANGES, CI_SEEDS, KEPT_SEEDS, SEEDS, pairs
from framework.sequence_steps import MISTAKES, TASK_COUNTS, draw
from framework.sequence_teams import FEATURES, TOKENS

STEPS = {*CHANGES, "snapshot", "restart", "status", "drill", "reboot"}
LACKS = {
    "holdfast": {"upgrade", "upgrade_plugin"},
    "openbao": set(),
    "vault": {"upgrade_plugin", "rotate_seal_key"},
}


def traits_of(product):
    return {*TOKENS[product], "playbooks", "roles", *FEATURES[product]}


def covered_pairs(product):
    return {pair for seed in SEEDS[product] for pair in pairs(draw(seed, product))}


def test_openbao_has_every_pair():
    wanted = {
        *itertools.product({"build", *STEPS}, traits_of("openbao")),
        *itertools.product(STEPS, MISTAKES),
        *itertools.product(TASK_COUNTS, ["killed"]),
        *itertools.product(["back"], CHANGES),
    }
    wanted.remove(("rotate_seal_key", "roles"))  # Only the playbooks install the key of a static seal.
    assert covered_pairs("openbao") == wanted


@pytest.mark.parametrize("product", ["holdfast", "vault"])
def test_the_other_products_have_every_step_trait_and_mistake(product):
    covered = covered_pairs(product)
    assert {step for step, _other in covered} == {"build", "back", *STEPS} - LACKS[product]
    assert {other for step, other in covered if step != "back"} == {*traits_of(product), *MISTAKES, "killed"}
    assert {other for step, other in covered if step == "back"} == set(CHANGES) - LACKS[product]


@pytest.mark.parametrize("product", SEEDS)
def test_a_list_has_the_kept_seeds(product):
    assert set(KEPT_SEEDS[product]) <= set(SEEDS[product])


def test_the_seeds_of_ci_are_short_and_have_no_kill():
    for seed in CI_SEEDS:
        steps = draw(seed, "holdfast").steps
        assert len(steps) == 2
        assert not any(step.kill_after for step in steps)
    team, steps = draw(AUDITED_SEED, "holdfast")
    assert "audit" in team.features
    assert steps[0].arguments[0] == 3


def test_each_listed_failure_is_at_a_step_of_a_committed_seed():
    for (product, seed), keys in sequence_failures.read().items():
        assert seed in SEEDS[product]
        steps = [f"{number} {step.name}" for number, step in enumerate(draw(seed, product).steps)]
        assert {key.rpartition(" ")[0] for key in keys} <= {*steps, "end"}


def test_a_new_failure_and_one_that_is_gone_both_differ_from_the_list(tmp_path):
    path = tmp_path / "failures.txt"
    path.write_text("# A note\n\nvault 7 1 restore success:logins  # Why\nvault 7 end success:takeover\n")
    listed = sequence_failures.read(path)["vault", 7]
    assert not sequence_failures.differences(dict.fromkeys(listed, ""), listed, "vault 7")

    findings = {"1 restore success:logins": "", "2 grow needless:refused": ""}
    new, gone = sequence_failures.differences(findings, listed, "vault 7")
    assert new.startswith("new: vault 7 2 grow needless:refused")
    assert gone.startswith("gone")
    assert gone.endswith("vault 7 end success:takeover")
