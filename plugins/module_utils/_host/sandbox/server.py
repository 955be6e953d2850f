# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The temporary server of a drill, which runs inside the sandbox."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import http
import json
import os
import pathlib
import subprocess
import time
import typing as t

from ..._base import server_texts
from ..._base.errors import ApiError, Forbidden, RaftError, Refused, Sealed, Unreachable
from ..._base.products import HOLDFAST, VAULT, version_of
from ..._base.waiter import Waiter
from ..._http.host_client import Api, Body
from ..configuration.plugins import PluginSetup
from ..log import errors_in
from . import limits
from .order import Order

ADDRESS = "127.0.0.1:8200"  # The sandbox has a loopback interface of its own.
CONFIGURATION = "server.json"
DATA = "data"
LOG = "server.log"
WAIT_S = 120  # For a server to start or to become active, plus a second for each MB of the snapshot.
STOP_WAIT_S = 15
KEY_ADVICE = (
    "It is from another cluster or from before a rekey, or the stored keys are wrong. Give its keys in "
    "holdfast_restore_shares_file"
)


def configuration(order: Order) -> dict[str, t.Any]:
    """Return the configuration of a single server that generates a root token without a token. It holds no key."""
    limit = f"{order.timeout}s"
    listener = {"address": ADDRESS, "tls_disable": True, "max_request_duration": limit, "http_read_timeout": limit}
    settings: dict[str, t.Any] = {
        "storage": {"raft": {"path": os.path.abspath(DATA), "node_id": "drill", "performance_multiplier": "1"}},
        "listener": {"tcp": listener},
        "api_addr": f"http://{ADDRESS}",
        "cluster_addr": "https://127.0.0.1:8201",
        "disable_mlock": True,
        **PluginSetup.load(order.plugins).configuration(),
    }
    if order.product == VAULT.name:
        settings["enable_unauthenticated_access"] = ["generate-root"]
    else:
        listener["disable_unauthed_generate_root_endpoints"] = False
    if order.product != HOLDFAST.name:
        listener["max_request_size"] = 1 << 40
        # Vault 2.0.1 can deadlock if autopilot runs during a restore. A single server does not need it.
        settings["storage"]["raft"].update(autopilot_update_interval="1h", autopilot_reconcile_interval="2h")
    if order.relay:
        settings["seal"] = order.seal
    for name, key_id in zip(("current_key", "previous_key"), order.seal_keys):
        seal = settings.setdefault("seal", {"static": {}})
        seal["static"][name] = f"env://{name.upper()}"
        seal["static"][f"{name}_id"] = key_id
    return settings


class Server:
    """A server with its files in the working directory. Its methods raise RaftError with the cause of a failure."""

    def __init__(self, order: Order, snapshot: str) -> None:
        self._order = order
        self._snapshot = snapshot
        self._wait_seconds = WAIT_S + os.path.getsize(snapshot) // 1_000_000
        self._process: subprocess.Popen[bytes] | None = None
        self._audit_files: set[str] = set()
        self.api = Api(f"http://{ADDRESS}", timeout=self._wait_seconds)
        os.mkdir(DATA)

    @property
    def status(self) -> Body:
        return self.api.request("GET", "sys/seal-status")

    @property
    def version(self) -> str:
        return version_of(self.status)

    def restore(self) -> None:
        """Initialize the server, replace its data with the snapshot's, and open that with the order's keys."""
        kind = "recovery" if self._order.unseals_itself else "secret"
        try:
            self._start(self._order.program)
            keys = self.api.request("PUT", "sys/init", {f"{kind}_shares": 1, f"{kind}_threshold": 1})
        except RaftError as exc:
            if self._order.relay and not isinstance(exc, Refused):
                raise RaftError(f"an empty server does not work with that seal in the sandbox: {exc}") from None
            raise
        self._unseal(keys.get("keys") or ())
        temporary = dataclasses.replace(self.api, token=keys["root_token"])
        self._upload(temporary)
        os.unlink(self._snapshot)
        self._until(
            lambda: self._new_audit_files() or self.status["sealed"] or _rejects(temporary), "finish the restore"
        )
        self.reopen(self._order.program)  # Only a restart makes the server read the snapshot's number of unseal keys.
        self.api = dataclasses.replace(self.api, token=self._root_token())

    def reopen(self, program: str) -> None:
        """Stop the server, start `program` on the same data, and unseal it."""
        if self._process:
            self._process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):  # Vault 2.0.1 can deadlock while it stops.
                self._process.wait(STOP_WAIT_S)
            self._process.kill()
            self._process.wait()
            for file in self._new_audit_files():
                self._audit_files.add(file)
                _create_parents(file)
        self._start(program)
        self._unseal(self._order.shares)
        if self._new_audit_files():
            self.reopen(program)

    def _new_audit_files(self) -> set[str]:
        """Return the audit logs that the server could not open, and whose directories have not been created yet.

        OpenBao and Vault create missing directories with mode 0600, and then cannot enter them. The paths are encrypted
        in the snapshot, so only the server's log tells them.
        """
        log = pathlib.Path(LOG).read_text(encoding="utf-8", errors="replace")
        return set(server_texts.AUDIT_FILE_DENIED.findall(log)) - self._audit_files

    def _start(self, program: str) -> None:
        order = self._order
        if program != order.program:
            order = dataclasses.replace(order, plugins=order.new_plugins)
        pathlib.Path(CONFIGURATION).write_text(json.dumps(configuration(order)), encoding="utf-8")
        keys = dict(zip(("CURRENT_KEY", "PREVIOUS_KEY"), self._order.seal_keys.values()))
        try:
            with open(LOG, "wb") as log:
                self._process = subprocess.Popen(  # pylint: disable=consider-using-with
                    [program, "server", f"-config={CONFIGURATION}"],
                    env={**os.environ, **keys, "AWS_EC2_METADATA_DISABLED": "true"},
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                )
        except OSError as exc:
            error_class = Refused if program == self._order.program or isinstance(exc, PermissionError) else RaftError
            raise error_class(f"{program} cannot be started in the sandbox: {exc.strerror}") from None
        self._until(lambda: self.status, "start")

    def _unseal(self, shares: t.Sequence[str]) -> None:
        if not self._order.unseals_itself:
            try:
                opened = any(not self.api.request("PUT", "sys/unseal", {"key": share})["sealed"] for share in shares)
            except ApiError as exc:
                advice = f". {KEY_ADVICE}" if exc.status == http.HTTPStatus.BAD_REQUEST else ""
                raise RaftError(f"the unseal keys do not open the snapshot ({'; '.join(exc.errors)}){advice}") from None
            if not opened and self.status["progress"]:
                raise RaftError(f"the snapshot needs {self.status['t']} unseal keys, and there are only {len(shares)}")
        self._until(lambda: self._new_audit_files() or self.api.request("GET", "sys/health"), "become active")

    def _upload(self, api: Api) -> None:
        """Send the snapshot. With auto-unseal it is not forced, so that the server verifies the seal's key."""
        try:
            with open(self._snapshot, "rb") as stream:
                endpoint = "snapshot" if self._order.unseals_itself else "snapshot-force"
                api.upload(f"sys/storage/raft/{endpoint}", stream)
        except Unreachable as exc:
            raise limits.error_for(f"the server did not take the snapshot ({exc}). {self._last_error()}") from None
        except ApiError as exc:
            if self._order.relay and exc.says(server_texts.FOREIGN_SNAPSHOT):
                raise RaftError(
                    "the key service cannot decrypt the snapshot. It is from another cluster, or its key is lost"
                ) from None
            if self._order.seal_keys and exc.says(server_texts.FOREIGN_SNAPSHOT):
                raise RaftError(
                    "the seal key does not open the snapshot. It is from another cluster or from before a rotation, or "
                    "the stored key is wrong. Copy its key to previous.seal.key in holdfast_secrets_dir"
                ) from None
            reason = "; ".join(exc.errors)[:300] or "no reason given"
            raise limits.error_for(f"the server rejected the snapshot with status {exc.status}: {reason}") from None

    def _root_token(self) -> str:
        attempt = self.api.request("PUT", "sys/generate-root/attempt", {})
        kind = "recovery" if self._order.unseals_itself else "unseal"
        try:
            for share in self._order.shares:
                request = {"key": share, "nonce": attempt["nonce"]}
                progress = self.api.request("PUT", "sys/generate-root/update", request)
                if progress.get("encoded_token"):
                    encoded = base64.b64decode(progress["encoded_token"] + "==")
                    pad = attempt["otp"].encode()
                    return bytes(byte ^ pad_byte for byte, pad_byte in zip(encoded, pad)).decode()
        except ApiError as exc:
            raise RaftError(
                f"the {kind} keys give no root token for the snapshot ({'; '.join(exc.errors)}). {KEY_ADVICE}"
            ) from None
        raise RaftError(
            f"the snapshot needs {attempt['required']} {kind} keys, and there are only {len(self._order.shares)}"
        )

    def _until(self, condition: t.Callable[[], object], goal: str) -> None:
        for _round in Waiter(self._wait_seconds).rounds(0.1):
            with contextlib.suppress(ApiError, Unreachable):
                if condition():
                    return
            if self._process and self._process.poll() is not None:
                status = self._process.returncode
                raise limits.error_for(
                    f"the server ended with status {status} before it could {goal}. {self._last_error()}", status
                )
        raise limits.error_for(f"the server did not {goal} within {self._wait_seconds} s. {self._last_error()}")

    def _last_error(self) -> str:
        """Return a sentence with the last errors in the server's log, or else with its last line."""
        lines = pathlib.Path(LOG).read_text(encoding="utf-8", errors="replace").strip().splitlines()
        relevant_lines = [line for line in lines if "expiration:" not in line]
        errors = errors_in(relevant_lines, time.time()) or lines[-1:]
        return f"Its log says: {' '.join(errors)}" if errors else "Its log is empty"


def _create_parents(file: str) -> None:
    """Create the directories above a file, and make those that the server has created accessible."""
    for directory in reversed(pathlib.Path(file).absolute().parents):
        directory.mkdir(exist_ok=True)
        if not directory.stat().st_mode & 0o100:
            directory.chmod(0o700)


def _rejects(api: Api) -> bool:
    """Return whether the server no longer accepts the client's token."""
    try:
        api.request("GET", "auth/token/lookup-self")
    except (Forbidden, Sealed):
        return True
    return False
