# SPDX-License-Identifier: GPL-3.0-or-later
"""The committed seeds of the sequences, and the pairs that they must cover. No I/O.

After a change of `draw`, choose them again with `cd tests && python -m framework.sequence_seeds`.
"""

from __future__ import annotations

from framework.sequence_steps import MISTAKES, Plan, Step, draw

Pair = tuple[str, str]
AUDITED_SEED = 1642  # It has three servers with an audit device.
CI_SEEDS = (AUDITED_SEED, 1194)  # On holdfast.
# Every list has these, because they have shown a fault or are known to run.
KEPT_SEEDS = {"openbao": (36643, 35996, 226618, 242530, 151566, 1333406, 374791), "holdfast": CI_SEEDS, "vault": ()}
SEEDS = {
    "openbao": (
        36643, 35996, 226618, 242530, 151566, 1333406, 374791, 800, 6082, 3474, 10614, 4286, 7170, 13035, 15863, 7326,
        15869, 9003, 1655, 8669, 17442, 3211, 421, 3075, 11890, 1163, 2194, 10893, 4854, 1795, 6684, 1329, 5064, 10639,
        15041, 9317,
    ),
    "holdfast": (1642, 1194, 4479, 2947, 13248, 8700),
    "vault": (9811, 8884, 11283, 15561),
}  # fmt: skip
CHANGES = ("rekey", "rotate_seal_key", "migrate", "grow", "shrink", "upgrade", "upgrade_plugin", "configure")
CHANGES += ("recover_secrets", "recover_quorum", "restore", "rebuild")
CANDIDATES = range(20_000)
OVERHEAD = 3  # What a sequence costs besides its steps, counted in steps.


def pairs(plan: Plan) -> set[Pair]:
    """Return each step with its team's traits, its mistake and its kill, and each return to before a change."""
    covered = set()
    for number, step in enumerate(plan.steps):
        covered |= {("back", undone.name) for undone in _undone_steps(plan, number)}
        if step.variant == "refused":
            continue
        covered |= {(step.name, trait) for trait in plan.team.traits}
        if step.mistake.name:
            covered.add((step.name, step.mistake.name))
        if step.kill_after:
            covered.add((step.name, "killed"))
    return covered


def shorter_pairs(plan: Plan) -> set[Pair]:
    """Return what the lists of holdfast and Vault must have: each step, trait and mistake, but not their pairs."""
    covered = set()
    for step, circumstance in pairs(plan):
        if step == "back":
            covered.add((step, circumstance))
        else:
            covered |= {("step", step), ("circumstance", circumstance)}
    return covered


def combinations(plan: Plan) -> set[tuple[object, ...]]:
    """Return finer circumstances of each step. A list need not have them all, but more of them find more faults."""
    team = plan.team
    covered: set[tuple[object, ...]] = set()
    for number, step in enumerate(plan.steps):
        mistake = step.mistake.name if step.mistake.name == "outdated" else step.mistake
        covered |= {(step.name, mistake), (step.name, step.variant), (step.name, step.variant, step.mistake.name)}
        covered |= {(step.name, step.variant, team.entry), (step.name, step.mistake.name, team.entry)}
        for undone in _undone_steps(plan, number):
            covered |= {(step.name, undone.name, trait) for trait in team.traits}
    return covered


def _undone_steps(plan: Plan, number: int) -> list[Step]:
    """Return the changes that a step goes back before. A refused restore only tries that for a seal's migration."""
    step = plan.steps[number]
    if step.name not in ("restore", "rebuild"):
        return []
    changes = ("migrate",) if step.variant == "refused" else CHANGES
    return [undone for undone in plan.steps[step.arguments[0] + 1 : number] if undone.name in changes]


def required_of(plan: Plan, product: str) -> set[Pair]:
    return pairs(plan) if product == "openbao" else shorter_pairs(plan)


def covering_seeds(product: str) -> list[int]:
    """Add the seed that covers most for its length, until no candidate has a new pair."""
    plans = {seed: draw(seed, product) for seed in [*KEPT_SEEDS[product], *CANDIDATES]}
    required = {seed: required_of(plan, product) for seed, plan in plans.items()}
    finer = {seed: combinations(plan) for seed, plan in plans.items()}
    chosen = list(KEPT_SEEDS[product])
    while True:
        covered = set().union(*(required[seed] | finer[seed] for seed in chosen))
        gains = {}
        for seed, plan in plans.items():
            if new_pairs := required[seed] - covered:
                value = sum(_weight(pair) for pair in new_pairs) + len(finer[seed] - covered) / 20
                gains[seed] = value / (len(plan.steps) + OVERHEAD)
        if not gains:
            break
        chosen.append(max(gains, key=gains.__getitem__))
    for seed in chosen[len(KEPT_SEEDS[product]) :]:  # Later ones may cover all that it has.
        if required[seed] <= set().union(*(required[other] for other in chosen if other != seed)):
            chosen.remove(seed)
    return chosen


def _weight(pair: Pair) -> int:
    """Return more for a mistake than for a trait, because a step has many traits, but only one mistake."""
    return 5 if pair[1] in (*MISTAKES, "killed") else 1


if __name__ == "__main__":
    for name in SEEDS:
        print(f'"{name}": {tuple(covering_seeds(name))},')
