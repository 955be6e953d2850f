# SPDX-License-Identifier: GPL-3.0-or-later
"""The choice of the changes, the seal and the token, by a seed or by name."""

from __future__ import annotations

import dataclasses
import random
import re
import typing as t

from .changes import CHANGES, SEALS, Change

TOKENS = ("root", "status")
# Seeds 1 to 25 are dealt from one deck that has every change, and so are 26 to 50, and so on.
SEEDS_PER_DECK = 25
HARMLESS_SEEDS = 5


class Step(t.NamedTuple):
    """A change, and the role of the server that it is made on."""

    change: Change
    role: str


@dataclasses.dataclass(frozen=True)
class Case:
    """The input of one trial. Its string is an argument that repeats it."""

    name: str
    steps: tuple[Step, ...]
    seal: str
    token: str

    @property
    def harmful(self) -> bool:
        return any(step.change.harmful for step in self.steps)

    def without_static_seal(self) -> Case:
        """Return this case with unseal keys in place of a static seal, and without the changes of that seal."""
        if self.seal != "static":
            return self
        steps = tuple(step for step in self.steps if "shamir" in step.change.seals)
        return dataclasses.replace(self, steps=steps, seal="shamir")

    def __str__(self) -> str:
        steps = [f"{step.change.name}@{step.role}" for step in self.steps]
        return ",".join([*steps, self.seal, self.token])


def parse(argument: str) -> list[Case]:
    """Return the cases of a seed, a range of seeds, `each`, or a list of names. Raise ValueError for anything else."""
    if argument == "each":
        return [of_names(name) for name in CHANGES]
    if match := re.fullmatch(r"(\d+)(?:-(\d+))?", argument):
        seeds = range(int(match[1]), int(match[2] or match[1]) + 1)
        if not seeds:
            raise ValueError(f"the range {argument} has no seeds")
        return [of_seed(seed) for seed in seeds]
    return [of_names(argument)]


def of_seed(seed: int) -> Case:
    deck, position = divmod(seed - 1, SEEDS_PER_DECK)
    changes = _deal(random.Random(deck))[position]
    generator = random.Random(f"seed {seed}")
    steps: list[Step] = []
    for change in sorted(changes, key=_order):
        # A server that one change has stopped cannot take every other change.
        broken_roles = [step.role for step in steps if step.change.harmful]
        role = generator.choice([role for role in change.roles if role not in broken_roles])
        steps.append(Step(change, role))
    return Case(f"seed-{seed}", tuple(steps), generator.choice(_common_seals(changes)), generator.choice(TOKENS))


def of_names(argument: str) -> Case:
    """Return the case for a list such as `frozen@leader,disk_full,static,status`."""
    words = argument.split(",")
    steps = [_step(word) for word in words if word not in SEALS + TOKENS]
    steps.sort(key=lambda step: _order(step.change))
    seals = _common_seals([step.change for step in steps])
    if named_seals := set(words) & set(SEALS):
        seals = [seal for seal in seals if seal in named_seals]
    if not seals:
        raise ValueError(f"no seal fits all of {argument}")
    return Case(argument, tuple(steps), seals[0], "status" if "status" in words else "root")


def _step(word: str) -> Step:
    name, _at, role = word.partition("@")
    if name not in CHANGES:
        raise ValueError(f"there is no change {name}; there are {', '.join(CHANGES)}")
    change = CHANGES[name]
    if role and role not in change.roles:
        raise ValueError(f"the role for {name} must be one of {', '.join(change.roles)}")
    default_role = "follower" if "follower" in change.roles else "leader"
    return Step(change, role or default_role)


def _order(change: Change) -> int:
    return list(CHANGES).index(change.name)


def _common_seals(changes: list[Change]) -> list[str]:
    return [seal for seal in SEALS if all(seal in change.seals for change in changes)]


def _deal(generator: random.Random) -> list[list[Change]]:
    """Divide all changes into hands of one or two. At most one change of a hand concerns the seal."""
    while True:
        deck = generator.sample(list(CHANGES.values()), len(CHANGES))
        harmless = [change for change in deck if not change.harmful]
        harmful = [change for change in deck if change.harmful]
        harmless_hands = [[harmless.pop()] for _seed in range(HARMLESS_SEEDS)]
        harmful_hands = [[harmful.pop()] for _seed in range(SEEDS_PER_DECK - HARMLESS_SEEDS)]
        for hand in harmful_hands[: len(harmful)]:
            hand.append(harmful.pop())
        hands = generator.sample(harmless_hands + harmful_hands, SEEDS_PER_DECK)
        single_hands = [hand for hand in hands if len(hand) == 1]
        for hand in generator.sample(single_hands, len(harmless)):
            hand.append(harmless.pop())
        if all(len(hand) == 1 or SEALS in (hand[0].seals, hand[1].seals) for hand in hands):
            return hands
