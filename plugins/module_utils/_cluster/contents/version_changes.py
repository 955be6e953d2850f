# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The search for policies and roles that another version treats differently. It needs only the standard library."""

from __future__ import annotations

import typing as t

from ..._http.bulk.reader import is_transient
from .. import namespaces
from ..behaviour import rows
from ..behaviour.model import Difference, Outcome, Server, beyond_table
from .affected import POLICY_ROWS, SIZE_LIMITS, TEMPLATE_ROWS, AffectedObjects, listed
from .source import POLICIES, InNamespace, Json, Source, Unreadable, mounts_of, policy_names

MANUAL = "docs/reference/checks.md#the-check-of-differences"
Report = t.Callable[[Unreadable, t.Sequence[Difference]], None]  # It gets an error, and the rows that this hides.
# The advice for each difference between two versions of one product, by the name of its row.
REMEDIES = {
    rows.REPEATED_ATTRIBUTE.name: "Write the policy again, with each attribute and parameter only once in a block.",
    rows.STRICT_MATCHING.name: "Write the names in the policy's paths in lower case.",
    rows.LIST_RULES.name: "Add a rule for the folder's exact path, with its final slash.",
    rows.LEASE_PATHS.name: "Grant the paths below sys/leases/, and let the clients use them.",
    rows.PARAMETER_VALUES.name: "Check that the policy is right if each item of a list is compared.",
    rows.PARAMETER_FORMS.name: "Let each rule name both forms, or try the clients' requests on that version.",
    rows.ALIAS_SETTING.name: "Choose a version that has this setting.",
    rows.FINAL_SLASH.name: "Repeat the rule without that slash.",
    rows.CONTROL_GROUPS.name: "Check that all rules for one path have the same control group.",
    rows.VERSION_LIMIT.name: "To keep those versions, raise or unset the max_versions of such secrets first.",
    rows.FINAL_DOT.name: "Let the role and its clients use the name without the dot.",
    rows.PUBLIC_CLIENTS.name: "Replace it with a confidential client.",
    rows.KUBERNETES_RENEWAL.name: "Check that the clients log in again when a renewal fails.",
    rows.TEMPLATE_VALUES.name: "Change those values, or use an ID in the template.",
    rows.NOT_BEFORE.name: "Deny the parameter not_before in the policies, or set not_before_bound afterwards.",
    rows.PKI_TEMPLATES.name: "Change the values of the role's templates, or list the names in the role.",
    rows.RSA_PADDING.name: "Rewrap the ciphertexts that have that padding.",
    rows.CERT_RENEWAL.name: "Check that the clients log in again when a renewal fails.",
    rows.MANY_STRINGS.name: "Raise the limit if you have such data.",
}
# The rows whose objects keep working, except for requests that the clients may never send.
DEPENDS_ON_CLIENTS = (
    rows.PARAMETER_LISTS,
    rows.PARAMETER_FORMS,
    rows.NAME_CASE,
    rows.FINAL_SLASH,
    rows.CONTROL_GROUPS,
    rows.NOT_BEFORE,
    rows.RSA_PADDING,
    rows.CERT_RENEWAL,
    rows.KUBERNETES_RENEWAL,
)
UNREADABLE_ADVICE = "Unseal any sealed namespace, run the playbook policies, and give the token holdfast-upgrade."
MAY_MATTER = "This may matter, depending on what clients send."
STILL_NAMED = "An object that you have checked or corrected may still be named."


class Obstacle(t.NamedTuple):
    """A message about objects that would stop working or grant more. It is certain unless clients can avoid it."""

    text: str
    is_certain: bool = True


class Findings(t.NamedTuple):
    """The obstacles to a change of version, and all other messages."""

    obstacles: list[Obstacle]
    warnings: list[str]


def differing_rows(source: Server, target: Server) -> list[Difference]:
    """Return the rows that matter in a change from one version to another."""
    return [row for row in rows.TABLE if row.outcome(source, target) is not Outcome.NONE]


def needs_check(source: Server, target: Server) -> bool:
    """Return whether `examine` can have anything to say about a change of version."""
    return bool(differing_rows(source, target) or beyond_table(source, target))


def not_checked(version: str, reason: str) -> str:
    """Return the warning about objects that could not be examined."""
    return f"Policies and roles may behave differently in {version}, and were not checked: {reason}. See {MANUAL}"


def examine(reader: Source, version: str) -> Findings:
    """Find what behaves differently in `version`, in all namespaces. No secret is read.

    An object that cannot be read is a possible obstacle, unless it could only cause a warning. Raise RaftError if the
    cluster fails meanwhile.
    """
    source = Server(reader.product, reader.version)
    target = Server(reader.product, version)
    findings = Findings([], beyond_table(source, target))
    differing = differing_rows(source, target)
    if not differing:
        return findings
    search = _Search(reader, target)
    search.examine_namespaces()
    findings.obstacles.extend(Obstacle(refusal) for refusal in search.refusals)
    for row in differing:
        paths = search.affected.get(row, set())
        unchecked = paths & search.undecided
        if unchecked:
            findings.warnings.append(
                f"{target} differs for {row.setting}. This may apply to {listed(list(unchecked))}."
            )
        paths -= unchecked
        subjects = {listed(list(paths))} if paths else set()
        if row in SIZE_LIMITS:
            subjects.add("such secrets, which were not checked")
        if not subjects:
            continue
        text = row.describe(source, target, subjects, Outcome.NOTE)
        if row in (*SIZE_LIMITS, rows.VERSION_LIMIT):
            findings.warnings.append(f"{text} {REMEDIES[row.name]}")
        elif not _can_stop(row, source, target):
            findings.warnings.append(text)
        elif row in DEPENDS_ON_CLIENTS:
            findings.obstacles.append(Obstacle(f"{MAY_MATTER} {text} {REMEDIES[row.name]}", is_certain=False))
        else:
            findings.obstacles.append(Obstacle(f"{text} {REMEDIES[row.name]}"))
    if search.unreadable:
        hidden_rows = [row for row in differing if row in search.hidden_rows]
        names = ", ".join(sorted({row.name for row in hidden_rows}))
        text = (
            f"{target} differs in {names}, and these objects were not checked: {listed(list(search.unreadable))}. "
            f"{UNREADABLE_ADVICE} See {MANUAL}"
        )
        if any(_can_stop(row, source, target) for row in hidden_rows):
            findings.obstacles.append(Obstacle(text, is_certain=False))
        else:
            findings.warnings.append(text)
    return findings


def _can_stop(row: Difference, source: Server, target: Server) -> bool:
    """Return whether a row's objects are obstacles. Large data stays readable, and a limit may be raised already."""
    return row not in SIZE_LIMITS and row.outcome(source, target) is not Outcome.NOTE


class _Objects(AffectedObjects):
    """The affected objects of one namespace. `report` is told of each that cannot be read."""

    def __init__(self, reader: Source, target: Server, mounts: t.Mapping[str, Json], report: Report) -> None:
        super().__init__(reader, target, mounts)
        self._report = report

    def _note_unreadable(self, path: str, error: Unreadable, candidates: t.Sequence[Difference]) -> None:
        self._report(error, candidates)

    def examine_policies(self) -> None:
        """Find the affected policies among those that can be read."""
        if not self._differs(*POLICY_ROWS):
            return
        policies = {}

        def read(name: str) -> None:
            with self._reading(POLICIES + name, *POLICY_ROWS):
                if policy := self._reader.find(POLICIES + name):
                    policies[name] = policy

        with self._reading(POLICIES, *POLICY_ROWS):
            self._reader.each(read, policy_names(self._reader))
        self.examine_rules(policies)
        with self._reading("identity/", *TEMPLATE_ROWS):
            for name in sorted(policies):
                self.examine_templates(name, policies[name])


class _Search:
    """The affected objects of all namespaces, and the errors of those that cannot be read."""

    def __init__(self, reader: Source, target: Server) -> None:
        self._reader = reader
        self._target = target
        self.affected: dict[Difference, set[str]] = {}
        self.undecided: set[str] = set()
        self.refusals: list[str] = []
        self.unreadable: set[str] = set()
        self.hidden_rows: set[Difference] = set()  # the rows for which those objects would have been examined

    def examine_namespaces(self) -> None:
        """Examine every namespace, and name those that cannot be read."""
        tree = namespaces.walk(self._reader.keys)
        for prefix in tree.serving:
            self._examine_namespace(prefix)
        for error in tree.denied.values():
            self._note_unreadable(t.cast(Unreadable, error))
        for prefix in tree.sealed:
            self.unreadable.add(f"{prefix} is sealed")
            self.hidden_rows.update(rows.TABLE)

    def _examine_namespace(self, prefix: str) -> None:
        reader = InNamespace(self._reader, prefix)
        mounts = {}
        try:
            mounts = mounts_of(reader)
        except Unreadable as exc:
            self._note_unreadable(exc)
        objects = _Objects(reader, self._target, mounts, self._note_unreadable)
        objects.examine_policies()
        objects.examine_mounts()
        objects.examine_sizes({})
        for row, paths in objects.affected.items():
            self.affected.setdefault(row, set()).update(prefix + path for path in paths)
        self.undecided.update(prefix + path for path in objects.undecided)
        place = f"In the namespace {prefix}, " if prefix else ""
        self.refusals += [place + refusal for refusal in objects.refusals]

    def _note_unreadable(self, error: Unreadable, candidates: t.Sequence[Difference] = rows.TABLE) -> None:
        if is_transient(error):
            raise error
        self.hidden_rows.update(candidates)
        self.unreadable.add(f"{error.path} {error.reason}")
