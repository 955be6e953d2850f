# SPDX-License-Identifier: GPL-3.0-or-later
"""A fake server and target for the snapshot job."""

from __future__ import annotations

import hashlib
import pathlib

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    NotFound,
)
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import CHECKSUM
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive

NOW, HOUR, ID = 1_800_000_000, 3600, "0123abcd-0000-1111"
SNAPSHOT = archive(b"state", "key")


class Site:
    """A host's server and the target. `faults` maps an operation to the error that it raises."""

    place = "/backups"

    def __init__(self, state):
        self.state, self.now, self.stored, self.faults, self.deleted, self.requests = state, NOW, set(), {}, [], []
        self.snapshot, self.after_upload, self.free = SNAPSHOT, lambda: None, 10**12
        self.answers = {
            "sys/seal-status": {"sealed": False, "cluster_id": ID},
            "sys/leader": {"is_self": True},
            "auth/token/lookup-self": {"data": {"creation_ttl": 768 * HOUR, "ttl": 768 * HOUR}},
        }

    def run(self, keep=0, request=None):
        return job.Job(self.settings(keep), "token", request).run()

    def settings(self, keep=0):
        return job.Settings("prod", "https://n1:8200", "", "", str(self.state), Schedule(self.place, HOUR, keep))

    @property
    def record(self):
        return record.Record(**self.answers[record.PATH]["data"])

    @property
    def metric(self):
        return int((self.state / job.METRICS).read_text().splitlines()[2].split()[1])

    def attempt(self, operation):
        if operation in self.faults:
            raise self.faults[operation]

    def request(self, method, path, body=None):
        self.requests.append(f"{method} {path}")
        self.attempt(f"{method} {path}")
        if method == "PUT":
            self.answers[path] = {"data": body}
        if path not in self.answers:
            raise NotFound("not found", 404, path)
        return self.answers[path]

    def download(self, _path, write):
        self.record_in_snapshot = self.answers.get(record.PATH)
        write(self.snapshot)

    def files(self):
        self.attempt("list")
        return dict.fromkeys(self.stored, 1)

    def upload(self, path, file, sha256):
        assert hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest() == sha256
        self.stored.add(file)
        self.attempt("read back")
        self.after_upload()

    def mark_complete(self, file, _sha256):
        if self.faults.get("mark") != "lost":
            self.stored.add(file + CHECKSUM)
            self.attempt("mark")

    def write(self, file, _text):
        self.stored.add(file)

    def sync(self, *files):
        self.attempt("sync")

    def delete(self, file):
        self.attempt("delete")
        self.stored.remove(file)
        self.deleted.append(file)
