# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the requests that the real rclone sends for a target.

The bucket has a narrow key, no versions, and encryption by KMS.
"""

from __future__ import annotations

import hashlib
import http.server
import shutil
import threading
from urllib.parse import parse_qs, urlsplit

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot.target import Target

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("rclone"), reason="rclone is not installed")]
FOLDER = "/backups/prod/"


class Bucket(http.server.BaseHTTPRequestHandler):
    """A handler with `objects` and `requests`. It allows only what docs/operate/scheduled-snapshots.md lists."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        objects, (_scheme, _host, path, query, _fragment) = self.server.objects, urlsplit(self.path)
        sent, is_list = (
            self.rfile.read(int(self.headers.get("Content-Length") or 0)),
            parse_qs(query).get("prefix") == ["prod/"],
        )
        self.server.requests.append("LIST" if is_list else f"{self.command} {path.removeprefix(FOLDER)}")
        if self.command == "PUT":
            objects[path] = sent
        status, body = (200, objects[path]) if path in objects else (404 if path.startswith(FOLDER) else 403, b"")
        if is_list:
            item = (
                "<Contents><Key>prod/{}</Key><Size>{}</Size>"
                "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            )
            items = "".join(item.format(name.removeprefix(FOLDER), len(content)) for name, content in objects.items())
            status, body = 200, f"<ListBucketResult><IsTruncated>false</IsTruncated>{items}</ListBucketResult>".encode()
        elif self.command == "DELETE":
            del objects[path]
        body = body if self.command in ("GET", "HEAD") else b""
        self.send_response(501 if "versionId" in query else status)
        for name, value in {"Content-Length": len(body), "ETag": f'"{"0" * 32}"', "x-amz-version-id": "one"}.items():
            self.send_header(name, str(value))
        self.send_header("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_PUT = do_HEAD = do_DELETE = do_GET

    def log_message(self, *_words):
        pass


def test_a_snapshot_needs_no_other_request(tmp_path):
    (tmp_path / "a").write_bytes(b"data")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Bucket) as server:
        server.objects, server.requests = {}, []
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        given = {
            "PROVIDER": "Other",
            "ENDPOINT": f"http://127.0.0.1:{server.server_port}",
            "ACCESS_KEY_ID": "a",
            "SECRET_ACCESS_KEY": "b",
        }
        environment = {
            "AWS_EC2_METADATA_DISABLED": "true",
            **{f"RCLONE_S3_{name}": value for name, value in given.items()},
        }
        target = Target(Schedule.parse({"to": ":s3:backups/prod", "environment": environment}))
        try:
            target.upload(str(tmp_path / "a"), "a.snap", hashlib.sha256(b"data").hexdigest())
            assert target.files() == {"a.snap": 4}
            target.delete("a.snap")
        finally:
            server.shutdown()
    assert set(server.requests) <= {"LIST", *(f"{method} a.snap" for method in ("PUT", "HEAD", "GET", "DELETE"))}
