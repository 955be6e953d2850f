# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for faults that a running cluster hides until later, such as an expiring certificate. No I/O."""

from __future__ import annotations

import math
import shlex
import statistics
import typing as t

from ..._base.address import endpoint, host_of
from ..._base.products import HOLDFAST
from ..._base.text import utc_time
from ..._base.versions import without_packaging
from ..._cluster import namespaces
from ..._cluster.backup import record
from ..._cluster.backup.names import ID_LENGTH, file_safe
from . import remedies
from .certificate_names import names_behind_tunnel
from .evidence import Evidence, Probe, ServerFacts, Validity
from .finding import Command, Diagnosis, on_host, playbook

DAY_S = 86400
CERTIFICATE_WARNING_S = 14 * DAY_S
CERTIFICATE_WARNING_SHARE = 0.2  # of a short lifetime; ACME clients renew when a third is left
CA_WARNING_S = 30 * DAY_S
CRL_WARNING_S = 6 * 3600  # By default, auto_rebuild renews a CRL 12 hours before its end.
CRL_WARNING_SHARE = 0.1
MAX_CLOCK_SKEW_S = 10
RECENT_ELECTION_S = 300
MANY_LOST_ELECTIONS = 3
TOKEN_WARNING_S = 7 * DAY_S
MANY_LEASES = 256_000  # the number at which OpenBao and Vault log a warning
LOCAL_HOSTS = ("127.", "localhost", "::1")


def dead_mount(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find mounts that the leader lists and cannot serve."""
    for mount in evidence.observed.dead_mounts:
        yield Diagnosis(
            "",
            f"the mount {mount.path} of the type {mount.type} serves nothing: {mount.error}",
            "Install its plugin on every server, and restart them. If the plugin has a version, tune the mount's "
            "plugin_version to it (docs/start/releases.md). If nobody needs the mount, disable it, "
            "which deletes its data",
        )


def probe_failed(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find the errors that no other rule knows."""
    remedy = "Run status again. If the error stays, correct its cause"
    for failure in evidence.observed.failed_probes:
        yield Diagnosis("", f"a check has failed: {failure}", f"{remedy}, which the leader's log may give")
    for server in evidence.servers:
        for failure in server.report.failed_probes:
            yield Diagnosis(server.name, f"a check on {server.name} has failed: {failure}", remedy)


def wrong_keys(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find stored keys that do not belong to the cluster."""
    controller = evidence.controller
    if controller.wrong_keys:
        hint = f". Keys from before a rekey or a restore are in {controller.old_keys}" if controller.old_keys else ""
        cause = f"the cluster does not accept {' and '.join(controller.wrong_keys)}, so it could not be recovered"
        yield Diagnosis("", cause, f"Restart no server. Put the valid keys there{hint}")


def certificate_not_loaded(_evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that presents an older certificate than the one in its file."""
    served = server.probe.certificate_expiry
    stored = server.report.certificate_expiry
    if served is None or stored is None or stored <= served:
        return None
    cause = f"{server.label} has not loaded its new certificate, and presents one that expires on {utc_time(served)}"
    return Diagnosis(server.name, cause, "Reload the server", [remedies.systemctl(server, "reload")])


def certificate_expiring(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a certificate that expires soon."""
    expiry = server.probe.certificate_expiry
    if evidence.controller.certificate_days is None:
        lifetime = server.probe.certificate_lifetime or math.inf
        margin = min(CERTIFICATE_WARNING_S, CERTIFICATE_WARNING_SHARE * lifetime)
    else:
        margin = evidence.controller.certificate_days * DAY_S
    if expiry is None or expiry - evidence.observed.time > margin:
        return None
    cause = f"the certificate of {server.label} expires on {utc_time(expiry)}"
    return Diagnosis(server.name, cause, *remedies.renew_certificate(evidence, server))


def certificate_not_installed(_evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a managed server that presents an older certificate than the one on the controller."""
    served = server.probe.certificate_expiry
    issued = server.expected.certificate_expiry
    if served is None or issued is None or issued <= served:
        return None
    cause = f"{server.label} does not use its new certificate yet, and presents one that expires on {utc_time(served)}"
    return Diagnosis(server.name, cause, "Install and load it", [playbook("build")])


def _ending(evidence: Evidence, kind: str, seconds: float, share: float) -> t.Iterator[tuple[Validity, str]]:
    """Yield each CA or CRL with less than both `seconds` and that `share` of its lifetime left, with a message."""
    now = evidence.observed.time
    for validity in evidence.observed.validities:
        lifetime = validity.end - validity.start
        time_left = validity.end - now
        if validity.kind == kind and time_left <= min(seconds, share * lifetime):
            verb = "expired" if time_left <= 0 else "expires"
            yield validity, f"{validity.mount}issuer/{validity.issuer} {verb} on {utc_time(validity.end)}"


def ca_expiring(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find issuers in PKI mounts that expire soon or have expired."""
    for ca, text in _ending(evidence, "ca", CA_WARNING_S, CERTIFICATE_WARNING_SHARE):
        remedy = (
            f"Set up a new issuer, and name it in {ca.mount}config/issuers. Delete the old one when it has expired "
            "(docs/use/pki.md)"
        )
        yield Diagnosis("", f"the CA {text}", remedy)


def crl_expiring(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find CRLs that were not renewed. A client that checks an expired one rejects every certificate of its CA."""
    expired = {(ca.mount, ca.issuer) for ca, _text in _ending(evidence, "ca", 0, 0)}
    for crl, text in _ending(evidence, "crl", CRL_WARNING_S, CRL_WARNING_SHARE):
        if (crl.mount, crl.issuer) not in expired:
            if evidence.product == HOLDFAST.name:
                prevention = "look for the cause in the leader's log"
            else:
                prevention = f"set auto_rebuild in {crl.mount}config/crl"
            yield Diagnosis("", f"the CRL of {text}", f"Read {crl.mount}crl/rotate to renew it, and {prevention}")


def login_crl_outdated(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find CRLs of cert auth methods that are past their next update."""
    for crl in evidence.observed.login_crls:
        if crl.next_update <= evidence.observed.time:
            yield Diagnosis(
                "",
                f"the CRL {crl.path} has been out of date since {utc_time(crl.next_update)}, so certificates that "
                "its CA has revoked since then can log in",
                "Write the CA's current CRL there. If it has a URL, write that again: an error says why the download "
                "fails, and otherwise the CA must publish a new CRL (docs/use/auth-methods.md)",
            )


def _advertised(evidence: Evidence, server: ServerFacts) -> tuple[str, bool]:
    """Return a server's advertised API address if it does not work from here, and whether it can work anywhere."""
    address = server.member.api_address if server.member and server.unsealed else ""
    if not address or address == server.node.url:
        return "", True
    host, port = endpoint(address)
    real_host, real_port = endpoint(server.node.url)
    probe = evidence.observed.probes.get(address, Probe())
    only_local = host.startswith(LOCAL_HOSTS) and not real_host.startswith(LOCAL_HOSTS)
    same_scheme = address.partition(":")[0] == server.node.url.partition(":")[0]
    wrong_scheme = host == real_host and port == real_port and not same_scheme
    if only_local or wrong_scheme or host in ("0.0.0.0", "::") or probe.port == "refused":
        return address, False
    if probe.port == "silent":
        return address, True
    return "", True


def _wrong_api_addr(server: ServerFacts, address: str, reason: str) -> Diagnosis:
    cause = (
        f"{server.label} advertises the API address {address}, {reason}. Clients are redirected there while it is the "
        "leader"
    )
    if host_of(address) in names_behind_tunnel(server):
        return Diagnosis(server.name, cause, remedies.REPLACE_TUNNEL)
    if server.service:
        remedy = "Correct api_addr in its configuration, and restart it"
    else:
        remedy = "Restart it with the inventory's address"
    return Diagnosis(server.name, cause, remedy, [playbook("rolling_restart")])


def wrong_api_addr(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that advertises an API address at which no client can reach it."""
    address, may_work = _advertised(evidence, server)
    return None if may_work else _wrong_api_addr(server, address, "which does not lead to it")


def unreachable_api_addr(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find an advertised API address that this controller cannot reach.

    It may be right for clients in another network.
    """
    address, may_work = _advertised(evidence, server)
    if not address or not may_work:
        return None
    return _wrong_api_addr(server, address, "which this controller cannot reach")._replace(commands=())


def clock_skew(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server whose clock differs from the others.

    Tokens and leases would expire early or late after a failover.
    """
    offsets = [node.clock_offset for node in evidence.nodes if node.clock_offset is not None]
    if server.node.clock_offset is None or max(offsets) - min(offsets) <= MAX_CLOCK_SKEW_S:
        return None
    # The controller breaks a tie.
    if len(offsets) % 2 == 0:
        offsets.append(0)
    skew = server.node.clock_offset - statistics.median(offsets)
    if abs(skew) <= MAX_CLOCK_SKEW_S / 2:
        return None
    direction = "ahead of" if skew > 0 else "behind"
    cause = f"the clock of {server.label} is {abs(skew):.0f} seconds {direction} the others"
    return Diagnosis(server.name, cause, "Synchronise it with NTP", [on_host(server.name, "timedatectl set-ntp true")])


def controller_clock(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a controller whose clock differs from that of every server. It dates certificates and snapshots."""
    offsets = [node.clock_offset for node in evidence.nodes if node.clock_offset is not None]
    nearest = min(offsets, key=abs, default=0)
    if abs(nearest) > MAX_CLOCK_SKEW_S:
        direction = "behind" if nearest > 0 else "ahead of"
        cause = f"the clock of this controller is {abs(nearest)} seconds {direction} the servers"
        yield Diagnosis("", cause, "Synchronise it and the servers with NTP. It dates new certificates and snapshots")


def mixed_versions(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find servers with different versions, which an interrupted upgrade leaves behind."""
    versions: dict[str, list[str]] = {}
    for server in evidence.servers:
        is_in_cluster = server.node.initialized and not server.node.removed and not evidence.is_foreign(server)
        if server.node.version and is_in_cluster:
            versions.setdefault(without_packaging(server.node.version), []).append(server.name)
    if len(versions) > 1:
        groups = [f"{version} on {', '.join(names)}" for version, names in versions.items()]
        cause = "the servers run different versions: " + "; ".join(groups)
        if evidence.managed:
            yield Diagnosis("", cause, "Upgrade the remaining servers", [playbook("upgrade")])
        else:
            yield Diagnosis(
                "",
                cause,
                "Install the newest of them on every host, and restart the servers",
                [playbook("rolling_restart")],
            )


def frequent_elections(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a leader that keeps changing. A single recent election is normal after a build or a restart."""
    observed = evidence.observed
    is_recent = observed.leader_age is not None and observed.leader_age < RECENT_ELECTION_S
    if is_recent and (observed.lost_elections or 0) >= MANY_LOST_ELECTIONS:
        yield Diagnosis(
            "",
            f"the leader changes often: it was elected {observed.leader_age:.0f} seconds ago, and has lost leadership "
            f"{observed.lost_elections} times since it started",
            "Look for slow disks, busy processors and packet loss between the servers",
        )


def token_expiring(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a token that will stop working soon, however often it is used."""
    ttl = evidence.observed.token_ttl
    if ttl is not None and ttl < TOKEN_WARNING_S:
        cause = f"the token of this run expires on {utc_time(evidence.observed.time + ttl)}"
        yield Diagnosis(
            "",
            cause,
            "For scheduled jobs, use a periodic token, which each run renews (docs/operate/tokens-and-policies.md)",
        )


def many_leases(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find so many leases that unsealing and failover become slow."""
    if evidence.observed.leases >= MANY_LEASES:
        remedy = (
            "Find the client that keeps logging in, shorten its TTL, and revoke its leases with lease revoke -prefix"
        )
        yield Diagnosis("", f"the cluster has {evidence.observed.leases} leases", remedy)


def _snapshot_remedy(evidence: Evidence) -> tuple[str, list[Command]]:
    """Return the advice and the command for a snapshot job that stores nothing."""
    unit = f"holdfast-snapshot-{file_safe(evidence.controller.cluster_name)}"
    advice = f"Correct the cause, and run the job again. Its log is on the leader's host: journalctl -u '{unit}*'"
    if evidence.controller.has_schedule or not evidence.has_inventory:
        return advice, [playbook("snapshot_schedule")]
    return (
        f"{advice}. This inventory has no holdfast_snapshot_schedule: set it, or delete the secret {record.PATH} if "
        "no job runs",
        [],
    )


def snapshot_overdue(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find scheduled snapshots that have stopped or never began.

    Their age is measured by the leader's clock, which has dated them.
    """
    job = evidence.observed.snapshots
    if job is None:
        return
    now = evidence.observed.time
    leaders = [node for node in evidence.nodes if node.is_leader]
    if leaders:
        now += leaders[0].clock_offset or 0
    if not job.every:
        if evidence.controller.has_schedule:
            cause = "the inventory has holdfast_snapshot_schedule, but no snapshot job has reported to this cluster"
            yield Diagnosis("", cause, "Install the job", [playbook("snapshot_schedule")])
    elif evidence.controller.snapshot_target not in ("", job.target):
        cause = (
            f"the snapshots go to {job.target}, but a restore would look in {evidence.controller.snapshot_target}, "
            "as the inventory says"
        )
        yield Diagnosis(
            "", cause, "Correct the inventory, or move the job to its target", [playbook("snapshot_schedule")]
        )
    elif job.is_ahead(now):
        cause = (
            f"the last snapshot in {job.target} is dated {utc_time(job.stored)}, so a clock is or was wrong, and its "
            "age is unknown"
        )
        yield Diagnosis("", cause, *_snapshot_remedy(evidence))
    elif job.is_overdue(now):
        cause = f"no snapshot has been stored in {job.target}"
        if job.stored:
            cause += f" since {utc_time(job.stored)}, although one is due every {job.every} seconds"
        if job.error:
            error = f"The job's error: {job.error}"
        else:
            error = "The job has reported no error, so its timer or token may be gone"
        yield Diagnosis("", f"{cause}. {error}", *_snapshot_remedy(evidence))


def snapshot_failing(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a snapshot job whose last run has failed."""
    job = evidence.observed.snapshots
    if job and job.every and job.error:
        yield Diagnosis("", f"the last run of the snapshot job failed: {job.error}", *_snapshot_remedy(evidence))


def snapshot_job_missing(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a voter whose host would store no snapshot. Leave a job that has never run to snapshot_overdue."""
    job = evidence.observed.snapshots
    fault = server.report.snapshot_job_fault
    if not fault or not server.may_lead or (job and not job.every):
        return None
    cause = f"{server.name} would store no snapshot as the leader: {fault}"
    return Diagnosis(server.name, cause, "Set up its job", [playbook("snapshot_schedule")])


def later_history(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find the snapshots of a recovered or rebuilt copy of the running cluster."""
    for history_id, place in evidence.controller.descendants.items():
        pattern = shlex.quote(f"*-{evidence.observed.cluster_id[:ID_LENGTH]}-{history_id}*")
        command = f"rclone delete {shlex.quote(place)} --max-depth 1 --include {pattern}"
        if place.startswith("/"):
            command = f"find -H {shlex.quote(place)} -maxdepth 1 -name {pattern} -delete"
        cause = (
            f"{place} has the history {history_id} of a recovered or rebuilt copy of this cluster, and a rebuild would "
            "take its snapshots"
        )
        remedy = (
            "If clients use that copy, these servers are the old side. Only if it is abandoned, as after a rehearsal, "
            f"delete its files: {command}"
        )
        if doubt := evidence.controller.history_doubt:
            cause = f"a rebuild would take the snapshots of the history {history_id} in {place}, but {doubt}"
            remedy = "Keep its files, which may be this cluster's. See docs/reference/histories.md"
        yield Diagnosis("", cause, remedy)


def standby_reads(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find standbys of OpenBao that answer reads themselves, unless the user has chosen that."""
    settings_by_url = {server.node.url: server.expected.standby_setting for server in evidence.servers}
    reading_urls = [url for url, probe in evidence.observed.probes.items() if probe.serves_reads]
    # A member that is not in the inventory is assumed to have the same setting as the others.
    default = "false" if "false" in settings_by_url.values() else ""
    values = {settings_by_url.get(url, default) for url in reading_urls} - {"false"}
    if not values:
        return
    if evidence.managed:
        remedy = "Run the playbook build, which restarts them with disable_standby_reads. `false` accepts the risk"
    elif values == {"true"}:
        remedy = (
            "Restart them with `disable_standby_reads = true`. OpenBao 2.5 and 2.6 ignore it if a server has several "
            "configuration files"
        )
    else:
        remedy = (
            "Add `disable_standby_reads = true` to each server's configuration, and restart it. `false` accepts the "
            "risk"
        )
    if own_seals := list(evidence.observed.own_seals):
        remedy = (
            "Choose a value for disable_standby_reads. `false` accepts the risk. `true` removes it, but each change of "
            f"leader then seals {namespaces.describe(own_seals)}"
        )
    elif not evidence.observed.has_all_seals:
        remedy += ". With `true`, each change of leader seals any namespace that has its own seal"
    cause = "OpenBao's standbys answer reads, so one that was away can serve old secrets and withdrawn permissions"
    yield Diagnosis("", cause, remedy)
