# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of a server's configuration, by its own program and for errors that it finds only when it starts."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import typing as t

from ..._base import hcl
from ..._base.address import DEFAULT_ADDRESS, endpoint, overlap
from ..._base.errors import NotPossible, RaftError
from ..._base.products import HOLDFAST
from ..._base.results import Obstacle
from ..checks.conflicts import Holder, holder_of, is_local, resolved
from ..facts import text_of
from ..log import MAX_QUOTE
from . import permissions
from .launch import Launch, obstacle

VALIDATION_TIMEOUT_S = 30
# OpenBao and Vault load their files in order, before they do anything else. An error about this impossible path
# therefore means that they accept the others. Their commands for validation differ between versions.
LAST_FILE = "/dev/null/end.hcl"
CHOICES = {
    "log_level": ("trace", "debug", "notice", "info", "warn", "warning", "err", "error"),
    "tls_min_version": ("tls10", "tls11", "tls12", "tls13"),
    "tls_max_version": ("tls10", "tls11", "tls12", "tls13"),
}


def check_files(launch: Launch) -> t.Iterator[Obstacle]:
    """Find configuration files that the server could not read."""
    for path in launch.settings.files:
        for fault in permissions.check_readable(launch, "configuration", path):
            if fault["kind"] == "installed":  # Without this file, build takes the data for that of another server.
                directory = shlex.quote(os.path.dirname(path))
                fault["commands"] = [f"mkdir -p {directory} && {permissions.create_file(path)}"]
            yield fault


def run_program(launch: Launch, *arguments: str) -> tuple[int, str]:
    """Run the server's program with its account and environment, and return the exit status and the output."""
    inherited = {"PATH": os.environ.get("PATH", os.defpath), "HOME": "/dev/null"} if launch.server.unit else os.environ
    try:
        result = subprocess.run(  # pylint: disable=ansible-bad-function
            [launch.settings.program, *arguments],
            env={**inherited, **launch.settings.environment, "PYTHONDONTWRITEBYTECODE": "1"},
            cwd=launch.absolute("."),
            preexec_fn=launch.identity.assume,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=VALIDATION_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise RaftError(f"{launch.settings.program} did not end within {VALIDATION_TIMEOUT_S} s") from None
    return result.returncode, result.stdout.decode(errors="replace")


def validate(launch: Launch) -> t.Iterator[Obstacle]:
    """Let the program load its configuration."""
    settings = launch.settings
    arguments = [f"-config={file}" for file in settings.files]
    if launch.is_holdfast:
        status, output = run_program(launch, *HOLDFAST.check, *arguments)
        is_valid = status == 0
    else:
        status, output = run_program(launch, "server", *arguments, f"-config={LAST_FILE}")
        is_valid = LAST_FILE in output
    if is_valid:
        return
    if settings.errors:  # The program may quote a secret, which cannot be recognised in an invalid file.
        yield launch.misconfigured(f"its configuration has a syntax error ({settings.errors[0]})")
        return
    if "CREDENTIALS_DIRECTORY" in output or "/run/credentials/" in output:
        raise NotPossible("only systemd can provide its credentials")
    for value in sorted(settings.environment.values(), key=len, reverse=True):
        if len(value) >= hcl.MIN_SECRET_LENGTH:
            output = output.replace(value, "…")
    output = " ".join(output.split())
    for file in settings.files:
        output = hcl.redact(output, text_of(file))
    yield launch.misconfigured(f"it rejects its configuration ({output[-MAX_QUOTE:] or f'status {status}'})")


def check_settings(launch: Launch) -> t.Iterator[Obstacle]:
    """Find errors that OpenBao and Vault notice only after they have loaded their files."""
    settings = launch.settings
    if not settings.blocks("storage", "backend"):
        yield launch.misconfigured("its configuration has no storage block")
    if launch.is_holdfast:
        return
    if settings.raft("path") and not settings.value("cluster_addr"):
        yield launch.misconfigured("its configuration has no cluster_addr, which Raft needs")
    values = []
    if not settings.variable("LOG_LEVEL") and "-log-level" not in launch.unit.get("ExecStart", ""):
        values.append(("log_level", settings.value("log_level")))
    for listener in settings.blocks("listener"):
        if listener.kind == "tcp" and not listener.is_true("tls_disable"):
            values += listener.values.items()
            if not listener.values.get("tls_cert_file") or not listener.values.get("tls_key_file"):
                yield launch.misconfigured("a listener with TLS lacks tls_cert_file or tls_key_file")
    for name, value in values:
        if value and name in CHOICES and value.strip().lower() not in CHOICES[name]:
            yield launch.misconfigured(f"its {name} is none of {', '.join(CHOICES[name])}")


def listener_urls(launch: Launch) -> list[str]:
    """Return the addresses on which the server would listen. A cluster address has the scheme `tcp`.

    The host of a template, which only the server can resolve, is empty.
    """
    urls = []
    for listener in launch.settings.blocks("listener"):
        if listener.kind != "tcp":
            continue
        address = re.sub(r"\[?\{\{.*\}\}\]?", "", listener.values.get("address") or DEFAULT_ADDRESS)
        next_port = f"{address.rpartition(':')[0]}:{endpoint(address)[1] + 1}"
        cluster_address = re.sub(r"\[?\{\{.*\}\}\]?", "", listener.values.get("cluster_address") or next_port)
        scheme = "http" if listener.is_true("tls_disable") else "https"
        urls += [f"{scheme}://{address}", f"tcp://{cluster_address}"]
    return urls


def check_ports(launch: Launch) -> t.Iterator[Obstacle]:
    """Find addresses on which the server could not listen."""
    if launch.pid and not launch.open_files:
        if not launch.is_edited:  # The server has opened these very ports.
            return
        raise NotPossible("this account may not see the server's sockets")
    for number, url in enumerate(listener_urls(launch)):
        host, port = endpoint(url)
        is_cluster_port = url.startswith("tcp:")
        if is_cluster_port and number > 1:  # One is enough.
            continue
        if any(own == place for own in launch.listening for place in resolved(url)):
            continue
        if not is_local(host):
            yield launch.misconfigured(f"the address {host} of its listener does not belong to the host")
        elif any(overlap(own, (host, port)) for own in launch.listening):
            continue
        elif holder := holder_of(url, launch.pid, ""):
            if not _is_the_server(launch, holder):
                cause = f"its {'cluster' if is_cluster_port else 'API'} port {port} is held by {holder}"
                yield obstacle("port", cause, "Stop that program, or give it another port")


def _is_the_server(launch: Launch, holder: Holder) -> bool:
    """Return whether a port's holder is this server, which may have been started by hand or a moment ago.

    Raises NotPossible if this account cannot tell.
    """
    if not holder.pid and launch.server.service.pid != launch.pid:
        raise NotPossible("the server has just started, and this account may not see its sockets")
    command = text_of(f"/proc/{holder.pid}/cmdline")
    return any(file in command for file in launch.settings.files)
