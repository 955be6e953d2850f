# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A check of the units without which systemd does not start a server's unit."""

from __future__ import annotations

import shlex
import typing as t

from ..._base.errors import NotPossible
from ..._base.results import Obstacle
from ..service.managers import Systemd
from .launch import Launch, obstacle

SETTINGS = ("Requires", "BindsTo", "Requisite")
PROPERTIES = ",".join(("LoadState", "ActiveState", "UnitFileState", *SETTINGS))


class Requirement(t.NamedTuple):
    """A line such as `Requires=consul.service` in the unit `parent`."""

    parent: str
    setting: str
    unit: str


def check(launch: Launch) -> t.Iterator[Obstacle]:
    """Find the required units that would fail the start, including those that they require in turn."""
    systemd = launch.server.service
    if not isinstance(systemd, Systemd):
        return
    followed = {launch.server.unit}
    requirements = _requirements(launch.server.unit, launch.unit)
    while requirements:
        states = systemd.show_units([requirement.unit for requirement in requirements], PROPERTIES)
        if len(states) != len(requirements) or not all("LoadState" in state for state in states):
            raise NotPossible("systemd does not report all of them")
        indirect = []
        for requirement, state in zip(requirements, states):
            if fault := _obstacle(requirement, state):
                yield fault
            # systemd does not start a Requisite, so its own requirements do not matter.
            if requirement.setting != "Requisite" and requirement.unit not in followed:
                followed.add(requirement.unit)
                indirect += _requirements(requirement.unit, state)
        requirements = indirect


def _requirements(parent: str, properties: t.Mapping[str, str]) -> list[Requirement]:
    requirements = []
    for setting in SETTINGS:
        for word in properties.get(setting, "").split():
            # Newer versions of systemd quote a name that has a backslash.
            unit = shlex.split(word)[0] if word.startswith('"') else word
            requirements.append(Requirement(parent, setting, unit))
    return requirements


def _obstacle(requirement: Requirement, state: t.Mapping[str, str]) -> Obstacle | None:
    name = shlex.quote(requirement.unit)
    subject = f"the unit {requirement.parent} has {requirement.setting}={requirement.unit}"
    removal = "or remove that setting and run systemctl daemon-reload"
    if state["LoadState"] == "masked":
        option = "--runtime " if state.get("UnitFileState") == "masked-runtime" else ""
        remedy = f"Unmask {name}, {removal}"
        return obstacle("host", f"{subject}, which is masked", remedy, f"systemctl unmask {option}{name}")
    if state["LoadState"] == "not-found":
        return obstacle("host", f"{subject}, which does not exist", f"Install {name}, {removal}")
    if state["LoadState"] != "loaded":
        remedy = f"Correct the error that systemctl status {name} shows, {removal}"
        return obstacle("host", f"{subject}, which systemd rejects", remedy)
    if requirement.setting == "Requisite" and state.get("ActiveState") in ("inactive", "failed"):
        remedy = f"Start {name}, {removal}"
        return obstacle("host", f"{subject}, which is not active", remedy, f"systemctl start {name}")
    if state.get("ActiveState") == "failed":  # systemd tries it again, which may succeed.
        return obstacle("warning", f"{subject}, which has failed", f"Repair {name}, {removal}")
    return None
