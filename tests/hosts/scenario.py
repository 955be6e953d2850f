# SPDX-License-Identifier: GPL-3.0-or-later
"""A loader for the files in scenarios/.

Each file lists its hosts, its outage limit and its steps, which are methods of Actions. The step `include` stands for
all steps of another scenario, or of a file in scenarios/shared/.
"""

from __future__ import annotations

import dataclasses
import inspect
import pathlib
import typing as t

import yaml
from framework import layouts

from .actions import Actions
from .lab import OURS
from .packages import LIVE, RELEASE_OF_PRODUCT, THEIRS

FOLDER = pathlib.Path(__file__).resolve().parent / "scenarios"


@dataclasses.dataclass(frozen=True)
class Step:
    """An action and its arguments. A step's first key names the action, and that key's value is the first argument."""

    action: str
    value: t.Any
    options: dict[str, t.Any]

    def run(self, actions: Actions) -> None:
        getattr(actions, self.action)(self.value, **self.options)

    def __str__(self) -> str:
        return f"{self.action} {self.value}" + "".join(f", {name} {value}" for name, value in self.options.items())


@dataclasses.dataclass(frozen=True)
class Scenario:
    """The contents of a scenario file."""

    path: pathlib.Path
    about: str
    outage: float  # The maximum number of seconds without a successful write, unless a step overrides it.
    steps: list[Step]
    service: str = OURS  # For unmanaged OpenBao or Vault servers, the name of their unit, group and program.
    layout: str = ""  # The layout in tests/framework/layouts.py that the step `install` sets up.
    bastion: str = ""  # The Debian suite of a bastion, through which alone the plays reach the hosts.
    language: str = ""  # The locale of the plays, such as fr_FR.UTF-8. The scenario fails without its translations.
    dual_stack_names: bool = False  # The inventory has names, with an IPv4 address and an unroutable IPv6 address.
    default_timers: bool = False  # The servers of OpenBao or Vault that the plays install get no faster timers.
    ci: bool = False  # CI runs the scenario. The others are parts of the gate `hosts`.

    @property
    def name(self) -> str:
        return self.path.stem

    @property
    def suites(self) -> set[str]:
        """Return the Debian suites that the scenario's machines run."""
        suites = {suite for step in self.steps if step.action == "hosts" for suite in step.value.values()}
        return suites | {self.bastion} if self.bastion else suites

    @property
    def releases(self) -> set[str]:
        """Return the releases that the scenario installs."""
        releases = {step.value for step in self.steps if step.action in ("release", "mirror")}
        if self.layout:
            releases.add(RELEASE_OF_PRODUCT[layouts.describe(self.layout).product])
        return releases

    @property
    def plugins(self) -> list[str]:
        """Return the entries of holdfast_plugins whose executables the scenario needs."""
        return [entry for step in self.steps if step.action == "publish_plugins" for entry in step.value]

    @property
    def programs(self) -> set[str]:
        """Return the OpenBao or Vault releases that the scenario needs, out of THEIRS."""
        return self.releases & THEIRS | ({LIVE} if self.service != OURS else set())


def load(name: str) -> Scenario:
    """Load a scenario by its name or its path. Raise ValueError if a step is unknown or lacks an argument."""
    path = pathlib.Path(name) if name.endswith(".yml") else FOLDER / f"{name}.yml"
    settings = _read(path)
    try:
        return Scenario(path=path, **settings)
    except TypeError as exc:
        raise ValueError(f"{path.name}: {exc}") from None


def _read(path: pathlib.Path) -> dict[str, t.Any]:
    """Return the settings in a file. Its `steps` are parsed, and contain those of the included files."""
    settings: dict[str, t.Any] = yaml.load(path.read_text(), yaml.CSafeLoader)
    steps = []
    for entry in settings["steps"]:
        if "include" in entry:
            steps += _read(FOLDER / f"{entry['include']}.yml")["steps"]
        else:
            steps.append(step(entry))
    return {**settings, "steps": steps}


def step(entry: dict[str, t.Any]) -> Step:
    (action, value), *options = entry.items()
    found = Step(action, value, dict(options))
    method = getattr(Actions, action, None)
    if action.startswith("_") or method is None:
        raise ValueError(f"there is no action {action}")
    try:
        inspect.signature(method).bind(None, value, **found.options)
    except TypeError as exc:
        raise ValueError(f"{found}: {exc}") from None
    return found


def names() -> list[str]:
    return sorted(path.stem for path in FOLDER.glob("*.yml"))
