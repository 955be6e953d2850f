# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The program, account and settings with which a server's service would start it."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import glob
import grp
import json
import os
import pwd
import re
import typing as t

from ..._base.address import Endpoint
from ..._base.errors import NotPossible
from ..._base.products import HOLDFAST
from ..._base.results import Obstacle
from ..account import Identity
from ..checks.conflicts import listeners
from ..configuration.settings import Settings, configuration_files
from ..facts import environment_of_process, start_time, text_of
from ..location import Installation
from ..service.managers import parse_properties

PROGRAM = re.compile(r"(holdfast|bao|openbao|vault)([-_.]?v?\d[\w.+-]*)?")
# With these properties, the server sees other files than this module does.
OWN_FILE_SYSTEM = ("RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths")


def obstacle(kind: str, cause: str, remedy: str, *commands: str) -> Obstacle:
    """Return a reason why the server would not start."""
    return Obstacle(kind=kind, cause=cause, remedy=remedy, commands=list(commands))


@dataclasses.dataclass
class Launch:
    """The next start of a server. `pid` is its current process, or 0. `unit` has the properties of its unit."""

    server: Installation
    settings: Settings
    unit: t.Mapping[str, str] = dataclasses.field(repr=False)
    user: str
    pid: int

    @classmethod
    def of(cls, server: Installation) -> Launch:
        """Read the definition of the service. Raises NotPossible if there is none."""
        unit = parse_properties(server.properties)
        pid = server.service.pid
        if not server.unit:
            return cls._supervised(server, pid)
        if not unit:
            raise NotPossible("systemd is not available")
        if unit.get("LoadState") == "not-found" and not pid and not any(map(os.path.exists, server.settings.files)):
            raise NotPossible(f"there is no unit {server.unit}")
        settings = Settings.of_unit(server.properties)
        if pid and not _is_server(settings.program):  # A script may have replaced itself with the server.
            settings = _of_process(pid) or settings
        directory = _working_directory(unit)
        arguments = "".join(f" -config={os.path.join(directory, file)}" for file in settings.files)
        if not all(map(os.path.isabs, settings.files)):
            settings = Settings.of_files(settings.program, configuration_files(arguments), settings.environment)
        return cls(server, settings, unit, unit.get("User") or "0", pid)

    @classmethod
    def _supervised(cls, server: Installation, pid: int) -> Launch:
        try:
            with open(server.service.files[0], encoding="utf-8") as stream:
                arguments = json.load(stream)
                user = str(os.fstat(stream.fileno()).st_uid)
        except FileNotFoundError:
            raise NotPossible("the supervisor has no record of a start") from None
        if "--user" in arguments and user == "0":
            user = arguments[arguments.index("--user") + 1]
        program = arguments[arguments.index("--") + 1]
        unit = {}
        if "--environment" in arguments:
            unit["EnvironmentFile"] = arguments[arguments.index("--environment") + 1]
        return cls(server, dataclasses.replace(server.settings, program=program), unit, user, pid)

    def require_same_view(self) -> None:
        """Raise NotPossible unless this module can see the files as the server does."""
        if not _is_server(self.settings.program):
            raise NotPossible(f"its unit starts it through {self.settings.program or 'an unknown program'}")
        if any(self.unit.get(name) for name in OWN_FILE_SYSTEM) or self.unit.get("DynamicUser") == "yes":
            raise NotPossible("its unit gives it a file system of its own")
        if "cap_dac" in self.unit.get("AmbientCapabilities", ""):
            raise NotPossible("its unit exempts it from file permissions")

    @functools.cached_property
    def identity(self) -> Identity:
        """Return the server's account. Raises KeyError if it or one of its groups does not exist."""
        try:
            account = pwd.getpwuid(int(self.user)) if self.user.isdigit() else pwd.getpwnam(self.user)
            user, uid, gid = account.pw_name, account.pw_uid, account.pw_gid
        except KeyError:
            if not self.user.isdigit():
                raise
            user, uid, gid = self.user, int(self.user), int(self.user)
        group = self.unit.get("Group") or str(gid)
        gid = _group_id(group)
        with contextlib.suppress(KeyError):  # A number needs no name.
            group = grp.getgrgid(gid).gr_name
        groups = [_group_id(name) for name in self.unit.get("SupplementaryGroups", "").split()]
        if self.server.unit:
            groups += os.getgrouplist(user, gid)
        return Identity(uid, gid, groups, user, group)

    @property
    def is_holdfast(self) -> bool:
        return os.path.basename(os.path.realpath(self.settings.program)).startswith(HOLDFAST.program)

    @property
    def environment_files(self) -> dict[str, bool]:
        """Return each environment file, and whether it is required."""
        if "EnvironmentFile" in self.unit:
            return {self.unit["EnvironmentFile"]: True}
        files = re.findall(r"(?m)^EnvironmentFiles=(.+) \(ignore_errors=(\w+)", self.server.properties)
        return {path: ignored == "no" for path, ignored in files}

    @property
    def unit_files(self) -> list[str]:
        return [*self.unit.get("FragmentPath", "").split(), *self.unit.get("DropInPaths", "").split()]

    def absolute(self, path: str) -> str:
        """Return a path as the server resolves it."""
        return os.path.normpath(os.path.join(_working_directory(self.unit), path))

    @functools.cached_property
    def start_time(self) -> float:
        """Return the Unix time at which the process started, or 0 if there is none."""
        return start_time(self.pid)

    def has_changed(self, *paths: str) -> bool:
        """Return whether any of the files may differ from what the running process has read."""
        try:
            return any(max(os.stat(path).st_ctime, os.lstat(path).st_ctime) > self.start_time for path in paths)
        except (FileNotFoundError, NotADirectoryError, PermissionError):
            return True

    @functools.cached_property
    def is_edited(self) -> bool:
        """Return whether the settings may differ from those of the running process."""
        files = [*self.settings.files, *self.unit_files, *filter(os.path.exists, self.environment_files)]
        files += filter(os.path.isdir, re.findall(r"\s--?config[= ](\S+)", self.unit.get("ExecStart", "")))
        return self.has_changed(*files)

    @functools.cached_property
    def open_files(self) -> dict[str, str]:
        """Return the target of each link in /proc/PID/fd. It is empty if this account may not read them."""
        targets = {}
        for link in glob.glob(f"/proc/{self.pid}/fd/*"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
                targets[link] = os.readlink(link)
        return targets

    @functools.cached_property
    def listening(self) -> list[Endpoint]:
        """Return the addresses on which the process listens."""
        targets = set(self.open_files.values())
        return [listener.place for listener in listeners() if f"socket:[{listener.inode}]" in targets]

    def misconfigured(self, cause: str) -> Obstacle:
        """Return an obstacle that lies in the configuration."""
        files = self.settings.files
        return obstacle("installed" if self.server.paths else "host", cause, f"Correct {', '.join(files) or 'it'}")

    def repair_of(self, path: str) -> str:
        """Return the kind of obstacle for a missing or damaged file: `installed` if the playbook build writes it."""
        paths = self.server.paths
        if not paths:
            return "host"
        files = (paths.configuration, paths.environment, paths.ca, paths.certificate, paths.key, paths.unit_file)
        return "installed" if path in files else "host"


def _is_server(program: str) -> bool:
    return bool(PROGRAM.fullmatch(os.path.basename(program)))


def _group_id(name: str) -> int:
    return int(name) if name.isdigit() else grp.getgrnam(name).gr_gid


def _working_directory(unit: t.Mapping[str, str]) -> str:
    directory = unit.get("WorkingDirectory", "").lstrip("!-")
    if directory == "~":
        return os.path.expanduser(f"~{unit.get('User', '')}")
    return directory or "/"


def _of_process(pid: int) -> Settings | None:
    """Return the settings that a server's command line names, or None if it is no server or cannot be read."""
    words = text_of(f"/proc/{pid}/cmdline").split("\0")
    programs = [word for word in words[:2] if _is_server(word) and os.path.isabs(word)]
    environment = environment_of_process(pid)
    files = configuration_files(" ".join(words))
    if not programs or not environment or not all(map(os.path.isabs, files)):
        return None
    return Settings.of_files(programs[0], files, environment)
