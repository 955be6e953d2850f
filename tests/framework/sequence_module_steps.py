# SPDX-License-Identifier: GPL-3.0-or-later
"""The cluster and the calls of the four main modules that a seed stands for. No I/O."""

from __future__ import annotations

import random
import typing as t

GATE_SEEDS = range(20)
LENGTH = 4
NAMES = ("n1", "n2", "n3", "n4", "n5")
LAST_NAME = "n6"
# The new server has a closed cluster port, an unused cluster address, or that of the step's victim.
WRONG_ADDRESSES = ("join_blocked", "join_misaddressed", "join_copied")
VOTER, NON_VOTER, ABSENT = "voter", "non_voter", "absent"
PEER_ROLES = {"remove": ABSENT, "demote": NON_VOTER, "promote": VOTER}
# How likely an action is where it is possible. The others have the weight 1.
WEIGHTS = {"play": 2, "remove": 4, "demote": 2, "promote": 4, "join_removed": 4, "restore": 2}


class Setup(t.NamedTuple):
    """The servers at the start, and the optional addresses that the user's play has."""

    size: int
    has_peers: bool
    has_cluster_url: bool
    has_ha_storage: bool
    has_auto_unseal: bool


class Step(t.NamedTuple):
    """An action on the server `target`. Directly before it, the `victims` suffer the `fault`: restart, kill or wipe."""

    action: str
    target: str = ""
    fault: str = ""
    victims: tuple[str, ...] = ()
    has_token: bool = True  # Only raft_join can do without one.


def draw(seed: int, is_vault: bool) -> tuple[Setup, list[Step]]:
    """Return a cluster, and the steps that follow its first play. Vault has no non-voters and no `ha_storage`."""
    generator = random.Random(seed)
    setup = Setup(
        size=generator.choice([1, 2, 3, 3, 3, 4, 5]),
        has_peers=generator.random() < 0.5,
        has_cluster_url=generator.random() < 0.5,
        has_ha_storage=seed % 5 == 3 and not is_vault,
        has_auto_unseal=seed % 6 == 2,
    )
    roles = dict.fromkeys(NAMES[: setup.size], VOTER)
    removed: list[str] = []
    steps = []
    for _number in range(LENGTH):
        targets = _targets(roles, removed, is_vault, setup.has_ha_storage)
        actions = [action for action in targets if targets[action]]
        (action,) = generator.choices(actions, [WEIGHTS.get(action, 1) for action in actions])
        target = generator.choice(targets[action])
        fault, victims = _draw_fault(generator, roles, action, target)
        steps.append(Step(action, target, fault, victims, has_token=generator.random() < 0.5))

        if action == "remove":
            del roles[target]
            removed.append(target)
        elif action in PEER_ROLES:
            roles[target] = PEER_ROLES[action]
        elif action in ("join_new", "join_removed"):
            roles[target] = VOTER
            removed = [name for name in removed if name != target]
    if seed % 4 != 1:  # These steps wait for timeouts, so some seeds do without them.
        action = WRONG_ADDRESSES[seed // 2 % len(WRONG_ADDRESSES)]
        has_token = action == "join_copied" or generator.random() < 0.7
        steps.append(Step(action, LAST_NAME, victims=(generator.choice(list(roles)),), has_token=has_token))
    return setup, steps


def _targets(roles: dict[str, str], removed: list[str], is_vault: bool, has_ha_storage: bool) -> dict[str, list[str]]:
    """Return the servers that each action can be applied to. That of an action on the whole cluster is ""."""
    non_voters = [name for name in roles if roles[name] == NON_VOTER]
    voters = [name for name in roles if roles[name] == VOTER]
    spare_voters = voters if len(voters) > 1 else []
    unused = [name for name in NAMES if name not in roles and name not in removed]
    snapshots = [] if has_ha_storage else [""]
    return {
        "play": [""],
        "join_new": unused,
        "join_foreign": unused,
        "join_removed": removed,
        "join_wiped": _dispensable(roles),
        "remove": spare_voters + non_voters,
        "demote": [] if is_vault else spare_voters,
        "promote": non_voters,
        "save": snapshots,
        "restore": snapshots,
    }


def _dispensable(roles: dict[str, str]) -> list[str]:
    """Return the members without which the others still have a quorum."""
    voter_count = list(roles.values()).count(VOTER)
    return [name for name in roles if voter_count > 2 or roles[name] == NON_VOTER]


def _draw_fault(
    generator: random.Random, roles: dict[str, str], action: str, target: str
) -> tuple[str, tuple[str, ...]]:
    """Return a fault and its victims. Only the play has to cope with a cluster that has no quorum."""
    if action == "play":
        victim_count = generator.choice([1, len(roles), len(roles)])
        return "restart", tuple(sorted(generator.sample(list(roles), victim_count)))
    if action == "join_wiped":
        return "wipe", (target,)
    if action == "join_removed":
        return generator.choice([("", ()), ("restart", (target,))])
    candidates = [name for name in _dispensable(roles) if name != target or action == "remove"]
    fault = generator.choice(["", "restart", "restart", "kill", "wipe"])
    if not fault or not candidates:
        return "", ()
    return fault, (generator.choice(candidates),)
