# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the requests that the real rclone sends for a target.

The bucket has a narrow key, no versions, and encryption by KMS.
"""

from __future__ import annotations

import hashlib
import shutil
from urllib.parse import parse_qs, urlsplit

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot.target import Target
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("rclone"), reason="rclone is not installed")]
FOLDER = "/backups/prod/"
ITEM = "<Contents><Key>prod/{}</Key><Size>{}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
HEADERS = {"ETag": f'"{"0" * 32}"', "x-amz-version-id": "one", "Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}


class Bucket(HttpStub):
    """A bucket that allows only what docs/operate/scheduled-snapshots.md lists."""

    def __init__(self):
        super().__init__(self._respond)
        self.objects = {}
        self.requests = []

    def _respond(self, request):
        _scheme, _host, path, query, _fragment = urlsplit(request.path)
        if parse_qs(query).get("prefix") == ["prod/"]:
            self.requests.append("LIST")
            items = "".join(ITEM.format(name, len(content)) for name, content in self.objects.items())
            return 200, f"<ListBucketResult><IsTruncated>false</IsTruncated>{items}</ListBucketResult>".encode(), {}
        name = path.removeprefix(FOLDER)
        self.requests.append(f"{request.command} {name}")
        if "versionId" in query:
            return 501, b"", HEADERS
        if request.command == "PUT":
            self.objects[name] = request.body
        if name not in self.objects:
            return 404 if path.startswith(FOLDER) else 403, b"", HEADERS
        if request.command == "DELETE":
            del self.objects[name]
        return 200, self.objects[name] if request.command in ("GET", "HEAD") else b"", HEADERS


def test_a_snapshot_needs_no_other_request(tmp_path):
    (tmp_path / "a").write_bytes(b"data")
    with Bucket() as server:
        given = {
            "PROVIDER": "Other",
            "ENDPOINT": server.url,
            "ACCESS_KEY_ID": "a",
            "SECRET_ACCESS_KEY": "b",
        }
        environment = {
            "AWS_EC2_METADATA_DISABLED": "true",
            **{f"RCLONE_S3_{name}": value for name, value in given.items()},
        }
        target = Target(Schedule.parse({"to": ":s3:backups/prod", "environment": environment}))
        target.upload(str(tmp_path / "a"), "a.snap", hashlib.sha256(b"data").hexdigest())
        assert target.files() == {"a.snap": 4}
        target.delete("a.snap")
    assert set(server.requests) <= {"LIST", *(f"{method} a.snap" for method in ("PUT", "HEAD", "GET", "DELETE"))}
