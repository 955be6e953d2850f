# SPDX-License-Identifier: GPL-3.0-or-later
"""An in-memory cluster that responds like OpenBao 2.6 over real TLS.

test_fake_cluster.py compares it with recordings, and tests/servers/test_fakes.py with running servers of each product.

It implements only the endpoints that the modules use: init, seal, join, membership, autopilot, leadership and
snapshots. Tests inject faults by setting attributes.
"""

from __future__ import annotations

import base64
import dataclasses
import datetime
import io
import json
import math
import pathlib
import tarfile
import time
import typing as t
import uuid

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate as pki_certificate
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_clock import Clock
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal, archive, record
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub, Request, server_context

Reply = tuple[int, t.Any]
NON_VOTERS = "autopilot/non-voters"
RAFT = "sys/storage/raft"


def make_tls(directory: pathlib.Path) -> pathlib.Path:
    now = datetime.datetime.now(datetime.timezone.utc)
    ca = (str(directory / "ca.pem"), str(directory / "ca.key"))
    pki_certificate.issue(
        pki_certificate.CertificatePaths(*ca, "", ""), pki_certificate.CertificateSpec("ca", "test CA", (), 30, 1), now
    )
    for name, names in (("server", ("DNS:localhost", "IP:127.0.0.1")), ("named", ("DNS:holdfast.test",))):
        place = pki_certificate.CertificatePaths(str(directory / f"{name}.pem"), str(directory / f"{name}.key"), *ca)
        pki_certificate.issue(place, pki_certificate.CertificateSpec("server", name, names, 30, 1), now)
    return directory


@dataclasses.dataclass
class Member:
    address: str
    voter: bool = False
    permanent: bool = False
    healthy: bool = True
    rounds: int = 2  # Configuration reads until a learner becomes a voter.
    last_index: int = 10
    hidden: int = 0  # Autopilot state reads until the member is listed.


class FakeCluster:
    """The state that a cluster's servers share."""

    registry: t.ClassVar[dict[str, FakeCluster]] = {}

    def __init__(self, shares: int, threshold: int) -> None:
        self.cluster_id = str(uuid.uuid4())
        self.registry[self.cluster_id] = self
        self.key_id, self.threshold = self.cluster_id, threshold
        self.seal = Seal.make(shares, threshold)
        self.shares = self.seal.shares
        self.token = f"s.{uuid.uuid4().hex[:24]}"
        self.newer_tokens: set[str] = set()  # Tokens that a restore removes.
        self.about_token: dict[str, t.Any] = {}  # The response of auth/token/lookup-self, if the policy allows it.
        self.members: dict[str, Member] = {}
        self.leader = ""
        self.index = 10
        self.state = self.seal.state()
        self.autopilot = {
            "cleanup_dead_servers": False,
            "dead_server_last_contact_threshold": "24h0m0s",
            "last_contact_threshold": "10s",
            "max_trailing_logs": 1000,
            "min_quorum": 0,
            "server_stabilization_time": "10s",
        }
        self.former: list[str] = []  # Previous keys.
        self.holdfast = False  # False imitates OpenBao.
        self.vault = False
        self.standby_reads = False  # False imitates OpenBao with disable_standby_reads.
        self.forgetful = False  # If set, sys/ha-status omits sealed servers, as it really does after a few seconds.
        self.without_heartbeats: set[str] = set()  # Members that sys/ha-status omits, although they are unsealed.
        self.silent_readings = 0  # The remaining number of 404 responses from autopilot/state.
        self.transferable = True
        self.format = 1  # The data format that holdfast writes.
        self.widened: list[dict[str, t.Any]] = []  # The policies that gain rights with the next format.
        self.authorities = [{"sha256": "0" * 64, "not_before": "2026-01-01T00:00:00Z"}]  # The cluster port's CAs.
        self.policies: dict[str, str] = {}
        self.capabilities = ["root"]  # The response of sys/capabilities-self for every path.
        self.asked_for_capabilities = False
        self.denied: set[str] = set()  # Paths that the token's policies deny.
        self.authorized: list[tuple[str, str]] = []  # Requests that had a valid token.
        self.calls: list[str] = []
        # Seconds between the response to a restore and its start. OpenBao and Vault restore in the background.
        self.restore_delay = 0.0
        self.dr_tokens: list[str] = []  # DR operation tokens that were sent with removals.

    def replace_shares(self) -> list[str]:
        """Rekey the cluster and return the old unseal keys."""
        old = FakeCluster.__new__(FakeCluster)
        old.__dict__.update(self.__dict__)
        self.registry[old.key_id] = old
        self.former.append(old.key_id)
        self.key_id, self.seal = str(uuid.uuid4()), Seal.make(len(self.shares), self.threshold)
        self.shares, self.registry[self.key_id] = self.seal.shares, self
        return old.shares

    def reading(self) -> None:
        """Advance autopilot by one round. Each read counts as a round."""
        for member in self.members.values():
            if not member.voter and not member.permanent and member.healthy:
                member.rounds -= 1
                member.voter = member.rounds <= 0

    def non_voter_record(self) -> bytes:
        """Return the record in which OpenBao lists its non-voters. It comes first in a snapshot."""
        marks = {node_id: True for node_id, member in self.members.items() if member.permanent}
        if not marks or self.holdfast or self.vault:
            return b""
        return record(NON_VOTERS, json.dumps(marks).encode())

    def restore_non_voters(self, state: bytes) -> bytes:
        """Take OpenBao's non-voters from a snapshot's state, and return the rest of that state."""
        if self.holdfast or self.vault:
            return state
        marks = b"{}"
        if NON_VOTERS.encode() in state:
            marks = state[state.index(b"{") : state.index(b"}") + 1]
        for node_id, member in self.members.items():
            member.permanent = node_id in json.loads(marks)
            if member.permanent and node_id != self.leader:
                member.voter = False
        return state.removeprefix(record(NON_VOTERS, marks))

    def elect(self) -> None:
        others = [i for i, m in self.members.items() if m.voter and m.healthy and i != self.leader]
        if others and self.transferable:
            self.leader = others[0]


class FakeNode:
    """A fake server. Tests may change its attributes while it runs."""

    def __init__(self, lab: Lab, node_id: str, certificate: str = "server", mutual: bool = False) -> None:
        self.lab, self.node_id = lab, node_id
        self.cluster: FakeCluster | None = None
        self.sealed, self.pending, self.removed = True, False, False
        self.given: list[str] = []
        self.requests: list[tuple[str, str]] = []
        self.responses: dict[str, Reply] = {}  # These replace the usual responses, by path.
        self.seal_type = "shamir"
        # How often seal-status still reports sealed after the last key, like a joining server without data.
        self.sealed_reads = 0
        self.announces = ""  # A cluster address at which it does not listen, so that it never receives the data.
        self.loses_non_voter = True  # OpenBao does this with a Shamir seal.
        self.rounds, self.hidden = 2, 0  # Initial values for its Member after it joins.
        self.extensions = True  # If set, the server supports promote and demote.
        # False imitates OpenBao, which lacks join-status and rejects an address combined with auto_join.
        self.holdfast = False
        self.trying = 0  # The number of attempts of a background join, or 0 if there is none.
        self.joins: list[dict[str, t.Any]] = []  # The join requests that it received.
        self.delay = 0.0  # A direct request with a shorter timeout fails, without a real wait.
        self.timeouts: list[float] = []  # The timeouts of those requests.
        self.redirect_to = ""
        self.standby_reads = False  # It answers reads as a standby, even if the cluster's other servers do not.
        self.stale = False  # It answers from the state before a restore.
        self.damage = ""  # A problem of its snapshot file, which it cannot repair.
        self.version = "2.0.0-HEAD"
        self.repairs = 0
        self.file_bytes = 4096
        self.verifying = 0.0  # The number of requests before a verification of its files ends.
        self.cut_download = False
        self.drop_init_answer = False
        self.stuck_at: float = math.inf  # The last log index that it receives.
        self.after_force_unsealable = 0  # How often it rejects the snapshot's keys before accepting them.
        self.is_direct = certificate == "server" and not mutual  # See direct_requests.py.
        self.server = HttpStub(self._serve, server_context(lab.tls, certificate, mutual))
        self.port = self.server.server_port
        self.url = self.server.url
        self.address = f"127.0.0.1:{self.port + 1}"

    @property
    def initialized(self) -> bool:
        return self.cluster is not None

    @property
    def leads(self) -> bool:
        return bool(self.cluster and not self.sealed and self.cluster.leader == self.node_id)

    @property
    def forwards(self) -> bool:
        cluster = self.cluster
        if cluster is None or self.sealed or self.leads:
            return False
        return not (cluster.holdfast or cluster.standby_reads or self.standby_reads)

    def stop(self) -> None:
        self.is_direct = False
        self.server.stop()

    # Request handlers

    def _serve(self, request: Request) -> tuple[int, bytes, dict[str, str]]:
        return self.respond(request.command, request.path.partition("?")[0], request.headers, request.body)

    def respond(self, method: str, path: str, headers: t.Any, raw: bytes) -> tuple[int, bytes, dict[str, str]]:
        """Return the status, the body and the headers of the response. The status 0 closes the connection."""
        if self.redirect_to:
            return 307, b"", {"Location": self.redirect_to + path}
        lacks_token = path != "/v1/sys/internal/ui/mounts" and "X-Vault-Token" not in headers
        if (self.forwards or lacks_token) and "X-Vault-No-Request-Forwarding" in headers:
            return 307, b"", {"Location": self.leader()["leader_address"] + path}
        status, body = self.answer(method, path[len("/v1/") :], headers.get("X-Vault-Token", ""), raw)
        if status == 307:
            return 307, b"", {"Location": body}
        if isinstance(body, bytes):
            sent = body[: len(body) // 2] if self.cut_download else body
            return 200, sent, {"Content-Type": "application/gzip"}
        return status, _encode(status, body), {"Content-Type": "application/json"}

    def answer(self, method: str, path: str, token: str, raw: bytes) -> Reply:
        self.requests.append((method, path))
        if path in self.responses:
            return self.responses[path]
        body = json.loads(raw) if raw[:1] == b"{" else {}
        self.lab.secrets.update(filter(None, (token, body.get("key"))))
        update = method in ("PUT", "POST")
        if path == "sys/seal-status":
            return 200, self.seal_status()
        if path == "sys/health":
            return 200, self.health()
        if path == "sys/init":
            return self.init(body) if update else (200, {"initialized": self.initialized})
        if path == "sys/unseal":
            return self.unseal(body)
        if path == f"{RAFT}/join":
            return self.join(body)
        if path == f"{RAFT}/join-status" and self.holdfast:
            return 200, self.join_status()
        if self.cluster is None or self.sealed:
            return 503, ["Vault is sealed"]
        if path == "sys/leader":
            return 200, self.leader()
        if token != self.cluster.token and token not in self.cluster.newer_tokens:
            return 403, ["permission denied"]
        if path == "sys/capabilities-self":  # The default policy allows this.
            self.cluster.asked_for_capabilities = True
            if not self.cluster.capabilities:
                return 403, ["permission denied"]
            return 200, {
                asked: ["deny"] if asked in self.cluster.denied else self.cluster.capabilities
                for asked in body["paths"]
            }
        if path in self.cluster.denied:
            return 403, ["permission denied"]
        self.cluster.authorized.append((method, path))
        if path.startswith("sys/policies/acl/"):
            return self._policy(method, path.rsplit("/", 1)[1], body)
        return self.routed(update, path, body, raw)

    def _policy(self, method: str, name: str, body: dict[str, t.Any]) -> Reply:
        assert self.cluster is not None
        policies = self.cluster.policies
        if method == "GET":
            return (200, {"data": {"name": name, "policy": policies[name]}}) if name in policies else (404, [])
        if method == "DELETE":
            policies.pop(name, None)
        else:
            policies[name] = body["policy"]
        return 204, None

    def seal_status(self) -> dict[str, t.Any]:
        cluster = self.cluster
        if self.pending and self.seal_type != "shamir":
            self.sealed_reads -= 1
            if self.sealed_reads < 0:
                self._open()  # It unseals itself once it has the data.
        sealed = self.sealed
        if not self.sealed and self.sealed_reads > 0:
            self.sealed_reads -= 1
            sealed = True
        status: dict[str, t.Any] = {"type": self.seal_type, "initialized": self.initialized, "sealed": sealed}
        shares = FakeCluster.registry[cluster.key_id].shares if cluster else []
        status.update(t=cluster.threshold if cluster else 0, n=len(shares), progress=len(self.given))
        status.update(nonce="nonce" if self.given else "", recovery_seal=False, version=self.version, commit_date="")
        status.update(migration=False, storage_type="raft")
        if cluster and not sealed:
            status.update(cluster_name="fake", cluster_id=cluster.cluster_id)
        if self.removed or self.holdfast or (cluster and cluster.holdfast):
            status["removed_from_cluster"] = self.removed
        if cluster and cluster.vault:
            del status["commit_date"]
            status["removed_from_cluster"] = self.removed
        return status

    def health(self) -> dict[str, t.Any]:
        return {
            "initialized": self.initialized,
            "sealed": self.sealed,
            "standby": not self.leads,
            "replication_performance_mode": "unknown" if self.sealed else "primary",
            "replication_dr_mode": "unknown" if self.sealed else "disabled",
            "server_time_utc": int(time.time()),
            "version": self.version,
        }

    def leader(self) -> dict[str, t.Any]:
        assert self.cluster is not None
        lead = self.lab.nodes.get(self.cluster.leader)
        status: dict[str, t.Any] = {"ha_enabled": True, "leader_address": lead.url if lead else ""}
        status["leader_cluster_address"] = f"https://{lead.address}" if lead else ""
        status.update(
            raft_committed_index=self.cluster.index, raft_applied_index=min(self.cluster.index, self.stuck_at)
        )
        return {**status, **({"is_self": True, "active_time": "2026-11-24T00:00:00Z"} if self.leads else {})}

    def init(self, body: dict[str, t.Any]) -> Reply:
        if self.cluster is not None:
            return 400, ["Vault is already initialized"]
        if body.get("secret_threshold", 0) > body.get("secret_shares", 0):
            return 400, ["invalid seal configuration: threshold cannot be larger than shares"]
        self.cluster = FakeCluster(body["secret_shares"], body["secret_threshold"])
        self.cluster.members[self.node_id] = Member(self.address, voter=True)
        keys = [base64.b64decode(share).hex() for share in self.cluster.shares]
        reply = {"keys": keys, "keys_base64": self.cluster.shares, "root_token": self.cluster.token}
        return (0, None) if self.drop_init_answer else (200, reply)

    def unseal(self, body: dict[str, t.Any]) -> Reply:
        if self.cluster is None:
            return 400, ["Vault is not initialized"]
        if body.get("reset"):
            self.given = []
            return (200, self.seal_status()) if self.sealed else (400, ["vault is unsealed"])
        if not self.sealed:
            return 200, self.seal_status()
        if body["key"] not in self.given:
            self.given.append(body["key"])
        if len(self.given) < self.cluster.threshold:
            return 200, self.seal_status()
        given, self.given = self.given, []
        right = all(share in FakeCluster.registry[self.cluster.key_id].shares for share in given)
        if not right or self.after_force_unsealable > 0:
            self.after_force_unsealable -= 1
            if self.pending:
                return 500, ["error decrypting challenge: cipher: message authentication failed"]
            return 400, ["unable to retrieve stored keys: invalid key: failed to decrypt keys from storage"]
        if self.announces and not self.pending:
            return 500, ["failed to create cipher: crypto/aes: invalid key size 0"]
        self._open()
        return 200, self.seal_status()

    def _open(self) -> None:
        assert self.cluster is not None
        if self.pending:
            for node_id, member in list(self.cluster.members.items()):
                if member.address == (self.announces or self.address):
                    del self.cluster.members[node_id]
        if self.announces:
            self.pending = False
            self.cluster.members[self.node_id] = Member(self.announces, healthy=False, rounds=10**9, last_index=0)
            return
        self.sealed = self.stale = False
        if self.pending:
            self.pending = False
            permanent = self.non_voter and not self.loses_non_voter
            self.cluster.members[self.node_id] = Member(
                self.address, permanent=permanent, rounds=self.rounds, hidden=self.hidden
            )
        if not self.cluster.leader:
            self.cluster.leader = self.node_id

    def join_status(self) -> dict[str, t.Any]:
        if not self.trying:
            status = {"pending": False, "since": None, "attempts": 0, "candidates": []}
            if self.sealed and self.cluster and not self.removed:
                has_leader = self.stuck_at >= self.cluster.index
                status.update(has_leader=has_leader, raft_applied_index=min(self.cluster.index, self.stuck_at))
            return status
        self.trying += 1
        candidates = [
            {"address": "10.0.0.9:8200", "class": "no_answer"},
            {"address": "10.0.0.8:8200", "class": "sealed"},
        ]
        return {"pending": True, "since": "2026-11-26T13:40:01Z", "attempts": self.trying, "candidates": candidates}

    def join(self, body: dict[str, t.Any]) -> Reply:
        self.joins.append(body)
        if self.cluster is not None and not self.pending:
            return 200, {"joined": True}
        lead = next((n for n in self.lab.nodes.values() if n.url == body.get("leader_api_addr")), None)
        both = bool(body.get("leader_api_addr") and body.get("auto_join")) and not self.holdfast
        if lead is None or lead.cluster is None or lead.sealed or both:
            if body.get("retry"):
                self.trying = 1
                return 200, {"joined": False}
            said = f": {body['auto_join']}" if self.holdfast and "auto_join" in body else ""
            return 500, [f"failed to join raft cluster: failed to get raft challenge{said}"]
        self.trying = 0
        self.cluster, self.pending, self.non_voter = lead.cluster, True, bool(body.get("non_voter"))
        return 200, {"joined": not body.get("retry")}

    def routed(self, update: bool, path: str, body: dict[str, t.Any], raw: bytes) -> Reply:
        assert self.cluster is not None
        cluster = self.cluster
        if path.startswith("cubbyhole/"):
            cluster.index += 1
            return 204, None
        if path == f"{RAFT}/verify" and cluster.holdfast:
            return 200, {"data": self._verification(update)}
        if update:
            cluster.calls.append(path.rsplit("/", 1)[-1] + (f" {body['server_id']}" if "server_id" in body else ""))
        if path == f"{RAFT}/configuration":
            cluster.reading()
            return 200, {"data": {"config": {"index": 0, "servers": self._servers()}}}
        if path == f"{RAFT}/autopilot/state":
            return self._autopilot_state()
        if path == "sys/ha-status":
            return 200, {"data": {"nodes": self._ha_nodes()}}
        if path == "auth/token/lookup-self" and cluster.about_token:
            return 200, {"data": dict(cluster.about_token)}
        if path == "auth/token/renew-self" and update:
            cluster.about_token["ttl"] = cluster.about_token["creation_ttl"]
            return 200, {"auth": {}}
        if path in ("sys/audit", "sys/auth", "sys/metrics", "sys/mounts"):
            return 200, {"data": {}}
        if path == f"{RAFT}/autopilot/configuration":
            if not update:
                return 200, {"data": dict(cluster.autopilot)}
            cluster.autopilot.update(body)
            return 204, None
        if path == "sys/key-status":
            return 200, {"data": {"term": 1}}
        if path == "sys/step-down":
            cluster.elect()
            return 204, None
        if path == "sys/seal":
            if self.forwards:
                return 500, ["vault cannot seal when in standby mode; please restart instead"]
            self.sealed = True
            left = [
                i
                for i, m in cluster.members.items()
                if m.voter and i in self.lab.nodes and not self.lab.nodes[i].sealed
            ]
            if cluster.leader == self.node_id and 2 * len(left) > len(cluster.members):
                cluster.leader = left[0]
            return 204, None
        if path == f"{RAFT}/upgrade" and cluster.holdfast:
            cluster.format = 2 if update else cluster.format
            formats = {"format": cluster.format, "next_format": 2, "servers": dict.fromkeys(cluster.members, 2)}
            return 200, {"data": {**formats, **({"policies": cluster.widened} if cluster.widened else {})}}
        if path == f"{RAFT}/tls" and cluster.holdfast:
            return self._authorities(update)
        if path in (f"{RAFT}/remove-peer", f"{RAFT}/promote", f"{RAFT}/demote"):
            return self._change(path.rsplit("/", 1)[-1], body.get("server_id", ""), body.get("dr_operation_token", ""))
        if path == f"{RAFT}/snapshot-status" and cluster.holdfast:
            return 200, {"data": {"stage": "idle"}}
        if path in (f"{RAFT}/snapshot", f"{RAFT}/snapshot-force"):
            return self._snapshot(update, path.endswith("force"), raw)
        return 404, ["unsupported path"]

    def _verification(self, update: bool) -> dict[str, t.Any]:
        is_running = update and self.verifying > 0
        self.verifying -= is_running
        return {
            "node_id": self.node_id,
            "state": "damaged" if self.damage else "intact",
            "current": not is_running,
            "age": 600.0 if is_running or not update else 0.0,
            "bytes": self.file_bytes,
            "damage": [{"file": "raft/snap-1.state", "problem": self.damage}] if self.damage else [],
            "repair_error": "No space left on device" if self.damage else "",
            "repairs": self.repairs,
        }

    def _authorities(self, update: bool) -> tuple[int, t.Any]:
        cluster = self.cluster
        assert cluster is not None
        if update:
            cluster.authorities.append(
                {"sha256": f"{len(cluster.authorities):064x}", "not_before": "2026-12-01T00:00:00Z"}
            )
            return 204, None
        away = sorted(i for i, member in cluster.members.items() if not member.healthy)
        rotating = len(cluster.authorities) > 1
        if rotating and not away:
            del cluster.authorities[:-1]  # The old CAs are reported only once.
        return 200, {
            "data": {
                "authorities": list(cluster.authorities),
                "rotating": rotating,
                "waiting_for": away if rotating else [],
            }
        }

    def _servers(self) -> list[dict[str, t.Any]]:
        assert self.cluster is not None
        return [
            {
                "node_id": i,
                "address": m.address,
                "leader": i == self.cluster.leader,
                "protocol_version": "3",
                "voter": m.voter,
            }
            for i, m in self.cluster.members.items()
        ]

    def _ha_nodes(self) -> list[dict[str, t.Any]]:
        assert self.cluster is not None
        nodes = [self.lab.nodes[i] for i in self.cluster.members if i in self.lab.nodes]
        nodes = [node for node in nodes if not (node.sealed and self.cluster.forgetful)]
        nodes = [node for node in nodes if node.node_id not in self.cluster.without_heartbeats]
        return [
            {"api_address": n.url, "cluster_address": f"https://{n.address}", "active_node": n.leads} for n in nodes
        ]

    def _autopilot_state(self) -> Reply:
        assert self.cluster is not None
        if self.cluster.silent_readings > 0:
            self.cluster.silent_readings -= 1
            return 404, []
        for member in self.cluster.members.values():
            member.hidden -= 1
        servers = {
            i: {
                "id": i,
                "healthy": m.healthy,
                "last_index": m.last_index,
                "node_type": "non-voter" if m.permanent else "voter",
            }
            for i, m in self.cluster.members.items()
            if m.hidden < 0
        }
        healthy = sum(1 for m in self.cluster.members.values() if m.voter and m.healthy)
        voters = sum(1 for m in self.cluster.members.values() if m.voter)
        tolerance = healthy - voters // 2 - 1
        if self.cluster.holdfast:  # Its sealed servers are healthy and vote, but cannot lead.
            sealed = {node.node_id for node in self.lab.nodes.values() if node.sealed}
            for node_id, server in servers.items():
                server["sealed"] = node_id in sealed
            candidates = [i for i, m in self.cluster.members.items() if m.voter and m.healthy and i not in sealed]
            tolerance = min(tolerance, len(candidates) - 1)
        return 200, {"data": {"servers": servers, "failure_tolerance": max(0, tolerance)}}

    def _change(self, call: str, node_id: str, dr_token: str) -> Reply:
        assert self.cluster is not None
        cluster = self.cluster
        if call != "remove-peer" and (cluster.vault or not self.extensions):
            return 404, ["unsupported path"]
        if not node_id:
            return 400, ["no server id provided"]
        if call == "remove-peer":
            cluster.members.pop(node_id, None)
            if node_id in self.lab.nodes:
                self.lab.nodes[node_id].stuck_at = cluster.index
            if cluster.leader == node_id:
                cluster.elect()
            if dr_token:
                cluster.dr_tokens.append(dr_token)
                if cluster.holdfast:
                    return 200, {"data": None, "warnings": [f"dr_operation_token was ignored: {dr_token}"]}
            return 204, None
        member = cluster.members.get(node_id)
        if call == "promote":
            if member is None or not member.permanent:
                return 400 if cluster.holdfast else 500, ["1 error occurred:\n\t* server is not a non-voter\n\n"]
            member.permanent, member.rounds = False, 2
        elif member is not None and member.permanent:
            return 500, ["1 error occurred:\n\t* server is already a non-voter\n\n"]
        elif member is not None:
            member.permanent, member.voter = True, False
        return 204, None

    def _snapshot(self, update: bool, force: bool, raw: bytes) -> Reply:
        assert self.cluster is not None
        if not self.leads:
            return 307, self.lab.nodes[self.cluster.leader].url + f"/v1/{RAFT}/snapshot" + ("-force" if force else "")
        if not update:
            state = self.cluster.non_voter_record() + self.cluster.state
            return 200, archive(state, self.cluster.key_id, self.cluster.index)
        try:
            with tarfile.open(fileobj=io.BytesIO(raw), mode="r:gz") as tar:
                parts = {m.name: tar.extractfile(m).read() for m in tar}  # type: ignore[union-attr]
        except (tarfile.TarError, OSError, EOFError):
            return 400 if self.cluster.holdfast else 500, [
                "1 error occurred:\n\t* failed to decompress snapshot: gzip: invalid header\n\n"
            ]
        key_id = parts["SHA256SUMS.sealed"].split()[0].decode()
        if key_id != self.cluster.key_id and not force:
            text = (
                "possibly the snapshot is using a different set of unseal keys; use the snapshot-force API to bypass "
                "this check"
            )
            return 400, [f"could not verify hash file, {text}"]
        if self.cluster.restore_delay:
            self.cluster.index += 1  # Another client writes in the meantime.
            self.lab.clock.after(self.cluster.restore_delay, lambda: self._restore(parts["state.bin"], key_id))
        else:
            self._restore(parts["state.bin"], key_id)
        return 204, None

    def _restore(self, state: bytes, key_id: str) -> None:
        cluster = self.cluster
        assert cluster is not None
        cluster.state, cluster.index = cluster.restore_non_voters(state), cluster.index + 2
        cluster.newer_tokens.clear()
        for node in self.lab.nodes.values():
            if node.cluster is cluster:
                node.stale = cluster.standby_reads and not node.leads
        if key_id in cluster.former:
            cluster.key_id = key_id  # The servers can decrypt the snapshot with their current keys.
        elif key_id != cluster.key_id:
            source = FakeCluster.registry[key_id]
            cluster.key_id, cluster.threshold, cluster.token, cluster.cluster_id = (
                key_id,
                source.threshold,
                source.token,
                key_id,
            )
            for node in self.lab.nodes.values():
                node.sealed = node.sealed or node.cluster is cluster


class Lab:
    """The fake servers of one test."""

    running: t.ClassVar[list[Lab]] = []

    def __init__(self, tls: pathlib.Path, clock: Clock | None = None) -> None:
        self.tls = tls
        self.clock = clock
        self.nodes: dict[str, FakeNode] = {}
        self.secrets: set[str] = set()  # The tokens and unseal keys that the servers have received.

    def node(self, node_id: str, certificate: str = "server", mutual: bool = False) -> FakeNode:
        """Start an uninitialised server. With `mutual`, it requires a client certificate."""
        self.nodes[node_id] = FakeNode(self, node_id, certificate, mutual)
        return self.nodes[node_id]

    def cluster(self, *node_ids: str, certificate: str = "server") -> FakeCluster:
        """Start a cluster of unsealed voters, with the first as leader."""
        nodes = [self.node(node_id, certificate) for node_id in node_ids]
        cluster = FakeCluster(5, 3)
        for node in nodes:
            node.cluster, node.sealed = cluster, False
            cluster.members[node.node_id] = Member(node.address, voter=True)
        cluster.leader = node_ids[0]
        return cluster

    def params(self, cluster: FakeCluster | None = None, **extra: t.Any) -> dict[str, t.Any]:
        """Return module options for reaching the servers of `cluster`."""
        result = {"ca_cert": str(self.tls / "ca.pem"), "timeout": 5, **extra}
        if cluster is not None:
            result.setdefault("token", cluster.token)
            result.setdefault("url", [node.url for node in self.nodes.values() if node.cluster is cluster])
        return result

    def stop(self) -> None:
        for node in self.nodes.values():
            node.stop()


def _encode(status: int, body: t.Any) -> bytes:
    if body is None:
        return b""
    if status >= 400:
        body = {"errors": body}
    elif "data" in body:
        body = {"request_id": "r", "lease_id": "", "renewable": False, "lease_duration": 0, **body, "auth": None}
    return json.dumps(body).encode()


def lead_alone(lab: Lab, name: str, once_unsealed: t.Sequence[str] = ()) -> None:
    """Let a server lead its own side of the cluster, as soon as the servers `once_unsealed` are open."""
    node = lab.nodes[name]
    status = node.leader

    def leader() -> dict[str, t.Any]:
        leads = not any(lab.nodes[other].sealed for other in once_unsealed)
        addresses = {"leader_address": node.url, "leader_cluster_address": f"https://{node.address}"}
        return {**status(), **addresses, "is_self": leads}

    node.leader = leader  # type: ignore[method-assign]
