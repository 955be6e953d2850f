# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A temporary server of a new program, with no data and no key of the cluster."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
import typing as t

from ..._base.errors import ApiError, RaftError, Unreachable
from ..._base.waiter import Waiter
from ..._host.account import switch_to
from ..._host.configuration.plugins import PluginSetup
from ..._host.configuration.settings import Settings
from ..._host.log import errors_in
from ..._http.host_client import Api

WAIT_S = 60
# The variables of the real server that decide which types it mounts.
VARIABLES = ("VAULT_ALLOW_PENDING_REMOVAL_MOUNTS", "BAO_ALLOW_PENDING_REMOVAL_MOUNTS")
LICENSE_VARIABLES = ("VAULT_LICENSE", "VAULT_LICENSE_PATH")


@contextlib.contextmanager
def running(settings: Settings, owner: os.stat_result) -> t.Iterator[Api]:
    """Provide a root client of an empty server on loopback, with the program and the plugins of `settings`.

    It runs under the account of `owner`, as the real server and its plugins do. Raise RaftError if it does not start.
    """
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{listener.getsockname()[1]}"
    with tempfile.TemporaryDirectory(prefix="holdfast-", dir="/tmp") as home:  # A plugin's socket needs a short path.
        file = pathlib.Path(home, "server.json")
        file.write_text(json.dumps(_configuration(settings, address)), encoding="utf-8")
        with tempfile.NamedTemporaryFile(dir=home) as log:
            if os.geteuid() == 0:
                os.chown(file, owner.st_uid, owner.st_gid)
                os.chown(home, owner.st_uid, owner.st_gid)
            with subprocess.Popen(  # pylint: disable=subprocess-popen-preexec-fn
                [settings.program, "server", f"-config={file}"],
                cwd=home,
                env=_environment(settings, home),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                preexec_fn=switch_to(owner.st_uid, owner.st_gid),
            ) as process:
                try:
                    yield _open(Api(f"http://{address}"), process, log)
                finally:
                    with contextlib.suppress(ProcessLookupError):
                        os.killpg(process.pid, signal.SIGKILL)


def _configuration(settings: Settings, address: str) -> dict[str, t.Any]:
    configuration = {
        "storage": {"inmem": {}},
        "listener": {"tcp": {"address": address, "tls_disable": True}},
        "api_addr": f"http://{address}",
        "disable_mlock": True,
        **PluginSetup.of(settings.items).configuration(),
    }
    if license_path := settings.value("license_path"):
        configuration["license_path"] = license_path
    return configuration


def _environment(settings: Settings, home: str) -> dict[str, str]:
    inherited = (*VARIABLES, *LICENSE_VARIABLES)
    return {
        **{name: value for name, value in settings.environment.items() if name in inherited},
        "PATH": os.defpath,
        "HOME": home,
        "TMPDIR": home,
        "DBUS_SESSION_BUS_ADDRESS": os.devnull,  # Some releases of Vault would start a D-Bus daemon.
        "AWS_EC2_METADATA_DISABLED": "true",
    }


def _open(api: Api, process: subprocess.Popen[bytes], log: t.IO[bytes]) -> Api:
    """Initialize and unseal the server, and return a client with its root token."""
    try:
        _wait_for(api, "sys/seal-status", process)
        keys = api.request("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
        api.request("PUT", "sys/unseal", {"key": keys["keys"][0]})
        _wait_for(api, "sys/health", process)
    except RaftError as exc:
        log.seek(0)
        lines = log.read().decode("utf-8", "replace").strip().splitlines()
        reason = " ".join(errors_in(lines, time.time()) or lines[-1:])
        raise RaftError(f"an empty server does not start: {exc}. Its log says: {reason or 'nothing'}") from None
    return dataclasses.replace(api, token=keys["root_token"])


def _wait_for(api: Api, path: str, process: subprocess.Popen[bytes]) -> None:
    for _round in Waiter(WAIT_S).rounds(0.05):
        if process.poll() is not None:
            raise RaftError(f"it ended with status {process.returncode}")
        try:
            api.request("GET", path)
            return
        except (ApiError, Unreachable) as exc:
            last_error = exc
    raise last_error
