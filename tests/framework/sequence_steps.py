# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps that a seed stands for, and the choice of seeds that differ most. No I/O."""

from __future__ import annotations

import random
import typing as t

LENGTH = 4
HOSTS = ("n1", "n2", "n3")
# The hosts of an OpenBao cluster that answer reads as standbys. The others keep the default, and forward them.
READING_HOSTS = {"reads": ("n1", "n2", "n3", "n4", "n5"), "mixed": ("n2", "n4"), "default": ()}
KILLS = 2  # The number of steps in a sequence whose controller is killed.
# About how many tasks a step runs from its first change on, by the number of servers that it ends with.
TASK_COUNTS = {
    "build": {1: 9, 3: 9},
    "snapshot": {1: 1, 3: 1},
    "restore": {1: 8, 3: 14},
    "rekey": {1: 4, 3: 4},
    "rotate_seal_key": {1: 20, 3: 50},
    "migrate": {1: 10, 3: 25},
    "restart": {1: 6, 3: 20},
    "grow": {3: 12},
    "shrink": {1: 6},
}


class Step(t.NamedTuple):
    """A method of Sequence with its arguments. `variant` names the circumstances that change what it does.

    With `kill_after`, the controller is killed after that many tasks, and the command is repeated.
    """

    name: str
    arguments: tuple[t.Any, ...]
    variant: str = ""
    kill_after: int = 0


def lifecycle(catches_up: bool) -> list[Step]:
    """Return the fixed steps from the build to the rebuild. `catches_up` needs a standby that can load a snapshot."""
    catch_up = [Step("catch_up", ())] if catches_up else []
    return [
        Step("build", (3, "shamir")),
        Step("grow", (5,)),
        Step("snapshot", ()),
        *catch_up,
        Step("rekey_without", ("n3", "n2")),
        Step("shrink", ("n2", "n3", "n4")),
        Step("take_over", ()),  # The next step unseals, which would give every server the new data key.
        Step("seal_and_unseal", ()),
        Step("restore", (0,)),
        Step("take_over", ()),
        Step("rebuild", (1,)),
    ]


def draw(seed: int, auto_seals: t.Iterable[str], is_holdfast: bool) -> list[Step]:
    """Return a build and LENGTH random steps. KILLS of them are interrupted."""
    generator = random.Random(seed)
    seals = ["shamir", *auto_seals]
    size = generator.choice([1, 1, 3] if is_holdfast else [1, 3, 3])  # OpenBao's standbys have their own caches.
    seal = generator.choice(seals)
    keys = 0  # The number of the step that generated them.
    snapshots = [(seal, keys)]
    steps = [Step("build", (size, seal), seal)]
    sizes = [size]
    for number in range(1, LENGTH + 1):
        has_old_keys = any(saved_seal == seal and saved_keys != keys for saved_seal, saved_keys in snapshots)
        weights = _weights(size, seal, has_old_keys)
        (name,) = generator.choices(list(weights), list(weights.values()))
        arguments: tuple[t.Any, ...] = ()
        variant = seal
        if name == "snapshot":
            snapshots.append((seal, keys))
        elif name == "restore":
            arguments = (generator.randrange(len(snapshots)),)
            saved_seal, saved_keys = snapshots[arguments[0]]
            if saved_seal == seal:
                variant += "" if saved_keys == keys else " with old keys"
                snapshots.append((seal, keys))  # The playbook saves the state that it replaces.
                keys = saved_keys
            else:
                variant = "refused"
        elif name in ("rekey", "rotate_seal_key"):
            keys = number
            if is_holdfast:  # The others need a restart after a restore that changes the numbers.
                arguments = generator.choice([(1, 1), (3, 2), (5, 3)])
        elif name == "migrate":
            seal = generator.choice([other for other in seals if other != seal])
            arguments = (seal,)
            variant += f" to {seal}"
        elif name == "grow":
            size = 3
        elif name == "shrink":
            size = 1
            arguments = (generator.choice(HOSTS),)
        steps.append(Step(name, arguments, variant))
        sizes.append(size)
    changing = [index for index, step in enumerate(steps) if step.variant != "refused"]
    for index in generator.sample(changing, KILLS):
        task_count = TASK_COUNTS[steps[index].name][sizes[index]]
        steps[index] = steps[index]._replace(kill_after=generator.randint(1, task_count))
    return steps


def _weights(size: int, seal: str, has_old_keys: bool) -> dict[str, int]:
    """Return how likely each step is. A restore is most interesting when the keys have changed since a snapshot."""
    return {
        "snapshot": 2,
        "restore": 10 if has_old_keys else 2,
        "rekey": 4,
        "rotate_seal_key": 4 if seal == "static" else 0,
        "migrate": 3,
        "restart": 1,
        "grow": 1 if size == 1 else 0,
        "shrink": 3 if size == 3 else 0,
    }


def pairs(steps: t.Sequence[Step]) -> set[tuple[str, str]]:
    """Return the names of each step and of every later one."""
    return {(step.name, later.name) for index, step in enumerate(steps, 1) for later in steps[index:]}


def covering_seeds(sequences: t.Mapping[int, list[Step]], count: int, required: t.Iterable[int] = ()) -> list[int]:
    """Return `count` seeds, each of which adds the most new pairs and variants of steps."""
    coverage = {seed: pairs(steps) | {(step.name, step.variant) for step in steps} for seed, steps in sequences.items()}
    chosen = list(required)
    while len(chosen) < count:
        covered = {entry for seed in chosen for entry in coverage[seed]}
        gains = {seed: len(entries - covered) for seed, entries in coverage.items() if seed not in chosen}
        chosen.append(max(gains, key=gains.__getitem__))
    return sorted(chosen)
