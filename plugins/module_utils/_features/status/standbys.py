# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A test that each standby responds to clients as the leader does.

A standby may serve reads from its own memory, and has its own audit devices. It may also lag, so a difference counts
only if it lasts while the leader's response stays the same.
"""

from __future__ import annotations

import dataclasses
import http
import json
import time
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError, NotPossible, Stalled, Unreachable
from ..._base.products import HOLDFAST, VAULT
from ..._base.versions import is_other_edition
from ..._base.waiter import Waiter
from ..._cluster.backup import record
from ..._cluster.models import Node
from ..._cluster.session import RAFT
from ..._cluster.workers import for_each
from ..._host.log import MAX_QUOTE
from ..._host.probing import RATE_LIMITED, Check, Probes, is_rate_limit
from ..._http.client import Client
from . import mounts
from .evidence import Observation

MAX_LAG_S = 5.0
POLL_INTERVAL_S = 0.25
TIMEOUT_S = 10.0
MAX_OBJECTS = 200  # of each kind
# The only responses of the leader with which a standby's are compared.
REGULAR_STATUSES = (http.HTTPStatus.OK, http.HTTPStatus.FORBIDDEN, http.HTTPStatus.NOT_FOUND)
NO_RESPONSE = 0
# The fields that are compared. Others may depend on a server's version or time zone.
COMPARED_FIELDS = {
    "policy": ("policy",),
    "transit key": ("type", "latest_version", "min_decryption_version", "min_encryption_version"),
}


class Read(t.NamedTuple):
    """A request that is sent to the leader and to a standby. `kind` says which part of the response is compared."""

    kind: t.Literal["status", "help", "mounts", "policy", "transit key"]
    path: str
    namespace: str = ""

    @property
    def subject(self) -> str:
        if self.kind == "help":
            return f"a request to the mount {self.namespace}{self.path}"
        return f"a read of {self.namespace}{self.path}"


class Outcome(t.NamedTuple):
    """The comparable part of a response. `objects` has the compared values of each object, by its description."""

    status: int
    objects: t.Mapping[str, str]
    error: str = ""


class Fault(t.NamedTuple):
    """A difference from the leader. `is_stale` means that the standby works, but with other data."""

    cause: str
    is_stale: bool


def examine(
    observed: Observation,
    leader: Client,
    standbys: t.Sequence[Node],
    mount_probe: mounts.MountProbe,
    object_reads: t.Sequence[Read],
    probes: Probes,
) -> Observation:
    """Ask the standbys in parallel, and add for each whether it fails its clients."""
    settings = dataclasses.replace(leader.settings, recent=None, timeout=min(leader.settings.timeout, TIMEOUT_S))
    pause = mount_probe.pause * len(standbys)  # The leader's rate limit counts the requests of all comparisons.
    serving = mount_probe.serving if mount_probe.scope == "all" else {}

    def compare(standby: Node) -> Fault | None:
        comparison = _Comparison(Client(leader.url, settings), Client(standby.url, settings), pause, probes)
        with probes.attempt("the responses", of=standby.url):
            return comparison.first_fault(comparison.reads(standby, serving, object_reads))
        return None

    for standby, fault in zip(standbys, for_each(standbys, compare)):
        if fault is not None:
            observed = observed.with_probe(standby.url, client_error=fault.cause, is_stale=fault.is_stale)
    return observed


def cached_objects(leader: Client, mount_probe: mounts.MountProbe, probes: Probes) -> list[Read]:
    """Return the reads of the policies and transit keys, of which a standby of OpenBao keeps copies."""
    policy_folders = [Read("policy", "sys/policies/acl", namespace) for namespace in mount_probe.serving]
    key_folders = []
    for namespace, types in mount_probe.serving.items():
        key_folders += [Read("transit key", f"{path}keys", namespace) for path in types if types[path] == "transit"]
    all_reads = []
    for subject, folders in (("policies", policy_folders), ("transit keys", key_folders)):
        reads: list[Read] = []
        with probes.attempt(f"the standbys' {subject}"):
            for folder in folders:
                time.sleep(mount_probe.pause)
                client = mounts.in_namespace(leader, folder.namespace)
                names = client.get(f"{kv.quoted(folder.path)}?list=true", ok=(200, 404)).data.get("keys") or ()
                mount_probe.is_complete(client, folder.path, names)
                reads += [folder._replace(path=f"{folder.path}/{name}") for name in names]
                if len(reads) > MAX_OBJECTS:
                    raise NotPossible(f"only the first {MAX_OBJECTS} were compared")
        all_reads += reads[:MAX_OBJECTS]
    return all_reads


class _Comparison:
    """The comparison of one standby with the leader. `pause` is the seconds before each request."""

    def __init__(self, leader: Client, standby: Client, pause: float, probes: Probes) -> None:
        self._leader = leader
        self._standby = standby
        self._pause = pause
        self._probes = probes

    def reads(
        self, standby: Node, serving: t.Mapping[str, t.Mapping[str, str]], object_reads: t.Sequence[Read]
    ) -> t.Iterator[Read]:
        """Yield the reads to compare. A mount in `serving` is compared only if it fails a quick request."""
        yield Read("status", "auth/token/lookup-self")
        yield Read("status", f"{RAFT}/configuration")
        if standby.product == VAULT.name and not is_other_edition(standby.version):
            return  # It forwards everything. Only the editions with a suffix such as +ent serve reads.
        if standby.product == HOLDFAST.name and serving:
            yield Read("status", record.PATH)  # It serves only secrets itself, and holdfast-status may read this one.
        for namespace, types in serving.items():
            yield Read("mounts", "sys/mounts", namespace)
            yield Read("mounts", "sys/auth", namespace)
            for path in mounts.suspects(mounts.in_namespace(self._standby, namespace), types, self._pause):
                yield Read("help", path, namespace)
        yield from object_reads

    def first_fault(self, reads: t.Iterable[Read]) -> Fault:
        """Return the first lasting difference, or a fault without a cause."""
        for read in reads:
            if fault := self._lasting_fault(read):
                return fault
        return Fault("", is_stale=False)

    def _lasting_fault(self, read: Read) -> Fault | None:
        faults = self._compare(read)
        waiter = Waiter(MAX_LAG_S)
        while faults:
            time.sleep(POLL_INTERVAL_S)
            faults = {key: fault for key, fault in self._compare(read).items() if key in faults}
            if not waiter.left():
                break
        return next(iter(faults.values()), None)

    def _compare(self, read: Read) -> dict[tuple[str, str], Fault]:
        expected = self._send(self._leader, read)
        reason = expected.error
        is_denied = expected.status == http.HTTPStatus.FORBIDDEN and read.kind in COMPARED_FIELDS
        if expected.status in REGULAR_STATUSES and not is_denied:
            actual = self._send(self._standby, read)
            if actual.error != RATE_LIMITED:
                return differences(read, expected, actual)
            reason = RATE_LIMITED
        if expected.status == NO_RESPONSE:  # Each further read would wait as long.
            raise Unreachable(reason)
        if read.kind == "help":
            check = Check(f"{read.subject} at the standbys", reason)
        else:
            check = Check("a read", reason, of=f"{read.namespace}{read.path} at the standbys")
        self._probes.not_checked.append(check)
        return {}

    def _send(self, server: Client, read: Read) -> Outcome:
        """Send a read as a client would. Raise NotPossible if it is redirected to an address that fails from here."""
        time.sleep(self._pause)
        request = mounts.help_request(read.path) if read.kind == "help" else kv.quoted(read.path)
        try:
            data = mounts.in_namespace(mounts.with_short_retries(server), read.namespace).get(request).data
        except ApiError as exc:
            if is_rate_limit(exc):
                return Outcome(exc.status, {}, RATE_LIMITED)
            if read.kind == "help" and exc.says(*server_texts.FROM_LOADED_PLUGIN, server_texts.WOULD_FORWARD):
                return Outcome(http.HTTPStatus.OK, {})
            return Outcome(exc.status, {}, "; ".join(exc.errors)[:MAX_QUOTE] or "no reason given")
        except Unreachable as exc:
            if not exc.details.get("url", "").startswith(f"{server.url}/"):
                raise NotPossible(f"this controller cannot follow its redirect ({exc})") from None
            return Outcome(NO_RESPONSE, {}, exc.reason if isinstance(exc, Stalled) else str(exc))
        return Outcome(http.HTTPStatus.OK, _objects(read, data))


def differences(read: Read, expected: Outcome, actual: Outcome) -> dict[tuple[str, str], Fault]:
    """Return how a standby's outcome differs from the leader's. Each key is a subject and its value at the leader."""
    if actual.status != expected.status:
        if actual.status == NO_RESPONSE:
            cause = f"{read.subject} gets no response"
        else:
            cause = f"unlike the leader, it responds to {read.subject} with status {actual.status:d}"
        if actual.error:
            cause += f" ({actual.error})"
        is_stale = actual.status in REGULAR_STATUSES and server_texts.PLUGIN_NOT_LOADED not in actual.error
        return {(read.subject, str(expected.status)): Fault(cause, is_stale)}
    faults = {}
    for name in sorted({*expected.objects, *actual.objects}):
        if name not in actual.objects:
            cause = f"it lacks {name}"
        elif name not in expected.objects:
            cause = f"it still has {name}, which the leader does not have"
        elif actual.objects[name] != expected.objects[name]:
            cause = f"it has another version of {name} than the leader"
        else:
            continue
        faults[name, expected.objects.get(name, "")] = Fault(cause, is_stale=True)
    return faults


def _objects(read: Read, data: t.Mapping[str, t.Any]) -> dict[str, str]:
    objects = {}
    if read.kind == "mounts":
        prefix = read.namespace + ("auth/" if read.path == "sys/auth" else "")
        for path, mount in data.items():
            if path.endswith("/"):
                version = (mount.get("options") or {}).get("version")
                objects[f"the mount {prefix}{path}"] = json.dumps([mount["type"], mount.get("accessor"), version])
    elif read.kind in COMPARED_FIELDS:
        values = [data.get(field) for field in COMPARED_FIELDS[read.kind]]
        objects[f"the {read.kind} {read.namespace}{read.path}"] = json.dumps(values)
    return objects
