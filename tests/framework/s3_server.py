# SPDX-License-Identifier: GPL-3.0-or-later
"""A real S3 server for tests: SeaweedFS from conda-forge, with one bucket."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import typing as t

from framework.waiting import until

BUCKET = "backups"
SECRET_KEY = "s3-secret-of-the-tests"
GRPC_OFFSET = 4  # Each of the four services has a second port. Its default is 10000 higher, which may be taken.
START_TIMEOUT_S = 180


def credentials(endpoint: str, user: str = "writer") -> dict[str, str]:
    """Return rclone's environment for the user `writer` or `reader`.

    The first may use only the bucket, and the second may only read it.
    """
    return {
        "RCLONE_S3_PROVIDER": "Other",
        "RCLONE_S3_ENDPOINT": endpoint,
        "RCLONE_S3_ACCESS_KEY_ID": f"key-of-{user}",
        "RCLONE_S3_SECRET_ACCESS_KEY": SECRET_KEY,
    }


@contextlib.contextmanager
def running(weed: str, home: pathlib.Path, port: int, address: str = "127.0.0.1") -> t.Iterator[str]:
    """Run the server on eight ports from `port` up, and give its endpoint. It needs rclone to create the bucket."""
    rights = {
        "admin": ["Admin", "Read", "Write", "List"],
        "writer": [f"{verb}:{BUCKET}" for verb in ("Read", "Write", "List")],
    }
    rights["reader"] = [f"{verb}:{BUCKET}" for verb in ("Read", "List")]
    identities = [
        {"name": user, "credentials": [{"accessKey": f"key-of-{user}", "secretKey": SECRET_KEY}], "actions": actions}
        for user, actions in rights.items()
    ]
    home.mkdir(parents=True, exist_ok=True)
    (home / "s3.json").write_text(json.dumps({"identities": identities}))
    command = [
        weed,
        "server",
        f"-dir={home}",
        f"-ip={address}",
        f"-ip.bind={address}",
        "-master.telemetry=false",
        "-s3",
    ]
    command += [f"-s3.config={home}/s3.json", "-s3.port.iceberg=0", "-master.volumeSizeLimitMB=512", "-volume.max=64"]
    command += ["-volume.minFreeSpace=0"]
    for offset, service in enumerate(("s3", "master", "volume", "filer")):
        command += [f"-{service}.port={port + offset}", f"-{service}.port.grpc={port + offset + GRPC_OFFSET}"]
    if bwrap := shutil.which("bwrap"):
        # SeaweedFS leaves sockets in /tmp that are named after its ports. Servers in different network namespaces would
        # share them.
        own_tmp = ["--dev-bind", "/", "/", "--tmpfs", "/tmp", "--bind", str(home), str(home), "--ro-bind", weed, weed]
        command = [bwrap, *own_tmp, "--die-with-parent", *command]
    endpoint = f"http://{address}:{port}"
    with (
        (home / "log").open("wb") as log,
        subprocess.Popen(command, cwd=home, stdout=log, stderr=log, env={"HOME": str(home)}) as server,
    ):
        try:
            _create_bucket(endpoint, server, home / "log")
            yield endpoint
        finally:
            server.kill()


def _create_bucket(endpoint: str, server: subprocess.Popen[bytes], log: pathlib.Path) -> None:
    """Wait until the server stores objects."""
    environment = {"PATH": os.environ["PATH"], "RCLONE_CONFIG": os.devnull, **credentials(endpoint, "admin")}
    command = ["rclone", "rcat", "--retries=1", "--low-level-retries=1", "--timeout=20s", f":s3:{BUCKET}/.ready"]

    def stores_objects() -> bool:
        assert server.poll() is None, f"the S3 server has ended: {log.read_text()[-1500:]}"
        return (
            subprocess.run(command, env=environment, input=b"ready", capture_output=True, check=False).returncode == 0
        )

    until(
        stores_objects, lambda: f"the S3 server does not start: {log.read_text()[-1500:]}", START_TIMEOUT_S, ignore=()
    )
