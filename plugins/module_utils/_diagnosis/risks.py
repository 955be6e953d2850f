# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for faults that a running cluster hides until later, such as an expiring certificate. No I/O."""

from __future__ import annotations

import math
import statistics
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint
from ansible_collections.holdfast.raft.plugins.module_utils._backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._backup.names import file_safe
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis import remedies
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.evidence import Evidence, ServerFacts, Validity
from ansible_collections.holdfast.raft.plugins.module_utils._diagnosis.finding import Command, Fault, on_host, playbook
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST

DAY_S = 86400
CERTIFICATE_WARNING_S = 14 * DAY_S
CERTIFICATE_WARNING_SHARE = 0.2  # of a short lifetime; ACME clients renew when a third is left
CA_WARNING_S = 30 * DAY_S
CRL_WARNING_S, CRL_WARNING_SHARE = 6 * 3600, 0.1  # By default, auto_rebuild renews a CRL 12 hours before its end.
MAX_CLOCK_SKEW_S = 10
RECENT_ELECTION_S = 300
MANY_LOST_ELECTIONS = 3
TOKEN_WARNING_S = 7 * DAY_S
MANY_LEASES = 256_000  # the number at which OpenBao and Vault log a warning
LOCAL_HOSTS = ("127.", "localhost", "::1")


def _date(moment: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(moment))


def seal_failing(_evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find an unsealed server whose auto-unseal no longer works. It would stay sealed after a restart."""
    if not server.unsealed or not server.node.seal_warning:
        return None
    return Fault(
        server.name,
        f"{server.label}: {server.node.seal_warning}",
        "Repair the key service or its credentials before any server restarts. New credentials in the configuration "
        "need a restart",
        [playbook("rolling_restart", "only after the configuration has new credentials", force="true")],
    )


def wrong_keys(evidence: Evidence) -> t.Iterator[Fault]:
    """Find stored keys that do not belong to the cluster."""
    controller = evidence.controller
    if controller.wrong_keys:
        hint = f". Keys from before a rekey or a restore are in {controller.old_keys}" if controller.old_keys else ""
        cause = f"the cluster does not accept {' and '.join(controller.wrong_keys)}, so it could not be recovered"
        yield Fault("", cause, f"Restart no server. Put the valid keys there{hint}")


def certificate_not_loaded(_evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find a server that presents an older certificate than the one in its file."""
    served, stored = server.probe.certificate_expiry, server.report.certificate_expiry
    if served is None or stored is None or stored <= served:
        return None
    cause = f"{server.label} has not loaded its new certificate, and presents one that expires on {_date(served)}"
    return Fault(server.name, cause, "Reload the server", [remedies.systemctl(server, "reload")])


def certificate_expiring(evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find a certificate that expires soon."""
    expiry, days = server.probe.certificate_expiry, evidence.controller.certificate_days
    default = min(CERTIFICATE_WARNING_S, CERTIFICATE_WARNING_SHARE * (server.probe.certificate_lifetime or math.inf))
    if expiry is None or expiry - evidence.observed.time > (default if days is None else days * DAY_S):
        return None
    cause = f"the certificate of {server.label} expires on {_date(expiry)}"
    return Fault(server.name, cause, *remedies.renew_certificate(evidence, server))


def certificate_not_installed(_evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find a managed server that presents an older certificate than the one on the controller."""
    served, issued = server.probe.certificate_expiry, server.expected.certificate_expiry
    if served is None or issued is None or issued <= served:
        return None
    cause = f"{server.label} does not use its new certificate yet, and presents one that expires on {_date(served)}"
    return Fault(server.name, cause, "Install and load it", [playbook("build")])


def _ending(evidence: Evidence, kind: str, seconds: float, share: float) -> t.Iterator[tuple[Validity, str]]:
    """Yield the CAs or CRLs that have neither `seconds` nor that `share` of their lifetime left, each with a text that
    says so.
    """
    now = evidence.observed.time
    for one in evidence.observed.validities:
        if one.kind == kind and one.end - now <= min(seconds, share * (one.end - one.start)):
            yield (
                one,
                f"{one.mount}issuer/{one.issuer} {'expired' if one.end <= now else 'expires'} on {_date(one.end)}",
            )


def ca_expiring(evidence: Evidence) -> t.Iterator[Fault]:
    """Find issuers in PKI mounts that expire soon or have expired."""
    for ca, text in _ending(evidence, "ca", CA_WARNING_S, CERTIFICATE_WARNING_SHARE):
        remedy = (
            f"Set up a new issuer, and name it in {ca.mount}config/issuers. Delete the old one when it has expired "
            "(docs/pki.md)"
        )
        yield Fault("", f"the CA {text}", remedy)


def crl_expiring(evidence: Evidence) -> t.Iterator[Fault]:
    """Find CRLs that were not renewed. A client that checks an expired one rejects every certificate of its CA."""
    expired = {(ca.mount, ca.issuer) for ca, _text in _ending(evidence, "ca", 0, 0)}
    for crl, text in _ending(evidence, "crl", CRL_WARNING_S, CRL_WARNING_SHARE):
        if (crl.mount, crl.issuer) not in expired:
            lasting = (
                "look for the cause in the leader's log"
                if evidence.product == HOLDFAST.name
                else f"set auto_rebuild in {crl.mount}config/crl"
            )
            yield Fault("", f"the CRL of {text}", f"Read {crl.mount}crl/rotate to renew it, and {lasting}")


def _advertised(evidence: Evidence, server: ServerFacts) -> tuple[str, bool]:
    """Return the API address that a server advertises if that does not work from here, and whether it can work
    anywhere.
    """
    address = server.member.api_address.rstrip("/") if server.member and server.unsealed else ""
    if not address or address == server.node.url:
        return "", True
    host, probe = endpoint(address)[0], evidence.observed.probes.get(address)
    only_local = host.startswith(LOCAL_HOSTS) and not endpoint(server.node.url)[0].startswith(LOCAL_HOSTS)
    wrong_scheme = (
        endpoint(address) == endpoint(server.node.url)
        and address.partition(":")[0] != server.node.url.partition(":")[0]
    )
    if only_local or wrong_scheme or host in ("0.0.0.0", "::") or (probe and probe.port == "refused"):
        return address, False
    return (address if probe and probe.port == "silent" else ""), True


def _wrong_api_addr(server: ServerFacts, address: str, reason: str) -> Fault:
    return Fault(
        server.name,
        f"{server.label} advertises the API address {address}, {reason}. Clients are redirected there while it is the "
        "leader",
        "Correct api_addr in its configuration, and restart it"
        if server.service
        else "Restart it with the inventory's address",
        [playbook("rolling_restart")],
    )


def wrong_api_addr(evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find a server that advertises an API address at which no client can reach it."""
    address, may_work = _advertised(evidence, server)
    return None if may_work else _wrong_api_addr(server, address, "which does not lead to it")


def unreachable_api_addr(evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find an advertised API address that this controller cannot reach.

    It may be right for clients in another network.
    """
    address, may_work = _advertised(evidence, server)
    return (
        _wrong_api_addr(server, address, "which this controller cannot reach")._replace(commands=())
        if address and may_work
        else None
    )


def clock_skew(evidence: Evidence, server: ServerFacts) -> Fault | None:
    """Find a server whose clock differs from the others.

    Tokens and leases would expire early or late after a failover.
    """
    offsets = [node.clock_offset for node in evidence.nodes if node.clock_offset is not None]
    if server.node.clock_offset is None or max(offsets) - min(offsets) <= MAX_CLOCK_SKEW_S:
        return None
    # The controller breaks a tie.
    skew = server.node.clock_offset - statistics.median(offsets if len(offsets) % 2 else [*offsets, 0])
    if abs(skew) <= MAX_CLOCK_SKEW_S / 2:
        return None
    cause = f"the clock of {server.label} is {abs(skew):.0f} seconds {'ahead of' if skew > 0 else 'behind'} the others"
    return Fault(server.name, cause, "Synchronise it with NTP", [on_host(server.name, "timedatectl set-ntp true")])


def mixed_versions(evidence: Evidence) -> t.Iterator[Fault]:
    """Find servers with different versions, which an interrupted upgrade leaves behind."""
    versions: dict[str, list[str]] = {}
    for server in evidence.servers:
        if (
            server.node.version
            and server.node.initialized
            and not server.node.removed
            and not evidence.is_foreign(server)
        ):
            versions.setdefault(server.node.version, []).append(server.name)
    if len(versions) > 1:
        cause = "the servers run different versions: " + "; ".join(
            f"{key} on {', '.join(names)}" for key, names in versions.items()
        )
        if evidence.managed:
            yield Fault("", cause, "Upgrade the remaining servers", [playbook("upgrade")])
        else:
            yield Fault(
                "",
                cause,
                "Install the newest of them on every host, and restart the servers",
                [playbook("rolling_restart")],
            )


def frequent_elections(evidence: Evidence) -> t.Iterator[Fault]:
    """Find a leader that keeps changing. A single recent election is normal after a build or a restart."""
    observed = evidence.observed
    if (
        observed.leader_age is not None
        and observed.leader_age < RECENT_ELECTION_S
        and observed.lost_elections >= MANY_LOST_ELECTIONS
    ):
        yield Fault(
            "",
            f"the leader changes often: it was elected {observed.leader_age:.0f} seconds ago, and has lost leadership "
            f"{observed.lost_elections} times since it started",
            "Look for slow disks, busy processors and packet loss between the servers",
        )


def token_expiring(evidence: Evidence) -> t.Iterator[Fault]:
    """Find a token that will stop working soon, however often it is used."""
    ttl = evidence.observed.token_ttl
    if ttl is not None and ttl < TOKEN_WARNING_S:
        cause = f"the token of this run expires on {_date(evidence.observed.time + ttl)}"
        yield Fault(
            "", cause, "For scheduled jobs, use a periodic token, which each run renews (docs/tokens-and-policies.md)"
        )


def many_leases(evidence: Evidence) -> t.Iterator[Fault]:
    """Find so many leases that unsealing and failover become slow."""
    if evidence.observed.leases >= MANY_LEASES:
        remedy = (
            "Find the client that keeps logging in, shorten its TTL, and revoke its leases with lease revoke -prefix"
        )
        yield Fault("", f"the cluster has {evidence.observed.leases} leases", remedy)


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


def snapshot_overdue(evidence: Evidence) -> t.Iterator[Fault]:
    """Find scheduled snapshots that have stopped or never began.

    The leader's clock counts, since it gave them their times.
    """
    known = evidence.observed.snapshots
    if known is None:
        return
    now = evidence.observed.time + next((node.clock_offset or 0 for node in evidence.nodes if node.is_leader), 0)
    if not known.every:
        if evidence.controller.has_schedule:
            cause = "the inventory has holdfast_snapshot_schedule, but no snapshot job has reported to this cluster"
            yield Fault("", cause, "Install the job", [playbook("snapshot_schedule")])
    elif evidence.controller.snapshot_target not in ("", known.target):
        cause = (
            f"the snapshots go to {known.target}, but a restore would look in {evidence.controller.snapshot_target}, "
            "as the inventory says"
        )
        yield Fault("", cause, "Correct the inventory, or move the job to its target", [playbook("snapshot_schedule")])
    elif known.is_ahead(now):
        cause = (
            f"the last snapshot in {known.target} is dated {_date(known.stored)}, so a clock is or was wrong, and its "
            "age is unknown"
        )
        yield Fault("", cause, *_snapshot_remedy(evidence))
    elif known.is_overdue(now):
        cause = f"no snapshot has been stored in {known.target}"
        if known.stored:
            cause += f" since {_date(known.stored)}, although one is due every {known.every} seconds"
        error = (
            f"The job's error: {known.error}"
            if known.error
            else "The job has reported no error, so its timer or token may be gone"
        )
        yield Fault("", f"{cause}. {error}", *_snapshot_remedy(evidence))


def snapshot_failing(evidence: Evidence) -> t.Iterator[Fault]:
    """Find a snapshot job whose last run has failed."""
    known = evidence.observed.snapshots
    if known and known.every and known.error:
        yield Fault("", f"the last run of the snapshot job failed: {known.error}", *_snapshot_remedy(evidence))
