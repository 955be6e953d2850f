# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The requests to a cluster before its servers start another version, for the playbooks and for the role."""

from __future__ import annotations

import typing as t

from ..._base.errors import RaftError
from ..._base.overrides import DIFFERENCES, POSSIBLE_DIFFERENCES
from ..._base.products import HOLDFAST
from ..._base.text import shortened
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.version_changes import STILL_NAMED, Findings, Obstacle, examine, not_checked
from ..._cluster.lists import Lists
from ..._cluster.module_base import Caller, cluster_of
from ..._cluster.session import read_node
from .mounts import MountSurvey

MAX_NAMES = 10
UNCHECKED = "The new version may lack the type of a mount, because"


def read_mounts(caller: Caller, optional: bool = False) -> list[dict[str, str]]:
    """Return the fields of each `Mount` in all namespaces, and warn of the mounts that are left out.

    With `optional`, only warn if no leader can be reached.
    """
    try:
        leader = cluster_of(caller).leader()
    except RaftError as exc:
        if not optional:
            raise
        caller.warn(f"{UNCHECKED} the mounts cannot be read: {exc}")
        return []
    if not leader.settings.token:
        caller.warn(f"{UNCHECKED} there is no token to read the mounts with. Set holdfast_token_file")
        return []
    survey = MountSurvey(lambda path: leader.get(path).data, Lists(leader).check)
    survey.take()
    if survey.unchecked:
        caller.warn(
            f"{UNCHECKED} these were not read: {shortened(survey.unchecked, MAX_NAMES)}. Run the playbook policies, "
            "and give the token holdfast-upgrade. Database connections need a policy of your own"
        )
    if survey.dead:
        caller.warn(f"These mounts serve nothing already, and were not checked: {shortened(survey.dead, MAX_NAMES)}")
    if survey.caseless and read_node(leader).product == HOLDFAST.name:
        caller.warn(
            f"These mounts ignore the case of names: {', '.join(survey.caseless)}. From holdfast 0.11.0 on, a login "
            "must spell its name and its groups as their aliases do. If a provider varies the case, run this after the "
            "upgrade: holdfast auth tune -case-sensitive-alias=false PATH"
        )
    return [mount._asdict() for mount in survey.mounts]


def check_version(caller: Caller, version: str, overridden: t.Collection[str] = (), optional: bool = False) -> None:
    """Raise RaftError if a policy or role would stop working or grant more in `version`, or cannot be read.

    Warn of other differences, and of those whose check is `overridden`. With `optional`, only warn if no leader can be
    reached.
    """
    try:
        obstacles, notes = _find_differences(caller, version, optional)
    except RaftError as exc:
        obstacles = [Obstacle(f"The policies and roles could not be checked: {exc}.")]
        notes = []
    texts = [obstacle.text for obstacle in obstacles]
    certain = [obstacle.text for obstacle in obstacles if obstacle.is_certain]
    possible = [obstacle.text for obstacle in obstacles if not obstacle.is_certain]
    refused = texts
    if texts and DIFFERENCES.name in overridden:
        notes = [*notes, *texts, DIFFERENCES.notice]
        refused = []
    elif possible and POSSIBLE_DIFFERENCES.name in overridden:
        notes = [*notes, *possible, POSSIBLE_DIFFERENCES.notice]
        refused = certain
    for note in notes:
        caller.warn(note)
    if refused:
        check = DIFFERENCES if certain else POSSIBLE_DIFFERENCES
        heading = f"The change to version {version} could lock clients out or grant them more."
        advice = f"Then run again. {STILL_NAMED} To accept all of this, set {check.setting}"
        raise RaftError("\n".join([heading, *refused, advice]), check.symptom)


def _find_differences(caller: Caller, version: str, optional: bool) -> Findings:
    """Return the differences that apply to the cluster. Raise RaftError if it fails to respond."""
    try:
        leader = cluster_of(caller).leader()
    except RaftError as exc:
        if not optional:
            raise
        return Findings([], [not_checked(version, str(exc))])
    if not leader.settings.token:
        return Findings([], [not_checked(version, "there is no token. Set holdfast_token_file")])
    with Reader(leader) as reader:
        return examine(reader, version)
