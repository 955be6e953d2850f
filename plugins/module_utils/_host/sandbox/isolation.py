# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The bubblewrap sandbox of a drill.

It has no network, its files are in memory, and it sees only the host's programs and libraries.
"""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import stat
import subprocess
import sys
import typing as t

from ..._base.errors import RaftError, Refused
from ..._base.managed_plugins import FILE_PREFIX, name_in_file
from ..._base.products import HOLDFAST
from ..._base.waiter import Waiter
from ..configuration.plugins import PluginSetup
from ..configuration.settings import Settings
from . import limits, memory
from .order import Order

HOME = "/.drill"
PROGRAM = "drill.pyz"
SNAPSHOT = "snapshot"
SERVER = "server"
PLUGINS = "plugins"
# Not all of /usr, because software in /usr/local may keep its data and sockets there.
SYSTEM = (
    "/bin",
    "/lib",
    "/lib64",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/share/zoneinfo",
    "/etc/alternatives",
    "/etc/ld.so.cache",
)
ISOLATION = ("--unshare-all", "--die-with-parent", "--as-pid-1", "--new-session", "--cap-drop", "ALL")
START = f"import sys; sys.path.insert(0, sys.argv[1]); from {__name__.rsplit('.', 3)[0]}.%s import main; main()"
POLL_S = 0.25


def command(places: t.Sequence[str], files: t.Mapping[str, int]) -> list[str]:
    """Return the beginning of a command that runs in the sandbox.

    `files` maps names in its home directory to open files to copy there.
    """
    words = ["bwrap", *ISOLATION, "--dev", "/dev", "--dir", "/tmp", "--dir", HOME, "--chdir", HOME]
    bound: list[str] = []
    for place in sorted({*SYSTEM, *places}):
        if not any(place.startswith(f"{parent}/") for parent in bound):
            bound.append(place)
            words += ["--ro-bind-try", place, place]
    for name, descriptor in files.items():
        words += ["--file", str(descriptor), f"{HOME}/{name}"]
    return words


def can_execute(program: str) -> bool:
    """Return whether the sandbox can run a program of the host.

    It has no capabilities, so file modes apply even to root.
    """
    groups = {os.getegid(), *os.getgroups()}
    path = pathlib.Path(program)
    for part in (path, *path.parents):
        if not os.path.exists(part):
            continue
        status = os.stat(part)
        if status.st_uid == os.geteuid():
            execute_bit = stat.S_IXUSR
        elif status.st_gid in groups:
            execute_bit = stat.S_IXGRP
        else:
            execute_bit = stat.S_IXOTH
        if not status.st_mode & execute_bit:
            return False
    return True


def with_plugins(order: Order) -> tuple[Order, list[str], dict[str, t.BinaryIO]]:
    """Return the order with the host's plugins, bubblewrap's options for them, and those that must be copied.

    The sandbox gets only the executables of a plugin directory, which may hold other data too.
    """
    if order.product == HOLDFAST.name:
        return dataclasses.replace(order, new_plugins={}), [], {}
    current = PluginSetup.of(Settings.of_files(order.program, order.files, {}).items)
    declarations = [plugin for plugin in current.declarations if not _is_unlisted(order, plugin.file)]
    current = dataclasses.replace(current, declarations=declarations)
    new = PluginSetup.load(order.new_plugins) if order.new_plugins else current
    if new.directory == os.devnull and current.managed:  # An upgrade keeps the files that the catalog names.
        new = dataclasses.replace(new, directory=current.directory)
    options = []
    copies: dict[str, t.BinaryIO] = {}
    directories = {"": ""}
    for setup in (current, new):
        if setup.directory in directories:
            continue
        folder = f"{PLUGINS}/{len(directories)}"
        directories[setup.directory] = f"{HOME}/{folder}"
        options += ["--dir", f"{HOME}/{folder}"]
        for path in setup.executables():
            name = f"{folder}/{os.path.basename(path)}"
            source = os.path.realpath(path)
            if setup.directory == new.directory and os.path.basename(path) in order.sent_plugins:
                continue
            if _is_left_over(order, current, os.path.basename(path)):
                continue
            if can_execute(source):
                options += ["--ro-bind", source, f"{HOME}/{name}"]
            elif os.access(source, os.R_OK):  # Otherwise the drill names the mounts that need it.
                copies[name] = os.fdopen(os.open(source, os.O_RDONLY), "rb")
    plugins = {**vars(current), "directory": directories[current.directory]}
    new_plugins = {**vars(new), "directory": directories[new.directory]}
    return dataclasses.replace(order, plugins=plugins, new_plugins=new_plugins), options, copies


def _is_unlisted(order: Order, name: str) -> bool:
    """Return whether a drill's inventory has no version of the plugin in this file. A rehearsal needs the old ones."""
    if order.empty_host_plugins is None or order.package or not name.startswith(FILE_PREFIX):
        return False
    return name_in_file(name) not in map(name_in_file, order.empty_host_plugins)


def _is_left_over(order: Order, current: PluginSetup, name: str) -> bool:
    """Return whether a file of holdfast_plugins must not help a drill, because a rebuild would have to do without it.

    A rebuild takes such a file's entry out of the snapshot's catalog, unless only a key service can decrypt that.
    """
    if _is_unlisted(order, name):
        return True
    if order.empty_host_plugins is None or not order.relay or not name.startswith(FILE_PREFIX):
        return False
    return name not in order.empty_host_plugins and name not in [plugin.file for plugin in current.managed]


def run(order: Order, files: t.Mapping[str, t.BinaryIO]) -> dict[str, t.Any]:
    """Run the order's program in the sandbox, and return its findings. `files` are moved there, and closed."""
    order, plugin_options, plugin_files = with_plugins(order)
    files = {**files, **plugin_files}
    for file in files.values():
        file.seek(0)
    descriptors = {name: file.fileno() for name, file in files.items()}
    inherited = [*descriptors.values(), *filter(None, (order.relay, order.progress))]
    python = [os.path.realpath(sys.executable), "-I", "-S", "-c", START % order.inside, f"{HOME}/{PROGRAM}"]
    with subprocess.Popen(
        [*command(order.places, descriptors), *plugin_options, *python],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        pass_fds=inherited,
        env={"PATH": os.environ.get("PATH", os.defpath), "HOME": HOME, "LC_ALL": "C.UTF-8"},
    ) as process:
        try:
            for file in files.values():
                file.close()
            output, errors = _wait(process, order)
        finally:
            process.kill()
    reason = "".join(errors.decode("utf-8", "replace").strip().splitlines()[-1:])
    if reason.startswith("bwrap:"):
        raise Refused(
            f"the sandbox cannot be created ({reason}). Run the drill as root, or allow user namespaces on this host"
        )
    if process.returncode:
        raise limits.early_end("the sandbox", process.returncode, reason)
    return dict(json.loads(output))


def _wait(process: subprocess.Popen[bytes], order: Order) -> tuple[bytes, bytes]:
    """Send the order, and return the sandbox's output and errors. Raise RaftError if it runs out of time or memory."""
    waiter = Waiter(order.timeout)
    unsent: bytes | None = order.line()
    while waiter.left():
        try:
            return process.communicate(unsent, timeout=POLL_S)
        except subprocess.TimeoutExpired:
            unsent = None
        if memory.available() < memory.RESERVE:
            raise Refused(
                "the drill was stopped, because the host ran short of memory. Add memory, or set holdfast_drill_host"
            )
    raise RaftError(
        f"the drill was stopped after {order.timeout} s. If the data needs longer, raise holdfast_restore_timeout"
    )
