# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that creates the data sets of a released version.

    .venv/bin/python make_data.py CHECKOUT tests/released/VERSION SET …

CHECKOUT is a clone of that version after `make venv`. PostgreSQL must be installed. Name only the sets whose stored
form is new; `main` lists them.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import contents_engines
import contents_identity
import contents_logins
from contents import QuestionRecorder, fill
from faults import Fault
from servers import Postgres, Server, environment, job, locked, make, module, ports, wait_for
from sets import DataSet, check_questions, expand_path, new_server, pack, unpack

LONGEST, LARGEST = 30_000, 1_048_400  # letters of a name, and characters of a value, that Raft's storage just takes
SAVED = "holdfast.snapshot.saved_timestamp_seconds"
# What a set `upgraded` asks of its own keys and format.
ASKED_ANEW = (
    "GET sys/key-status",
    "GET sys/rotate/root/backup",
    "GET sys/seal-status",
    "GET sys/storage/raft/upgrade",
    "GET sys/metrics",
)
LEASES = 'max_lease_ttl = "1752000h"\n'
REST = (
    """
listener "tcp" {
  address         = "127.0.0.1:@API@"
  cluster_address = "127.0.0.1:@CLUSTER@"
  tls_disable     = 1
}
api_addr      = "http://127.0.0.1:@API@"
cluster_addr  = "https://127.0.0.1:@CLUSTER@"
"""
    + LEASES
)
# With settings of OpenBao and Vault that have no effect.
ONE = """
ui            = true
disable_mlock = true
log_level     = "warn"
cluster_name  = "Küche"
telemetry { prometheus_retention_time = "24h" }
storage "raft" {
  path                   = "@FOLDER@/one/data"
  node_id                = "one"
  performance_multiplier = 1
  snapshot_threshold     = 8192
  max_entry_size         = 1048576
}
"""
JSON = """{
  "storage": {"raft": {"path": "@FOLDER@/one/data"}},
  "listener": [
    {"tcp": {"address": "127.0.0.1:@API@", "cluster_address": "127.0.0.1:@CLUSTER@", "tls_disable": "true"}}
  ],
  "cluster_addr": "https://127.0.0.1:@CLUSTER@",
  "max_lease_ttl": "1752000h"
}
"""
SEALS = {
    "transit": """
seal "transit" {
  address         = "@KEYS@"
  token           = "for-tests"
  mount_path      = "team/transit"
  key_name        = "unseal"
  key_id_prefix   = "site-a/"
  disable_renewal = true
}
""",
    "awskms": """
seal "awskms" {
  endpoint   = "@KEYS@"
  region     = "eu-central-1"
  kms_key_id = "alias/unseal"
  access_key = "for-tests"
  secret_key = "for-tests"
}
""",
}
# Prints the public keys of five keepers, of whom the first two are one; then the shares that it reads, decrypted.
KEEPER = """
import base64, sys, pysequoia
keepers = [pysequoia.Tsk.generate(f"keeper {number}") for number in range(4)]
keepers.insert(0, keepers[0])
print(*(base64.b64encode(bytes(keeper.extract_certificate())).decode() for keeper in keepers), flush=True)
for keeper, share in zip(keepers, sys.stdin.read().split(), strict=True):
    print(bytes(pysequoia.decrypt(base64.b64decode(share), decryptor=keeper.decryptor()).bytes).decode())
"""


def raft(name: str, kind: str = "storage") -> str:
    """Return the configuration block for a server's Raft directory."""
    return f'{kind} "raft" {{\n  path    = "@FOLDER@/{name}/data"\n  node_id = "{name}"\n}}\n'


class Maker:
    """A builder of data sets. `manifest` collects what check_data.py needs to know about them."""

    def __init__(self, checkout: Path, place: Path, free_ports: Iterator[int]) -> None:
        self.checkout, self.place, self.free_ports = checkout, place, free_ports
        self.program = checkout / ".venv" / "bin" / "holdfast"
        self.manifest: dict[str, Any] = {}

    @contextlib.contextmanager
    def set(
        self,
        name: str,
        about: str,
        configurations: dict[str, str],
        url: str = "",
        archive: Path | None = None,
        **extra: Any,
    ) -> Iterator[DataSet]:
        """Yield a set whose servers do not run yet. Stop and pack it when the block ends.

        `archive` is an earlier set, from which it takes the named `servers`.
        """
        print(f"{name} …", flush=True)
        folder = Path(tempfile.mkdtemp(prefix=f"holdfast-{name}-"))
        if archive:
            unpack(archive, folder)
            for path in folder.iterdir():
                if path.name not in extra["servers"]:
                    shutil.rmtree(path) if path.is_dir() else path.unlink()
        for server, text in configurations.items():
            (folder / server).mkdir()
            kind = "json" if text.startswith("{") else "hcl"
            (folder / server / f"server.{kind}").write_text(text.replace("@FOLDER@", str(folder)))
        record = {
            "about": about,
            "servers": dict.fromkeys(configurations),
            "shares": [],
            "tokens": {"root": ""},
            "questions": [],
            **extra,
        }
        data_set = DataSet(self.program, record, folder, self.free_ports, url)
        try:
            yield data_set
        finally:
            data_set.down()
        pack(folder, self.place / f"{name}.tar.xz")
        shutil.rmtree(folder)
        self.manifest[name] = record

    def single_server(self) -> None:
        """Create a server with all contents, whose log has a snapshot and later entries."""
        with self.set("raft", "one server with storage raft, stopped cleanly", {"one": ONE + REST}) as data_set:
            server = initialised(data_set, "one", 5, 3)
            recorder = QuestionRecorder(server)
            recorder.put(
                "sys/storage/raft/autopilot/configuration",
                {"dead_server_last_contact_threshold": "48h", "max_trailing_logs": 500},
            )
            recorder.ask("GET sys/storage/raft/autopilot/configuration")
            fill(recorder, LONGEST, LARGEST)
            # Names are not encrypted, so a log that is long because of them takes little room in an archive.
            for number in range(1700):
                recorder.put(f"plain/{'y' * LONGEST}", {"number": number})
            wait_for(lambda: list(data_set.folder.glob("one/data/raft/snap-*.state")), "the log must be compacted")
            for number in range(20):
                recorder.put("plain/after the snapshot", {"number": number})
            recorder.ask("GET plain/after the snapshot", data={"number": 19})
            keep(data_set, recorder)
            save(data_set, server)

    def killed(self) -> None:
        """Create a server that was killed during writes."""
        with self.set(
            "raft-killed", "one server with storage raft, ended with kill -9 while clients wrote", {"one": JSON}
        ) as data_set:
            recorder = QuestionRecorder(initialised(data_set, "one", 1, 1))
            fill(recorder, 1000, 1000)
            keep(data_set, recorder)
            killed_while_writing(recorder, data_set.spec)

    def raft_cluster(self) -> None:
        """Create three voters, a non-voter and a removed server. The first leader is killed."""
        names = ("n1", "n2", "n3", "n4", "n5")
        fixed = dict(
            zip(names, ([26002, 26003], [26004, 26005], [26006, 26007], [26008, 26009], [26012, 26013]), strict=True)
        )
        about = (
            "three voters, a non-voter and a server that was removed, with a new CA of the cluster port; the"
            " first leader was killed"
        )
        configurations = {name: raft(name) + REST for name in names}
        with self.set("raft-cluster", about, configurations, servers=fixed, removed=["n5"]) as data_set:
            first = initialised(data_set, "n1", 3, 2)
            for name in names[1:]:
                join(data_set, name, {"leader_api_addr": f"http://127.0.0.1:{first.port}", "non_voter": name == "n4"})
            recorder = QuestionRecorder(first)
            wait_for(
                lambda: members(first) == {name: name != "n4" for name in names}, "the servers must become members"
            )
            settings = {"cleanup_dead_servers": True, "min_quorum": 3, "server_stabilization_time": "2s"}
            recorder.put("sys/storage/raft/autopilot/configuration", settings)
            recorder.ask("GET sys/storage/raft/autopilot/configuration")
            fill(recorder, 1000, 200_000)
            recorder.put("sys/storage/raft/tls")
            wait_for(
                lambda: not first.require("GET", "sys/storage/raft/tls").data["rotating"],
                "the new CA must be everywhere",
            )
            recorder.ask("GET sys/storage/raft/tls", members=True)
            recorder.put("sys/storage/raft/remove-peer", {"server_id": "n5"})
            wait_for(
                lambda: data_set.servers["n5"].ask("GET", "sys/health").status == 530, "n5 must hear of its removal"
            )
            keep(data_set, recorder)
            data_set.spec["members"] = members(first)
            save(data_set, first)
            killed_while_writing(recorder, data_set.spec)
            leader = wait_for(
                lambda: next((s for n, s in data_set.servers.items() if n != "n1" and s.active()), None),
                "another must lead",
            )
            leader.require("POST", "burst/after the kill", {"a": 1}, data_set.spec["tokens"]["root"])
            data_set.spec["questions"].append(
                {"by": "root", "ask": "GET burst/after the kill", "status": 200, "data": {"a": 1}}
            )

    def file(self) -> None:
        """Create one server on SQLite."""
        text = 'backend "file" {\n  path = "@FOLDER@/one/data"\n}\n' + REST
        with self.set("file", "one server with storage file", {"one": text}) as data_set:
            recorder = QuestionRecorder(initialised(data_set, "one", 1, 1))
            fill(recorder, 2000, 1_200_000)
            keep(data_set, recorder)

    def shared_file(self) -> None:
        """Create two servers that share a directory."""
        fixed = {"n1": [26014, 26015], "n2": [26016, 26017]}
        texts = {
            name: 'storage "file" {\n  path = "@FOLDER@/shared"\n}\n' + raft(name, "ha_storage") + REST
            for name in fixed
        }
        with self.set(
            "file-cluster", "two servers with ha_storage raft on one directory of storage file", texts, servers=fixed
        ) as data_set:
            self.on_shared_storage(data_set, ["n2"])

    def postgresql(self) -> None:
        """Create the sets on PostgreSQL: one server, two with a lock in the database, and three with Raft."""
        with contextlib.closing(Postgres(next(self.free_ports))) as database:
            self.on_tables(database)

    def on_tables(self, database: Postgres) -> None:
        """Create the sets of `postgresql` in a running database."""
        text = 'storage "postgresql" {\n  table        = "Meine Tabelle"\n  max_parallel = "4"\n}\n' + REST
        database.sql("postgres", b"CREATE DATABASE one; CREATE DATABASE two; CREATE DATABASE three;")
        extra = {"database": {"tables": ["Meine Tabelle", "Meine Tabelle_fence"]}}
        with self.set(
            "postgresql", "one server with storage postgresql", {"one": text}, database.url("one"), **extra
        ) as data_set:
            recorder = QuestionRecorder(initialised(data_set, "one", 3, 2))
            fill(recorder, 2000, 300_000)
            keep(data_set, recorder)
            data_set.down()
            dump(database, "one", data_set)
        text = 'storage "postgresql" {\n  ha_enabled = "true"\n}\n' + REST
        extra = {"database": {"tables": ["openbao_kv_store", "openbao_kv_store_fence"]}}
        about = "two servers with storage postgresql and ha_enabled"
        with self.set("postgresql-ha", about, {"n1": text, "n2": text}, database.url("two"), **extra) as data_set:
            recorder = QuestionRecorder(initialised(data_set, "n1", 3, 2))
            data_set.servers["n2"].start()
            data_set.servers["n2"].unseal(data_set.spec["shares"])
            fill(recorder, 1000, 1000)
            keep(data_set, recorder)
            data_set.down()
            dump(database, "two", data_set)
        fixed = {name: [26022 + 2 * number, 26023 + 2 * number] for number, name in enumerate(("n1", "n2", "n3"))}
        texts = {name: 'storage "postgresql" {}\n' + raft(name, "ha_storage") + REST for name in fixed}
        extra = {"database": {"tables": ["openbao_kv_store", "openbao_kv_store_fence"]}, "servers": fixed}
        about = "three servers with ha_storage raft and storage postgresql"
        with self.set("postgresql-cluster", about, texts, database.url("three"), **extra) as data_set:
            self.on_shared_storage(data_set, ["n2", "n3"])
            module(
                self.checkout,
                "raft_dump",
                path=str(data_set.folder / "cluster.dump"),
                connection_url=database.url("three"),
            )
            data_set.spec["saved"] = "cluster.dump"
            data_set.down()
            dump(database, "three", data_set)

    def on_shared_storage(self, data_set: DataSet, followers: list[str]) -> None:
        """Form a cluster with the first server, and join the rest through the storage."""
        first = initialised(data_set, "n1", 3, 2)
        for name in followers:
            data_set.servers[name].start()
            data_set.servers[name].unseal(data_set.spec["shares"])
            wait_for(
                lambda: data_set.servers[name].ask("POST", "sys/storage/raft/join").json.get("joined"),
                f"{name} must join",
            )
        recorder = QuestionRecorder(first)
        wait_for(lambda: members(first) == dict.fromkeys(data_set.servers, True), "the servers must become voters")
        fill(recorder, 1000, 1000)
        keep(data_set, recorder)
        data_set.spec["members"] = members(first)

    def logins(self) -> None:
        """Create a server with logins, wrapped responses and audit devices, after rotations and a rekey."""
        about = (
            "one server with logins, wrapped answers, audit devices, many data keys and new shares, whose "
            "node_id is no host name"
        )
        node_id = "model-vault/0 in der Küche, " + "und so weiter " * 4 + "bis hier"
        text = raft("one").replace('"one"', f'"{node_id}"') + REST + contents_logins.AUDIT
        away = 'audit "file" "back-again" {\n  options { file_path = "discard" }\n}\n'  # Its salt outlasts its absence.
        with self.set("logins", about, {"one": text + away}) as data_set:
            recorder = QuestionRecorder(server := initialised(data_set, "one", 3, 2))
            hashed = {"by": "root", "ask": "POST sys/audit-hash/back-again", "body": {"input": "Grüße"}, "status": 200}
            hashed["data"] = recorder.put("sys/audit-hash/back-again", hashed["body"]).data
            server.stop()
            server.config.write_text(server.config.read_text().replace(away, ""))
            data_set.up()
            recorder.put("sys/rotate/root")
            self.rekey(data_set, recorder, "root")
            contents_logins.fill(recorder)
            contents_logins.key_status(recorder)
            self.keep_with_snapshot(data_set, recorder, LEASES + contents_logins.AUDIT + away, hashed)
            data_set.spec["members"] = {node_id: True}

    def identity(self) -> None:
        """Create a server with what data format 4 has added."""
        about = (
            "one server with entities, groups, JWT, OIDC and Kubernetes logins, token roles, and mounts that"
            " were moved or upgraded"
        )
        with self.set("identity", about, {"one": raft("one") + REST}) as data_set, self.signer() as signer:
            recorder = QuestionRecorder(initialised(data_set, "one", 1, 1))
            contents_identity.fill(recorder, signer, next(self.free_ports))
            self.keep_with_snapshot(data_set, recorder, LEASES)

    def engines(self) -> None:
        """Create a server with what data format 5 has added."""
        about = "one server with PKI, SSH and transit mounts, and a policy that allows slashes in its template"
        with self.set("engines", about, {"one": raft("one") + REST}) as data_set:
            recorder = QuestionRecorder(initialised(data_set, "one", 1, 1))
            contents_engines.fill(recorder)
            contents_engines.describe(recorder)
            self.keep_with_snapshot(data_set, recorder, LEASES)

    def moved(self) -> None:
        """Convert the engines' records from the products that BAO_BIN and VAULT_BIN name."""
        for product, variable in (("OpenBao", "BAO_BIN"), ("Vault", "VAULT_BIN")):
            about, text = (
                f"one server with PKI, SSH and transit mounts that were moved from {product}",
                raft("one") + REST,
            )
            with (
                self.set(f"moved-{product.lower()}", about, {"one": text}) as data_set,
                tempfile.TemporaryDirectory() as work,
            ):
                old, new = Path(work, "old.snap"), Path(work, "new.snap")
                settings = (
                    LEASES
                    + 'disable_mlock = true\napi_addr = "http://127.0.0.1:@API@"\n'
                    + 'cluster_addr = "https://127.0.0.1:@CLUSTER@"\n'
                )
                with new_server(Path(os.environ[variable]), Path(work), self.free_ports, settings) as (source, init):
                    contents_engines.some(recorder := QuestionRecorder(source))
                    old.write_bytes(source.require("GET", "sys/storage/raft/snapshot").body)
                command = [self.program, "operator", "raft", "snapshot", "convert", "-to=holdfast", old, new]
                subprocess.run(command, input=json.dumps(init).encode(), env=environment(), check=True)
                server = recorder.server = initialised(data_set, "one", 1, 1)
                server.require("POST", "sys/storage/raft/snapshot-force", new.read_bytes())
                wait_for(server.sealed, "other keys must seal the server")
                data_set.spec["shares"], server.token = init["keys"], init["root_token"]
                server.unseal(init["keys"])
                wait_for(server.active, "the server must serve again")
                contents_engines.describe(recorder)
                keep(data_set, recorder)

    def jobs(self) -> None:
        """Create what AWX jobs leave in their home, and what `configure` leaves in the cluster."""
        about = (
            "one server with generated keys and the record of holdfast_config, and the home of its jobs with"
            " cluster.json and an export"
        )
        root = {"common_name": "Root", "issuer_name": "root", "key_type": "ec", "not_after": contents_engines.CA_END}
        objects = {f"sys/mounts/{kind}": {"type": kind} for kind in ("pki", "ssh", "transit")} | {
            "pki/root/generate/internal": root,
            "pki/roles/web": contents_engines.WEB | {"key_bits": 0},  # which the server completes
            "ssh/config/ca": {"generate_signing_key": True, "key_type": "ed25519"},
            "ssh/roles/ops": contents_engines.OPS,
            "transit/keys/app": {"type": "ed25519"},
            "transit/keys/app/config": {"deletion_allowed": True},
        }
        entries = [{"path": path, "data": data} for path, data in objects.items()]
        variables = {"holdfast_cluster_name": "jobs", "holdfast_service": "holdfast", "holdfast_config": entries}
        with self.set("jobs", about, {"one": raft("one") + REST}, servers={"one": [26002, 26003]}, job={}) as data_set:
            recorder = QuestionRecorder(server := initialised(data_set, "one", 1, 1))
            (data_set.folder / "home").mkdir(mode=0o700)
            (data_set.folder / "variables.json").write_text(json.dumps(variables, indent=1))
            job(self.checkout, data_set.folder, server, "configure", "export_config", holdfast_adopt_home=True)
            for ask in ("LIST pki/issuers", "GET pki/roles/web", "GET ssh/config/ca", "GET transit/keys/app"):
                recorder.ask(ask)
            recorder.put("holdfast-config/record", method="GET")
            keep(data_set, recorder)

    def signer(self) -> contextlib.closing[contents_identity.Signer]:
        """Provide a signer of JWTs."""
        return contextlib.closing(contents_identity.Signer(self.program.with_name("python")))

    def recovered(self) -> None:
        """Recover n1 from quorum loss, and join n4. n2 returns and is fenced; n3 returns at the next start."""
        fixed = {f"n{number}": [26000 + 2 * number, 26001 + 2 * number] for number in range(1, 5)}
        about = (
            "two voters after a recovery from quorum loss, a former member that knows of it, and one that does not yet"
        )
        extra = {"servers": fixed, "removed": ["n2", "n3"], "unaware": ["n3"]}
        with self.set("recovered", about, {name: raft(name) + REST for name in fixed}, **extra) as data_set:
            recorder = QuestionRecorder(first := initialised(data_set, "n1", 3, 2))

            def joined(*names: str) -> None:
                for name in names:
                    join(data_set, name, {"leader_api_addr": f"http://127.0.0.1:{first.port}"})
                wait_for(
                    lambda: members(first) == dict.fromkeys(("n1", *names), True), "the servers must become voters"
                )

            joined("n2", "n3")
            recorder.put("sys/mounts/plain", {"type": "kv"})
            contents_logins.rotate(recorder, "the first key")
            for name in ("kept", "revoked"):
                recorder.tokens[name] = recorder.put("auth/token/create", {"policies": ["root"]}).json["auth"][
                    "client_token"
                ]
            recorder.put("plain/deleted", {"a": 1})
            for name in ("n2", "n3", "n1"):
                data_set.servers[name].stop(signal.SIGKILL)
            command = [self.program, "operator", "raft", "recover", f"-config={first.config}", "-force"]
            subprocess.run(command, env=environment(), capture_output=True, check=True)
            first.start()
            first.unseal(data_set.spec["shares"])
            wait_for(first.active, "the recovered server must serve")
            joined("n4")
            # The former members still have these two.
            recorder.put("auth/token/revoke", {"token": recorder.tokens["revoked"]})
            recorder.put("plain/deleted", method="DELETE")
            recorder.ask("GET plain/deleted", 404, by="kept")
            recorder.ask("GET plain/deleted", 403, by="revoked")
            contents_logins.rotate(recorder, "the recovery")
            data_set.servers["n2"].start()
            wait_for(lambda: data_set.servers["n2"].ask("GET", "sys/health").status == 530, "n2 must be fenced")
            self.keep_with_snapshot(data_set, recorder, LEASES)
            data_set.spec["members"] = members(first)

    def static(self) -> None:
        """Migrate from unseal keys to a static key, and then to a second. The next start changes to a third."""
        about = (
            "one server that has changed to seal static, with new recovery shares; data and snapshot are "
            "under its previous key"
        )
        keys = [secrets.token_hex(32) for _ in range(3)]

        def block(number: int) -> str:
            known = {"current": number, "previous": number - 1} if number else {"current": number}
            settings = "".join(
                f'  {kind}_key_id = "Schlüssel {n + 1}"\n  {kind}_key = "{keys[n]}"\n' for kind, n in known.items()
            )
            return f'seal "static" {{\n{settings}}}\n'

        with self.set("seal-static", about, {"one": raft("one") + REST}, seal="static") as data_set:
            recorder = QuestionRecorder(server := initialised(data_set, "one", 3, 2))
            recorder.put("sys/mounts/plain", {"type": "kv"})
            plain, log_message = server.config.read_text(), "the root key is protected by"
            for number in (0, 1):
                contents_logins.rotate(recorder, f"{number} keys")
                server.stop()
                server.config.write_text(plain + block(number))
                server.start()
                server.unseal([] if number else data_set.spec["shares"], migrate=True)
                wait_for(lambda: log_message in server.output() and server.active(), "the seal must be changed")
            self.rekey(data_set, recorder, "recovery")
            contents_logins.rotate(recorder, "the rekey")
            self.keep_with_snapshot(data_set, recorder, block(2))
            with (data_set.folder / "one" / "server.hcl").open("a") as kept:
                kept.write(block(2))

    def key_services(self) -> None:
        """Create the sets whose seals use `key_service`, one with recovery keys and one without."""
        for (kind, block), shares in zip(SEALS.items(), ((3, 2), (0, 0)), strict=True):
            text = 'storage "file" {\n  path = "@FOLDER@/one/data"\n}\n' + REST + block
            with self.set(
                f"seal-{kind}", f"one server with storage file and seal {kind}", {"one": text}, seal=kind
            ) as data_set:
                recorder = QuestionRecorder(initialised(data_set, "one", *shares, "recovery"))
                recorder.put("sys/mounts/plain", {"type": "kv"})
                contents_logins.rotate(recorder, "the first key")
                seal_status(recorder)
                keep(data_set, recorder)

    def upgraded(self) -> None:
        """Upgrade the three voters of the newest earlier raft-cluster."""
        with self.after_an_upgrade("upgraded", "raft-cluster") as recorder:
            contents_logins.after_an_upgrade(recorder)

    def upgraded_twice(self) -> None:
        """Upgrade the same voters again, so that they have records of three versions."""
        with self.after_an_upgrade("upgraded-twice", "upgraded") as recorder, self.signer() as signer:
            contents_identity.after_an_upgrade(recorder, signer)

    def upgraded_thrice(self) -> None:
        """Upgrade them a third time, and add the engines."""
        with self.after_an_upgrade("upgraded-thrice", "upgraded-twice") as recorder:
            contents_engines.some(recorder)
            contents_engines.describe(recorder)

    @contextlib.contextmanager
    def after_an_upgrade(self, name: str, earlier: str) -> Iterator[QuestionRecorder]:
        """Begin a set with three voters and the questions of the newest set `earlier`. The block adds to them."""
        manifests = {
            path: json.loads(path.read_text()) for path in Path(__file__).resolve().parent.glob("*/data/manifest.json")
        }
        manifests = {
            path: about for path, about in manifests.items() if earlier in about["sets"] and path.parent != self.place
        }
        path = max(manifests, key=lambda path: manifests[path]["made"])
        old, names = manifests[path]["sets"][earlier], ("n1", "n2", "n3")
        about = (
            f"the three voters of {earlier} of {path.parts[-3]}, after their upgrade was finished, a rekey, "
            "and further use"
        )
        extra = {
            "servers": {name: old["servers"][name] for name in names},
            "shares": old["shares"],
            "tokens": old["tokens"],
        }
        with self.set(name, about, {}, archive=path.with_name(f"{earlier}.tar.xz"), **extra) as data_set:
            recorder = QuestionRecorder(leader := data_set.up())
            recorder.tokens = old["tokens"]
            for other in members(leader).keys() - names:
                recorder.put("sys/storage/raft/remove-peer", {"server_id": other})
            before = recorder.put("sys/storage/raft/upgrade", method="GET").data["format"]
            wait_for(
                lambda: leader.require("GET", "sys/storage/raft/upgrade").data["next_format"] > before,
                "all must read the next format",
            )
            recorder.put("sys/storage/raft/upgrade")
            kept = [question for question in old["questions"] if question["ask"] not in ASKED_ANEW]
            if faults := check_questions(old | {"questions": kept}, leader):
                raise Fault("\n".join(faults))
            recorder.questions = [
                question if "last" in question else {**question, "data": None, "ask": expand_path(question["ask"])}
                for question in kept
            ]
            self.rekey(data_set, recorder, "root")
            yield recorder
            contents_logins.key_status(recorder)
            recorder.ask("GET sys/storage/raft/upgrade", fields=("format",), members=True)
            self.keep_with_snapshot(data_set, recorder, LEASES)
            data_set.spec["members"] = members(leader)
            # A server that is stopped before it knows the rekey to be committed would ask for the former shares.
            index = leader.require("GET", "sys/leader").json["raft_applied_index"]
            recorder.put("plain/deleted", method="DELETE")
            for server in data_set.servers.values():
                wait_for(
                    lambda: server.require("GET", "sys/leader").json["raft_applied_index"] > index, "all must follow"
                )

    def rekey(self, data_set: DataSet, recorder: QuestionRecorder, kind: str) -> None:
        """Rekey to three of five PGP-encrypted keys, with a backup in the cluster. `kind` is root or recovery."""
        key_holder = subprocess.Popen(
            [self.program.with_name("python"), "-c", KEEPER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        wanted = {
            "secret_shares": 5,
            "secret_threshold": 3,
            "pgp_keys": key_holder.stdout.readline().split(),
            "backup": True,
        }
        response = recorder.put(f"sys/rotate/{kind}/init", wanted).data
        for share in data_set.spec["shares"][: response["required"]]:
            response = recorder.put(f"sys/rotate/{kind}/update", {"key": share, "nonce": response["nonce"]}).data
        data_set.spec["former shares"] = data_set.spec["shares"]
        data_set.spec["shares"] = key_holder.communicate(" ".join(response["keys_base64"]))[0].split()
        recorder.ask(f"GET sys/rotate/{kind}/backup")
        seal_status(recorder)

    def keep_with_snapshot(
        self, data_set: DataSet, recorder: QuestionRecorder, settings: str, *extra: dict[str, Any]
    ) -> None:
        """Run `keep` and `save`, and add a question about the snapshot's time in the metrics.

        `settings` are for the server that restores it. `extra` has questions that cannot be sent now.
        """
        began = time.time()
        save(data_set, recorder.server)

        def saved() -> float:
            gauges = recorder.put("sys/metrics", method="GET").json["Gauges"]
            return next(
                float(str(gauge["Value"]).removeprefix("number ")) for gauge in gauges if gauge["Name"] == SAVED
            )

        wait_for(lambda: saved() >= int(began), "metrics must show the snapshot")
        recorder.ask("GET sys/metrics", gauges={SAVED: saved()}, members=True)
        keep(data_set, recorder)
        data_set.spec["questions"] += extra
        data_set.spec["snapshot"] |= {"questions": len(data_set.spec["questions"]), "settings": settings}

    def controller(self) -> None:
        """Create what `make cluster` and `make snapshot` leave on the controller."""
        about = (
            "the folder that `make cluster` fills: three servers with TLS, their keys and certificates, and snapshots"
        )
        with self.by_make("controller", about, 3) as (data_set, recorder, run):
            run("policies")
            recorder.ask("GET sys/policies/acl/holdfast-members")
            recorder.ask("LIST sys/policies/acl")
            keep(data_set, recorder)
            run("snapshot")
            snapshot = next((data_set.folder.parent / "cluster-snapshots").glob("*.snap"))
            data_set.spec["snapshot"] = {
                "file": f"snapshots/{snapshot.name}",
                "questions": len(data_set.spec["questions"]),
            }
            shutil.copytree(snapshot.parent, data_set.folder / "snapshots")

    def controller_with_seal(self) -> None:
        """Create a controller's files with a generated seal key and an audit device."""
        about = (
            "the folder that `make cluster` fills for one server with holdfast_seal and holdfast_audit, and "
            "its inventory"
        )
        variables = ("holdfast_seal: {static: {}}", "holdfast_audit: [{type: file, options: {file_path: stdout}}]")
        with self.by_make("controller-seal", about, 1, *variables) as (data_set, recorder, _):
            data_set.spec |= {"seal": "static", "inventory": "inventory.yml"}
            recorder.ask("GET sys/audit")
            for device in recorder.put("sys/audit", method="GET").data:
                recorder.ask(f"POST sys/audit-hash/{device.rstrip('/')}", body={"input": "Grüße"})
            seal_status(recorder)
            keep(data_set, recorder)

    def controller_with_local_dir(self) -> None:
        """Create a controller's files with holdfast_local_dir, after a rekey."""
        about = (
            "the folder of holdfast_local_dir for one server with holdfast_config, a snapshot from before "
            "its rekey, and its old keys"
        )
        objects = [
            {"path": "sys/auth/userpass", "data": {"type": "userpass"}},
            {"path": "auth/userpass/users/ann", "data": {"token_ttl": "20m"}, "write_only": {"password": "for tests"}},
            {"path": "identity/entity/name/ann", "data": {"aliases": {"userpass": "ann"}}},
            {"path": "identity/group/name/web", "data": {"policies": ["web"], "member_entities": ["ann"]}},
        ]
        with self.by_make("controller-local", about, 1, f"holdfast_config: {json.dumps(objects)}") as (
            data_set,
            recorder,
            run,
        ):
            run("snapshot")
            run("rekey")
            for name in ("snapshots", "old-keys"):  # which outlive the cluster, and so are beside its folder
                shutil.copytree(data_set.folder.with_name(f"cluster-{name}"), data_set.folder / name)
            files = {"path": "snapshots/*.snap", "shares_file": "old-keys/*.keys.json"}
            data_set.spec["old keys"] = {
                name: str(next(data_set.folder.glob(path)).relative_to(data_set.folder)) for name, path in files.items()
            }
            data_set.spec |= {
                "inventory": "inventory.yml",
                "shares": json.loads((data_set.folder / "secrets" / "init.json").read_text())["keys"],
            }
            for item in objects:
                recorder.ask(f"GET {item['path']}")
            keep(data_set, recorder)

    @contextlib.contextmanager
    def by_make(
        self, name: str, about: str, count: int, *variables: str
    ) -> Iterator[tuple[DataSet, QuestionRecorder, Callable[[str], None]]]:
        """Build `count` servers with `make cluster` and write a secret. Yield them with a runner of playbooks."""
        print(f"{name} …", flush=True)
        work = Path(tempfile.mkdtemp(prefix="holdfast-controller-"))
        folder = work / "cluster"
        folder.mkdir(mode=0o700)
        fixed = {f"n{number + 1}": [26000 + 10 * number, 26001 + 10 * number] for number in range(count)}
        days = [f"holdfast_pki_{kind}valid_days: 36500" for kind in ("", "ca_")]  # the stored certificates have to last
        text = (self.checkout / "inventories" / "local.yml").read_text().replace("{{ inventory_dir }}/..", "@CHECKOUT@")
        text = text.replace("\n  children:", "".join(f"\n    {line}" for line in (*days, *variables)) + "\n  children:")
        text = re.sub(r"(?m)^ +(n\d+):.*\n", lambda host: host[0] * (host[1] in fixed), text)
        inventory = work / "inventory.yml"
        inventory.write_text(text.replace("@CHECKOUT@", str(self.checkout)))

        def run(playbook: str) -> None:
            command = [self.program.with_name("ansible-playbook"), "-i", inventory, f"holdfast.raft.{playbook}"]
            extra = {
                "ANSIBLE_COLLECTIONS_PATH": str(self.checkout / "build"),
                "ANSIBLE_CONFIG": str(self.checkout / "ansible.cfg"),
            }
            extra |= {"HOLDFAST_STATE_DIR": str(folder), "HOLDFAST_BASE_PORT": "26000"}
            subprocess.run(command, env=environment(**extra), stdin=subprocess.DEVNULL, capture_output=True, check=True)

        try:
            make(self.checkout, folder, 26000, "cluster", f"INVENTORY={inventory}")
            kept = json.loads((folder / "secrets" / "init.json").read_text())
            record = {"about": about, "servers": fixed, "shares": kept.get("keys") or kept["recovery_keys"]}
            record |= {
                "tokens": {"root": kept["root_token"]},
                "questions": [],
                "configurations": "etc",
                "ca": "pki/ca.pem",
            }
            data_set = DataSet(self.program, record, folder, self.free_ports)
            leader = wait_for(
                lambda: next(filter(Server.active, data_set.servers.values()), None), "one of the servers must serve"
            )
            leader.token = kept["root_token"]
            recorder = QuestionRecorder(leader)
            recorder.put("sys/mounts/secret", {"type": "kv-v2"})
            wait_for(
                lambda: leader.ask("POST", "secret/data/app", {"data": {"password": "one"}}).status == 200,
                "the mount must be ready",
            )
            recorder.ask("GET secret/data/app")
            record["members"] = members(leader)
            yield data_set, recorder, run
        finally:
            for server in fixed:
                if (folder / "run" / server / "state.json").exists():
                    make(self.checkout, folder, 26000, "stop", f"NODE={server}")
        if "inventory" in record:
            (folder / record["inventory"]).write_text(text)
        for part in ("opt", "log", "ansible"):  # programs, which a later version installs anew, and logs
            shutil.rmtree(folder / part, ignore_errors=True)
        pack(folder, self.place / f"{name}.tar.xz")
        shutil.rmtree(work)
        self.manifest[name] = record


def initialised(data_set: DataSet, name: str, shares: int, threshold: int, kind: str = "secret") -> Server:
    """Initialize and unseal the first server of a cluster. `kind` is secret or recovery."""
    server = data_set.servers[name]
    server.start()
    response = server.require("POST", "sys/init", {f"{kind}_shares": shares, f"{kind}_threshold": threshold}).json
    data_set.spec["shares"] = response.get("keys") or response.get("recovery_keys") or []
    data_set.spec["tokens"]["root"] = response["root_token"]
    for other in data_set.servers.values():
        other.token = response["root_token"]
    server.unseal(response.get("keys") or [])
    wait_for(server.active, "the first server must serve")
    return server


def join(data_set: DataSet, name: str, body: dict[str, Any]) -> None:
    """Run both phases of a join."""
    server = data_set.servers[name]
    server.start()
    server.require("POST", "sys/storage/raft/join", body)
    server.unseal(data_set.spec["shares"])


def members(server: Server) -> dict[str, bool]:
    """Return whether each member votes, by node ID."""
    servers = server.require("GET", "sys/storage/raft/configuration").data["config"]["servers"]
    return {item["node_id"]: item["voter"] for item in servers}


def seal_status(recorder: QuestionRecorder) -> None:
    """Add a question about the seal and the numbers of its keys."""
    now = recorder.put("sys/seal-status", method="GET").json
    recorder.ask(
        "GET sys/seal-status", answer={key: now[key] for key in ("type", "t", "n", "recovery_seal", "migration")}
    )


def keep(data_set: DataSet, recorder: QuestionRecorder) -> None:
    """Send all questions, and store their responses."""
    data_set.spec["tokens"] = recorder.tokens
    data_set.spec["questions"] = recorder.answered()


def save(data_set: DataSet, server: Server) -> None:
    """Save a snapshot beside the data. The questions up to this point apply to it."""
    (data_set.folder / "cluster.snap").write_bytes(server.require("GET", "sys/storage/raft/snapshot").body)
    data_set.spec["snapshot"] = {"file": "cluster.snap", "questions": len(data_set.spec["questions"])}


def killed_while_writing(recorder: QuestionRecorder, about: dict[str, Any]) -> None:
    """Kill the server under four clients, and add a question for each acknowledged write."""
    done: dict[str, int] = {}
    recorder.put("sys/mounts/burst", {"type": "kv"})

    def write(client: int) -> None:
        number = 0
        while recorder.server.ask("POST", f"burst/{client}-{number}", {"number": number}).status == 204:
            done[f"{client}-{number}"] = number
            number += 1

    threads = [threading.Thread(target=write, args=(client,)) for client in range(4)]
    for thread in threads:
        thread.start()
    time.sleep(1.5)
    recorder.server.stop(signal.SIGKILL)
    for thread in threads:
        thread.join()
    for name in sorted(done, key=done.get)[-40:]:
        about["questions"].append(
            {"by": "root", "ask": f"GET burst/{name}", "status": 200, "data": {"number": done[name]}}
        )


def dump(database: Postgres, name: str, data_set: DataSet) -> None:
    """Save the database as SQL, and the rows of each table."""
    (data_set.folder / "dump.sql").write_bytes(database.dump(name, "--no-owner"))
    for table in data_set.spec["database"]["tables"]:
        (data_set.folder / f"{table}.rows").write_bytes(database.sql(name, f'COPY "{table}" TO STDOUT;'.encode()))


def main() -> None:
    checkout, version = (Path(word).resolve() for word in sys.argv[1:3])
    path = version / "data" / "manifest.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    with ports() as free_ports, locked("clusters"):
        maker = Maker(checkout, path.parent, free_ports)
        makers = {
            "raft": maker.single_server,
            "raft-killed": maker.killed,
            "raft-cluster": maker.raft_cluster,
            "file": maker.file,
            "file-cluster": maker.shared_file,
            "postgresql": maker.postgresql,
            "controller": maker.controller,
            "logins": maker.logins,
            "seal-static": maker.static,
            "seal-services": maker.key_services,
            "upgraded": maker.upgraded,
            "controller-seal": maker.controller_with_seal,
            "identity": maker.identity,
            "recovered": maker.recovered,
            "upgraded-twice": maker.upgraded_twice,
            "controller-local": maker.controller_with_local_dir,
            "engines": maker.engines,
            "moved": maker.moved,
            "jobs": maker.jobs,
            "upgraded-thrice": maker.upgraded_thrice,
        }
        for name in sys.argv[3:]:
            makers[name]()
    commit = subprocess.check_output(["git", "-C", checkout, "rev-parse", "HEAD"], text=True).strip()
    sets = (json.loads(path.read_text())["sets"] if path.exists() else {}) | maker.manifest
    path.write_text(format_manifest({"commit": commit, "made": int(time.time()), "sets": sets}))


def format_manifest(manifest: dict[str, Any]) -> str:
    """Return a manifest as JSON, with one question on each line."""
    question_lines: list[str] = []

    def with_placeholders(value: Any) -> Any:
        if isinstance(value, dict) and "ask" in value:
            question_lines.append(json.dumps(value, ensure_ascii=False))
            return f"@{len(question_lines) - 1}@"
        if isinstance(value, dict):
            return {key: with_placeholders(item) for key, item in value.items()}
        return [with_placeholders(item) for item in value] if isinstance(value, list) else value

    text = json.dumps(with_placeholders(manifest), ensure_ascii=False, indent=1)
    return re.sub(r'"@(\d+)@"', lambda match: question_lines[int(match[1])], text) + "\n"


if __name__ == "__main__":
    try:
        main()
    except Fault as fault:
        sys.exit(f"{fault}")
