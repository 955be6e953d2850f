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
from . import ca, credentials, identity, mounts, objects, record
from .client import NEEDS_SUDO
from .entries import POLICIES, Configuration, Entry

READING_POLICY = "holdfast-config-read"
DRIFT_POLICY = "holdfast-config-drift"
WRITING_POLICY = "holdfast-config-write"
PRINTED = (READING_POLICY, DRIFT_POLICY, WRITING_POLICY)  # Each also has the rules of those before it.
WILDCARD = re.compile(r"\*|(^|/)\+(/|$)|\{\{|\$\{")
WRITES = ("create", "update")


class Need(t.NamedTuple):
    """Capabilities on a path of a policy. `policy` is the first of the printed ones that grants them."""

    path: str
    capabilities: t.Sequence[str]
    policy: str = DRIFT_POLICY


OfMounts = t.Callable[[str, mounts.Table], t.Iterable[Need]]  # It takes the prefix of a namespace, and its mounts.


@dataclasses.dataclass
class _Needs:
    """A list of needs."""

    items: list[Need] = dataclasses.field(default_factory=list)

    def to_compare(self, path: str, *capabilities: str, shows_credential: bool = False) -> None:
        policy = DRIFT_POLICY if shows_credential else READING_POLICY
        self.items.append(Need(path, with_sudo(path, capabilities), policy))

    def to_change(self, path: str, *capabilities: str) -> None:
        self.items.append(Need(path, with_sudo(path, capabilities), WRITING_POLICY))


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
    for name in ("default", *PRINTED):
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
        _add_pruned(needs, directory, wanted.entries, table)
    # OpenBao puts some names in lower case before it checks a request, but not in sys/capabilities-self.
    return [*needs.items, *(need._replace(path=objects.canonical_path(need.path, table)) for need in needs.items)]


def _add_mount(needs: _Needs, entry: Entry) -> None:
    if not entry.present:
        needs.to_change(entry.path, "delete")
        return
    if "type" in entry.data:
        needs.to_change(entry.path, "update")
    needs.to_change(f"{entry.path}/tune", "update")


def _add_pruned(needs: _Needs, directory: str, entries: t.Sequence[Entry], table: mounts.Table) -> None:
    """Add the needs of a pruned directory. Its objects are read only to show what their deletion removes."""
    mount = table.get(mounts.containing(table, directory), {})
    everything = f"{directory}/*"
    needs.to_change(everything, "delete")
    if kv.version(mount) or directory == POLICIES:
        needs.to_compare(everything, *(["list"] if kv.version(mount) else ["list", "read"]))
        return
    # The paths below an object can give credentials, such as a role's role-id.
    needs.to_compare(everything, "list", "read", shows_credential=True)
    if credentials.in_list(directory):
        return
    children = f"{directory}/+"  # This rule takes precedence, so it repeats the other capabilities.
    samples = [Entry(children), *(entry for entry in entries if entry.path.rpartition("/")[0] == directory)]
    needs.to_compare(children, "read", shows_credential=any(credentials.in_object(entry, table) for entry in samples))
    needs.to_compare(children, "list")
    needs.to_change(children, "delete")
    # An AppRole mount has no subfolders, but lists the accessors of secret IDs.
    needs.to_compare(f"{directory}/" if mount.get("type") == "approle" else everything, "list")


def _add_object(needs: _Needs, entry: Entry, table: mounts.Table) -> None:
    mount = mounts.containing(table, entry.path)
    if metadata_path := objects.metadata_path(entry, table):
        needs.to_compare(metadata_path, "read")
    else:
        needs.to_compare(objects.source_of(entry, table), "read", shows_credential=credentials.in_object(entry, table))
    needs.to_change(entry.path, *(WRITES if entry.present else ["delete"]))
    if "role_id" in entry.data and mounts.route_of(table, entry.path, [credentials.APPROLE]):
        needs.to_compare(f"{entry.path}/role-id", "read", shows_credential=True)
    if "issuer_ref" in entry.data and table.get(mount, {}).get("type") == "pki":
        needs.to_compare(f"{mount}issuers/", "list")
    kind = identity.kind_of(entry)
    if not kind:
        return
    for field, member_kind in identity.MEMBERS.items():
        has_role_ids = field == identity.MEMBER_ENTITIES
        if field in entry.data:
            needs.to_compare(f"identity/{member_kind}/id/+", "read", shows_credential=has_role_ids)
        for path in identity.member_paths(entry, field):
            needs.to_compare(path, "read", shows_credential=has_role_ids)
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
    """Return the texts of the policies for dry runs, for the drift report and for real runs, by their names."""
    texts = {}
    for count, name in enumerate(PRINTED, 1):
        texts[name] = _text([need for need in needs if need.policy in PRINTED[:count]])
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
