# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps and the mistakes that a seed stands for. No I/O."""

from __future__ import annotations

import random
import typing as t

from framework.sequence_teams import LOGINS, Team, draw_team

LENGTHS = (1, 2, 2, 3, 4, 6, 8, 8, 10)  # The number of steps after the build.
HOSTS = ("n1", "n2", "n3")
NON_VOTER = "n5"
AUTO_SEALS = {"holdfast": ("static",), "openbao": ("static", "transit"), "vault": ("transit",)}
SETTINGS = (
    "holdfast_node_settings",
    "holdfast_node_listener_settings",
    "holdfast_node_hcl",
    "holdfast_pki_subject_alt_names",
)
MISTAKES = ("outdated", "undefined", "edit", "no_home", "other_ca", "cut_off", "login_fails")
MISTAKE_SHARE = 0.7
KILLS = 2  # The most steps in a sequence whose controller is killed.
# About how many tasks a step runs from its first change on, by the number of voters that it ends with.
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


class Mistake(t.NamedTuple):
    """A mistake of the team, or a fault around it. `subject` is a variable, or the number of an earlier step."""

    name: str = ""
    subject: t.Any = ""

    def __str__(self) -> str:
        return f"{self.name} {self.subject}".strip()


class Step(t.NamedTuple):
    """A method of Sequence with its arguments. `variant` names the circumstances that change what it does.

    With `kill_after`, the controller is killed after that many tasks, and the command is repeated.
    """

    name: str
    arguments: tuple[t.Any, ...] = ()
    variant: str = ""
    kill_after: int = 0
    mistake: Mistake = Mistake()

    def __str__(self) -> str:
        words = [self.name, *map(str, self.arguments)]
        if self.mistake.name:
            words.append(f"[{self.mistake}]")
        if self.kill_after:
            words.append(f"[killed after {self.kill_after} tasks]")
        return " ".join(words)


class Plan(t.NamedTuple):
    """A team and its steps, of which the first is the build."""

    team: Team
    steps: list[Step]

    def __str__(self) -> str:
        return "\n".join([f"team: {self.team}", *(f"  {number}. {step}" for number, step in enumerate(self.steps))])


def lifecycle(catches_up: bool) -> list[Step]:
    """Return the fixed steps from the build to the rebuild. `catches_up` needs a standby that can load a snapshot."""
    catch_up = [Step("catch_up")] if catches_up else []
    return [
        Step("build", (3, "shamir")),
        Step("grow", (5,)),
        Step("snapshot"),
        *catch_up,
        Step("rekey_without", ("n3", "n2")),
        Step("shrink", ("n2", "n3", "n4")),
        Step("take_over"),  # The next step unseals, which would give every server the new data key.
        Step("seal_and_unseal"),
        Step("restore", (0,)),
        Step("take_over"),
        Step("rebuild", (2,)),
    ]


def draw(seed: int, product: str) -> Plan:
    """Return the team, the steps and the mistakes of a seed, for `holdfast`, `openbao` or `vault`."""
    generator = random.Random(seed)
    team = draw_team(generator, product)
    life = _Life(generator, product, team)
    for _number in range(generator.choice(LENGTHS)):
        life.add_step()
    life.add_kills()
    return Plan(team, life.steps)


class _Life:
    """The steps so far, and the state that they lead to, which decides what can follow."""

    def __init__(self, generator: random.Random, product: str, team: Team) -> None:
        self.generator = generator
        self.product = product
        self.team = team
        self.seals = ["shamir", *AUTO_SEALS[product]]
        if team.entry == "roles" and "static" in self.seals:  # Only the playbooks generate and install its key.
            self.seals.remove("static")
        self.size = generator.choice([1, 1, 3] if product == "holdfast" else [1, 3, 3])
        self.seal = generator.choice(["shamir", *self.seals])
        self.keys = 0  # The number of the step that generated them.
        self.can_upgrade = team.starts_older
        self.can_upgrade_plugin = "plugin" in team.features
        self.declares_plugin = "plugin" in team.features and not team.starts_older  # Until 2.6, LDAP is built in.
        self.inventory_edits: list[int] = []  # The numbers of the steps whose edit an outdated inventory can lack.
        self.steps = [Step("build", (self.size, self.seal), self.seal)]
        self.sizes = [self.size]
        self.snapshots = [(self.seal, self.keys)]  # Each step leaves one.

    def add_step(self) -> None:
        weights = self._weights()
        (name,) = self.generator.choices(list(weights), list(weights.values()))
        mistakes = self._possible_mistakes(name)
        keys_before = self.keys
        step = self._take(name)
        if step.variant != "refused" and self.generator.random() < MISTAKE_SHARE:
            mistake_name = self.generator.choice(list(mistakes))
            step = step._replace(mistake=Mistake(mistake_name, self.generator.choice(mistakes[mistake_name])))
        if step.mistake == ("edit", "holdfast_release"):
            self.can_upgrade = False
        if step.mistake == ("edit", "holdfast_plugins"):
            self.can_upgrade_plugin = False
        self.steps.append(step)
        self.sizes.append(self.size)
        # A restore leaves the snapshot of the state that it replaces.
        self.snapshots.append((self.seal, keys_before if name == "restore" else self.keys))

    def add_kills(self) -> None:
        if self.team.entry == "roles":  # TASK_COUNTS describes the playbooks.
            return
        candidates = [
            number
            for number, step in enumerate(self.steps)
            if step.name in TASK_COUNTS and step.variant != "refused" and not step.mistake.name
        ]
        count = min(KILLS, len(candidates), (len(self.steps) - 1) // 3)
        for number in self.generator.sample(candidates, count):
            task_count = TASK_COUNTS[self.steps[number].name][self.sizes[number]]
            self.steps[number] = self.steps[number]._replace(kill_after=self.generator.randint(1, task_count))

    def _weights(self) -> dict[str, int]:
        """Return how likely each step is. A restore is most interesting when the keys have changed since a snapshot."""
        has_old_keys = any(seal == self.seal and keys != self.keys for seal, keys in self.snapshots)
        return {
            "snapshot": 2,
            "restore": 8 if has_old_keys else 4,
            "rebuild": 3,
            "rekey": 2,
            "rotate_seal_key": 5 if self.seal == "static" else 0,
            "migrate": 2 if len(self.seals) > 1 else 0,
            "restart": 2,
            "grow": 4 if self.size == 1 else 0,
            "shrink": 3 if self.size == 3 else 0,
            "upgrade": 6 if self.can_upgrade else 0,
            "upgrade_plugin": 5 if self.can_upgrade_plugin else 0,
            "configure": 2,
            "status": 2,
            "drill": 2,
            "recover_secrets": 2,
            "recover_quorum": 4 if self.size == 3 else 0,
            "reboot": 4,
        }

    def _take(self, name: str) -> Step:
        """Choose the arguments of a step, and note what it changes."""
        number = len(self.steps)
        choice = self.generator.choice
        if name in ("restore", "rebuild"):
            return self._go_back(name)
        if name in ("rekey", "rotate_seal_key"):
            self.keys = number
            if self.product == "holdfast":  # The others need a restart after a restore that changes the numbers.
                return Step(name, choice([(1, 1), (3, 2), (5, 3)]), self.seal)
            return Step(name, (), self.seal)
        if name == "migrate":
            old_seal = self.seal
            self.seal = choice([seal for seal in self.seals if seal != old_seal])
            self.inventory_edits = []  # An earlier inventory would rightly migrate the seal back.
            return Step(name, (self.seal,), f"{old_seal} to {self.seal}")
        if name == "shrink":
            self.size = 1
            self.inventory_edits = []  # An earlier inventory would rightly add the hosts again.
            return Step(name, (choice(HOSTS),))
        if name == "reboot":
            arguments = (choice(["all", "one"]) if self._has_standby() else "all", choice(["unseal", "build"]))
            return Step(name, arguments, " ".join(arguments))
        if name == "recover_quorum":
            if self.product != "holdfast":  # The others get a new cluster port.
                self.inventory_edits.append(number)
            routine = choice(["unseal", "build", "snapshot"])
            return Step(name, (choice(HOSTS), routine), routine)
        if name == "grow":
            self.size = 3
        elif name == "upgrade":
            self.can_upgrade = False
            self.declares_plugin = "plugin" in self.team.features
        elif name == "upgrade_plugin":
            self.can_upgrade_plugin = False
            self.declares_plugin = True
        else:
            return Step(name)
        self.inventory_edits.append(number)
        return Step(name)

    def _go_back(self, name: str) -> Step:
        """Return a restore or a rebuild. A rebuild needs the snapshot's seal in the inventory."""
        numbers = [number for number, (seal, _keys) in enumerate(self.snapshots) if seal == self.seal]
        if name == "restore":
            numbers = list(range(len(self.snapshots)))
        number = self.generator.choice(numbers)
        seal, keys = self.snapshots[number]
        if seal != self.seal:
            return Step(name, (number,), "refused")
        variant = self.seal if keys == self.keys else f"{self.seal} with old keys"
        self.keys = keys
        return Step(name, (number,), variant)

    def _possible_mistakes(self, step_name: str) -> dict[str, list[t.Any]]:
        """Return the mistakes that the next step can meet, each with its possible subjects."""
        features = self.team.features
        defined = list(SETTINGS) if "settings" in features else []
        editable = ["holdfast_node_listener_settings"] if "settings" in features else []
        if "audit" in features:
            defined.append("holdfast_audit")
        if self.declares_plugin:
            defined.append("holdfast_plugins")
        if self.seal != "shamir" and step_name != "migrate":
            defined.append("holdfast_seal")
        if self.can_upgrade_plugin and step_name not in ("upgrade", "upgrade_plugin"):
            editable.append("holdfast_plugins")
        if self.can_upgrade and step_name != "upgrade" and self.declares_plugin == ("plugin" in features):
            editable.append("holdfast_release")
        mistakes = {
            "outdated": [number - 1 for number in self.inventory_edits],
            "undefined": defined,
            "edit": editable,
            "no_home": [""],
            "other_ca": [""],
            "cut_off": [""] if self._has_standby() else [],
            "login_fails": [""] if self.team.token in LOGINS else [],
        }
        return {name: subjects for name, subjects in mistakes.items() if subjects}

    def _has_standby(self) -> bool:
        return self.size > 1 or "non_voter" in self.team.features
