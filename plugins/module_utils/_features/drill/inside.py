# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The program that runs in the sandbox. It restores the snapshot, reads the data, and rehearses the upgrade.

It reads an Order from standard input and prints its findings as JSON. It is the sandbox's first process, so its end
stops the server.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import socket
import subprocess
import sys
import tarfile
import threading
import time
import typing as t

from ..._base import server_texts
from ..._base.errors import ApiError, NotFound, RaftError, Refused
from ..._base.products import HOLDFAST
from ..._cluster import plugin_mounts
from ..._cluster.backup import record
from ..._cluster.contents import version_changes
from ..._cluster.contents.source import Copy
from ..._host.configuration.plugins import PluginSetup
from ..._host.installation import release
from ..._host.sandbox import limits, relay
from ..._host.sandbox.isolation import PLUGINS, SERVER, SNAPSHOT
from ..._host.sandbox.order import Order
from ..._host.sandbox.server import LOG, Server
from ..._http.bulk import meter
from .contents import Contents, Reader

GRACE_S = 10  # The program outside normally enforces the time limit, and reports it.


@contextlib.contextmanager
def restored(order: Order, findings: dict[str, t.Any], moves_mounts: bool = True) -> t.Iterator[Server]:
    """Provide a server that has the snapshot's data, and add its version and the time of the restore to `findings`."""
    began = time.monotonic()
    server = Server(order, SNAPSHOT)
    try:
        server.restore()
        if moves_mounts:
            _move_mounts(server, order.plugins)
        findings.update(restore_seconds=time.monotonic() - began, version=server.version)
        yield server
    except RaftError:
        log_text = pathlib.Path(LOG).read_text(encoding="utf-8", errors="replace")
        if any(text in log_text for text in server_texts.AUDIT_FAILED):
            raise Refused(
                "the restored server answers no request, because none of its audit devices works without a network. "
                "Enable a file audit device beside the socket device, and save a new snapshot"
            ) from None
        raise


def _move_mounts(server: Server, plugins: t.Mapping[str, t.Any]) -> None:
    """Move the mounts to the plugins of holdfast_plugins, as the playbooks restore and upgrade do."""
    managed = PluginSetup.load(plugins).managed
    versions = {(plugin.kind, plugin.name): plugin.version for plugin in managed if plugin.kind != "kms"}
    if not versions:
        return
    survey = plugin_mounts.PluginMounts(
        lambda path: server.api.request("GET", path).get("data") or {},
        lambda path, body: server.api.request("PUT", path, dict(body)),
        versions,
    )
    for mount in survey.outdated():
        with contextlib.suppress(ApiError):  # Other data must stay recoverable, and a drill names the broken mount.
            survey.move(mount, plugin_mounts.has_latest([server.version]))


def drill(order: Order, findings: dict[str, t.Any]) -> None:
    """Run the drill, and add each result to `findings` as soon as it is known. Raise RaftError if it fails."""
    with restored(order, findings) as server:
        contents = Reader(server.api).read()
    findings.update(counts=contents.counts, sealed=contents.sealed)
    with contextlib.suppress(NotFound):
        findings["begun"] = record.Record.parse(server.api.request("GET", record.PATH).get("data") or {}).begun
    if not order.package:
        contents.check_serving()
    else:
        try:
            upgraded = _rehearse(order, server, contents, findings)
        except Refused as exc:
            contents.check_serving()
            raise Refused(
                f"the snapshot is good, but the upgrade to {order.package} could not be rehearsed: {exc}"
            ) from None
        except RaftError as exc:
            _check_downloaded(order, exc)
            raise RaftError(
                f"the snapshot is good, but the upgrade to {order.package} failed on it: {exc}. Do not upgrade"
            ) from None
        upgraded.check_serving()  # A mount that the upgrade repairs must not stop that upgrade.
        findings["upgrade"] = {"version": server.version, "added": upgraded.missing_in(contents)}
        findings["repaired"] = sorted(contents.broken)
        is_certain = findings.pop("has_certain_obstacle", False)
        is_accepted = order.accepts_differences or (order.accepts_possible and not is_certain)
        if findings.get("obstacles") and not is_accepted:
            override = "version_differences" if is_certain else "possible_differences"
            obstacles = " ".join(findings.pop("obstacles"))  # Otherwise the report repeats them as warnings.
            raise RaftError(
                f"the snapshot is good, but the upgrade to {order.package} could lock clients out or grant them more. "
                f"{obstacles} Then save a new snapshot, and run again. {version_changes.STILL_NAMED} "
                f"To accept all of this, set holdfast_override={override}"
            )


def _check_downloaded(order: Order, error: RaftError) -> None:
    """Raise RaftError if the rehearsal may have failed only because the sandbox cannot download a plugin."""
    plugins = PluginSetup.load(order.new_plugins)
    if names := [plugin.name for plugin in plugins.declarations if plugins.awaits_download(plugin)]:
        raise RaftError(
            f"the upgrade to {order.package} failed without the plugins {', '.join(names)}, which this host has not "
            f"downloaded yet: {error}. First run build with these plugins and the old version"
        )


def _rehearse(order: Order, server: Server, before: Contents, findings: dict[str, t.Any]) -> Contents:
    """Start the new version on the restored data, and return its contents. Add its differences to `findings`.

    Raise RaftError if it loses anything.
    """
    program, version = _install(order)
    if version:  # Only the old version can read a policy that the new one rejects.
        with contextlib.closing(Copy(server.api, order.product, server.version)) as copy:
            obstacles, findings["differences"] = version_changes.examine(copy, version)
        findings["obstacles"] = [obstacle.text for obstacle in obstacles]
        findings["has_certain_obstacle"] = any(obstacle.is_certain for obstacle in obstacles)
    server.reopen(program)
    _move_mounts(server, order.new_plugins)
    after = Reader(server.api).read()
    before.check_kept_in(after)
    for proof in before.proofs:
        proof.check(server.api)
    return after


def _install(order: Order) -> tuple[str, str]:
    """Install the new version in the sandbox. Return its executable, and the number of a release file's version."""
    version = ""
    home = os.path.abspath("new")
    if order.product == HOLDFAST.name:
        with tarfile.open(order.package) as tar:
            pathlib.Path("install.py").write_bytes(t.cast(t.BinaryIO, tar.extractfile("install.py")).read())
        command = [order.python, "-I", "install.py", home, "new", "--archive", order.package]
        process = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if process.returncode:
            raise limits.error_for(" ".join(process.stderr.split())[-300:])
        program = f"{home}/current/bin/{HOLDFAST.program}"
    else:
        version = release.read(order.package, home).version
        os.chmod(home, 0o700)
        program = home
    os.unlink(order.package)
    return program, version


def _discard_syslog() -> None:
    """Accept and discard messages at /dev/log, so that a syslog audit device in the snapshot works."""
    sink = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    sink.bind("/dev/log")

    def discard() -> None:
        while True:
            sink.recv(1)

    threading.Thread(target=discard, daemon=True).start()


def main(work: t.Callable[[Order, dict[str, t.Any]], None] = drill) -> None:
    order = Order.read(sys.stdin.buffer)
    limit = threading.Timer(order.timeout + GRACE_S, os._exit, [1])
    limit.daemon = True
    limit.start()
    _discard_syslog()
    if os.path.exists(SERVER):
        os.chmod(SERVER, 0o700)
    for name in order.sent_plugins:
        os.rename(name, os.path.join(order.new_plugins["directory"], name))
    for plugin in pathlib.Path(PLUGINS).glob("*/*"):
        if not os.access(plugin, os.X_OK):
            plugin.chmod(0o700)
    if order.progress:
        meter.serve(order.progress)
    if order.relay:
        relay.listen(order.relay)
    findings: dict[str, t.Any] = {}
    try:
        work(order, findings)
    except RaftError as exc:
        findings.update(error=str(exc), refused=isinstance(exc, Refused))
    json.dump(findings, sys.stdout)
