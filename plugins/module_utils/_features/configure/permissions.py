# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The permissions that a configuration needs, and the policies that grant exactly those. This module does no I/O."""

from __future__ import annotations

import dataclasses
import json
import re
import typing as t

from ..._base import kv
from ..._base.errors import RaftError
from . import ca, identity, mounts, objects, record
from .client import NEEDS_SUDO
from .entries import POLICIES, Configuration, Entry

READING_POLICY = "holdfast-config-read"
WRITING_POLICY = "holdfast-config-write"
WILDCARD = re.compile(r"\*|(^|/)\+(/|$)|\{\{|\$\{")
WRITES = ("create", "update")


class Need(t.NamedTuple):
    """Capabilities on a path of a policy. A dry run has no use for them if `is_for_changes` is true."""

    path: str
    capabilities: t.Sequence[str]
    is_for_changes: bool = False


OfMounts = t.Callable[[str, mounts.Table], t.Iterable[Need]]  # It takes the prefix of a namespace, and its mounts.


@dataclasses.dataclass
class _Needs:
    """A list of needs."""

    items: list[Need] = dataclasses.field(default_factory=list)

    def to_compare(self, path: str, *capabilities: str) -> None:
        self.items.append(Need(path, with_sudo(path, capabilities)))

    def to_change(self, path: str, *capabilities: str) -> None:
        self.items.append(Need(path, with_sudo(path, capabilities), is_for_changes=True))


def with_sudo(path: str, capabilities: t.Sequence[str]) -> t.Sequence[str]:
    """Return the capabilities, with sudo if the path is privileged."""
    return (*capabilities, "sudo") if path.startswith(NEEDS_SUDO) else capabilities


def of(wanted: Configuration, table: mounts.Table) -> list[Need]:
    """Return all that a configuration can need in its namespace. `table` includes the mounts that it enables."""
    for path in (*(entry.path for entry in wanted.entries), *wanted.prune):
        if WILDCARD.search(path):
            raise RaftError(f"no policy can name only {path}, because it looks like a wildcard; rename it")
    needs = _Needs()
    for path in ("sys/mounts", "sys/auth", record.PATH):
        needs.to_compare(path, "read")
    # Pruning and the drift report make sure that no policy of the token shortens its lists.
    for name in ("default", READING_POLICY, WRITING_POLICY):
        needs.to_compare(f"{POLICIES}/{name}", "read")
    needs.to_change(record.PATH, *WRITES)
    needs.to_change(record.PRIVATE_PATH, "read", *WRITES)
    needs.to_change(record.MOUNT_PATH, "update")
    for entry in wanted.entries:
        if entry.is_mount:
            _add_mount(needs, entry)
        elif ca.mount_of(entry, table):
            _add_ca(needs, entry, ca.mount_of(entry, table))
        else:
            _add_object(needs, entry, table)
    for directory in wanted.prune:
        needs.to_compare(f"{directory}/*", "list")
        needs.to_change(f"{directory}/*", "delete")
        if not kv.version(table.get(mounts.containing(table, directory), {})):
            needs.to_compare(f"{directory}/*", "read")
    # OpenBao puts some names in lower case before it checks a request, but not in sys/capabilities-self.
    return [*needs.items, *(need._replace(path=objects.canonical_path(need.path, table)) for need in needs.items)]


def _add_mount(needs: _Needs, entry: Entry) -> None:
    if not entry.present:
        needs.to_change(entry.path, "delete")
        return
    if "type" in entry.data:
        needs.to_change(entry.path, "update")
    needs.to_change(f"{entry.path}/tune", "update")


def _add_object(needs: _Needs, entry: Entry, table: mounts.Table) -> None:
    mount = mounts.containing(table, entry.path)
    needs.to_compare(objects.metadata_path(entry, table) or objects.source_of(entry, table), "read")
    needs.to_change(entry.path, *(WRITES if entry.present else ["delete"]))
    if "role_id" in entry.data and mounts.route_of(table, entry.path, ["auth/approle/role/{}"]):
        needs.to_compare(f"{entry.path}/role-id", "read")
    if "issuer_ref" in entry.data and table.get(mount, {}).get("type") == "pki":
        needs.to_compare(f"{mount}issuers/", "list")
    kind = identity.kind_of(entry)
    if not kind:
        return
    for field, member_kind in identity.MEMBERS.items():
        if field in entry.data:
            needs.to_compare(f"identity/{member_kind}/id/+", "read")
        for path in identity.member_paths(entry, field):
            needs.to_compare(path, "read")
    if identity.ALIASES in entry.data:
        needs.to_change(f"identity/lookup/{kind}", "update")
        needs.to_change(f"identity/{kind}-alias", "update")
        needs.to_change(f"identity/{kind}-alias/id/+", "update", "delete")


def _add_ca(needs: _Needs, entry: Entry, mount: str) -> None:
    signing_mount = mount
    needs.to_change(entry.path, "update")
    if ca.is_intermediate(entry):
        signing_mount = ca.signer_of(entry)[0]
        needs.to_change(ca.signing_path(entry), "update")
        needs.to_change(f"{mount}intermediate/set-signed", "update")
        if entry.body.get("issuer_name"):
            needs.to_change(f"{mount}issuer/+", "read", "update")
        if entry.body.get("key_name"):
            needs.to_change(f"{mount}key/{entry.body['key_name']}", "read")
            needs.to_change(f"{mount}intermediate/generate/existing", "update")
    for prefix in (mount, signing_mount):
        needs.to_compare(f"{prefix}issuers/", "list")
    if entry.body.get("ttl"):  # The second has the server's own limit.
        needs.to_compare(f"sys/mounts/{signing_mount}tune", "read")
        needs.to_compare("sys/mounts/cubbyhole/tune", "read")


def policies(needs: t.Sequence[Need]) -> dict[str, str]:
    """Return the texts of the policy for dry runs and of the one for real runs, by their names."""
    texts = {}
    for name in (READING_POLICY, WRITING_POLICY):
        texts[name] = _text([need for need in needs if name == WRITING_POLICY or not need.is_for_changes])
    return texts


def _text(needs: t.Sequence[Need]) -> str:
    by_path: dict[str, set[str]] = {}
    for need in needs:
        by_path.setdefault(need.path, set()).update(need.capabilities)
    lines = []
    for path, capabilities in sorted(by_path.items()):
        quoted_path = json.dumps(path, ensure_ascii=False)
        lines.append(f"path {quoted_path} {{ capabilities = {json.dumps(sorted(capabilities))} }}\n")
    return "".join(lines)
