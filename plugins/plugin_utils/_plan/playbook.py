# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The form of a playbook's declaration. Each feature has its declarations in playbooks.py."""

from __future__ import annotations

import dataclasses
import enum
import functools
import typing as t

from ...module_utils._base.next_steps import NextStep
from ...module_utils._base.overrides import Check
from .connection import RunModule
from .inventory.overrides import OVERRIDE_VARIABLES
from .inventory.variables import COMMON_VARIABLES

InputsT = t.TypeVar("InputsT")  # This is always RunInputs, whose file imports this one.
FeaturePlan = t.Any  # This is Plan, or a feature's extension of it.


class Lock(enum.Enum):
    """The runs of a playbook that take the cluster's lock."""

    ALWAYS = enum.auto()  # It writes to the cluster or its hosts.
    IN_AWX = enum.auto()  # It only reads the cluster, but jobs take turns with the files in their home.
    NEVER = enum.auto()  # It must work while another run is stuck, or is waiting for it.


class Home(enum.Enum):
    """The home that a playbook needs as an AWX job. See decision 45."""

    OWN = enum.auto()
    OWN_OR_EMPTY = enum.auto()  # It only reads there, so an empty home cannot mislead it.
    ANY = enum.auto()  # It must work in an emergency, and writes nothing on the controller.


class Repair(enum.Enum):
    """The work that a playbook can do on a cluster which still has no leader afterwards."""

    NOTHING = enum.auto()
    SERVERS = enum.auto()  # It starts or unseals servers, and --limit may leave it fewer than a quorum.
    FILES = enum.auto()  # It changes files on the hosts, and starts no server.


class Change(t.NamedTuple):
    """One entry of a run's report: what it has done, whose servers it has changed, and what is left to do."""

    description: str = ""  # It follows "This run" and "would have".
    started: t.Sequence[str] = ()  # These must serve at the end.
    updated: t.Sequence[str] = ()  # These must serve at the end if they did before.
    warning: str = ""  # Work that the run has left to the operator. The report shows it after the changes.
    next_steps: t.Sequence[NextStep] = ()  # The commands that do such work. The report shows them below `next:`.
    note: str = ""  # A fact that asks for nothing. The report shows it between the changes and the warnings.


class Stage(enum.Enum):
    """The point in a playbook at which a step makes a new plan."""

    READ = enum.auto()  # at the beginning
    PLAN = enum.auto()  # after the hosts are inspected, and before the first change
    REVISE = enum.auto()  # later


@dataclasses.dataclass(frozen=True)
class Step(t.Generic[InputsT]):
    """A step of cluster_plan. With a `stage`, its function returns the entries of a new plan."""

    function: t.Callable[[InputsT, RunModule, FeaturePlan], t.Mapping[str, t.Any]]
    stage: Stage | None = None
    explains_errors: bool = True  # The playbook's `explain_error` adds to its errors.


@dataclasses.dataclass(frozen=True)
class Playbook(t.Generic[InputsT]):
    """The declaration of a playbook. The defaults are the safe ones, for a playbook that changes the cluster."""

    name: str
    lock: Lock = Lock.ALWAYS
    home: Home = Home.OWN
    # The variables that it reads besides COMMON_VARIABLES, and the playbooks whose plays or tasks it shares.
    variables: tuple[str, ...] = ()
    includes: tuple[Playbook[InputsT], ...] = ()
    # Its own checks that holdfast_override can name. It also has those of the playbooks that it includes.
    overrides: tuple[Check, ...] = ()
    # The losses that holdfast_node need not refuse on any host, because the playbook cannot cause them or knows more.
    judged_losses: tuple[str, ...] = ()
    # The checks before any server is contacted. Each returns an error message, or an empty string.
    rules: tuple[t.Callable[[InputsT], str], ...] = ()
    # If it needs every host of the group, the error for a --limit that leaves out `{hosts}` of the `{cluster}`.
    limit_error: str = ""
    has_limit_rule: bool = False  # It also needs every host, but refuses --limit with a rule of its own.
    # The ACL policies that its token needs, without the prefix holdfast-.
    policies: tuple[str, ...] = ()
    steps: t.Mapping[str, Step[InputsT]] = dataclasses.field(default_factory=dict)
    first_step: str = "read"
    # A function that lists the paths where it writes keys or snapshots.
    written_paths: t.Callable[[InputsT], list[str]] | None = None
    # A function that lists what a run has changed, for its report and its closing check. Only a playbook that leaves
    # the cluster as it is, or is meant to take it out of service, has none.
    changes: t.Callable[[InputsT, FeaturePlan], t.Iterable[Change]] | None = None
    repairs: Repair = Repair.NOTHING
    # A function that adds to the error of a step after the planning, for example what the run has achieved.
    explain_error: t.Callable[[InputsT, FeaturePlan, str], str] | None = None

    closes_with_token: bool = True  # It needs a token anyway, so its closing check may use one.
    sends_secrets: bool = True  # It gives the servers values from the inventory, which a lookup may have generated.
    needs_one_leader: bool = True  # It refuses to run while two servers lead copies of the cluster.
    creates_cluster: bool = False  # It is the playbook for a new cluster.
    builds: bool = False  # It runs the plays of build.yml.
    upgrades: bool = False  # Its own plays save a snapshot and check the policies, even if no version changes.
    removes_servers: bool = False
    proves_keys: bool = False  # It can change the keys, so it ends by trying the stored ones.
    diagnoses: bool = False  # Its summary uses the reports of the hosts, and lists what was not checked.
    shows_ui: bool = False  # Its summary has the address of the web UI.

    @property
    def own_variables(self) -> tuple[str, ...]:
        """Return the names of the variables that the playbook itself reads, besides COMMON_VARIABLES."""
        return (*self.variables, *OVERRIDE_VARIABLES) if self.overrides else self.variables

    @property
    def is_urgent(self) -> bool:
        """Return whether a cluster may need the playbook at once. It then only warns of the inventory's faults."""
        return self.name in ("seal", "snapshot", "status", "unseal")

    @property
    def recovers(self) -> bool:
        """Return whether the playbook brings back a cluster or its data. No name in the inventory blocks it."""
        return self.name in ("rebuild", "recover_quorum", "restore")

    @property
    def needs_all_hosts(self) -> bool:
        """Return whether the playbook, or one that it includes, refuses every --limit that leaves out a server."""
        if self.limit_error or self.has_limit_rule:
            return True
        return any(included.needs_all_hosts for included in self.includes)

    @property
    def issues_certificates(self) -> bool:
        """Return whether the playbook creates the certificates that are missing, as build does."""
        return self.builds or any(included.builds for included in self.includes)

    @property
    def all_judged_losses(self) -> list[str]:
        """Return the `judged_losses` of the playbook, and of those whose plays it shares."""
        names = set(self.judged_losses)
        for included in self.includes:
            names.update(included.all_judged_losses)
        return sorted(names)

    @functools.cached_property
    def all_variables(self) -> frozenset[str]:
        """Return the names of all variables that the playbook and its included playbooks read."""
        names = {*COMMON_VARIABLES, *self.own_variables}
        for included in self.includes:
            names |= included.all_variables
        return frozenset(names)
