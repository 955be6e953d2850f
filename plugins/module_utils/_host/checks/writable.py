# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The directories and directives that let a server write to the paths in its settings.

A changed unit restarts the server. So no directive is added for a path that the server can write to without one.
"""

from __future__ import annotations

import os
import re
import stat
import typing as t

from ..configuration import rendering, unit_file
from ..configuration.config import InstancePaths, Options
from ..configuration.config_file import ConfigFile
from ..configuration.outputs import Output, Use, outputs_of
from ..facts import text_of
from ..removal import is_orphaned
from . import access
from .access import Account, is_below

RUN = "/run"
KERNEL = ("/dev", "/proc", "/sys")
STREAMS = ("/dev/stdout", "/dev/stderr")
HOMES = ("/home", "/root", "/run/user")
SYSTEM = ("/usr", "/boot", "/efi")
TEMPORARY = ("/tmp", "/var/tmp")
MAX_SOCKET_PATH = 107
WORD = re.compile(r"""[-+]*(?:"([^"]*)"|'([^']*)'|(\S+))""")  # One word of a directive, with or without quotes.
# systemd creates these directories at each start, and gives them to the server's account.
PROVIDING = {
    "RuntimeDirectory": "/run/",
    "LogsDirectory": "/var/log/",
    "StateDirectory": "/var/lib/",
    "CacheDirectory": "/var/cache/",
}
# With one of these, the host's files do not show what the server can write.
UNPREDICTABLE = ("DynamicUser", "ExecStart", "ExecStartPre", "Group", "RootDirectory", "RootImage", "User")


class Needs(t.NamedTuple):
    """The directories to create, with their modes, and the lines to add to the unit. `error` names an unusable path."""

    directories: dict[str, int]
    directives: list[str]
    error: str


def needs_of(options: Options, paths: InstancePaths, unit: bool, drop_ins: t.Callable[[], t.Iterable[str]]) -> Needs:
    """Return what the paths in the settings need. `drop_ins` lists the files that alter the unit, if there is one."""
    outputs = outputs_of(ConfigFile(rendering.configuration(options, paths, [])), paths.kind)
    if not outputs:
        return Needs({}, [], "")
    view = _View(options, paths, unit, _added_directives(options, unit, drop_ins()))
    installed = outputs_of(ConfigFile(text_of(paths.configuration)), paths.kind)
    directories: dict[str, int] = {}
    lines = set()
    errors = []
    for output in outputs:
        directory = view.directory_of(output)
        line = view.directive_for(output, directory)
        if error := view.error(output, directory, line, is_new=output not in installed):
            # A server starts without its scratch directory, so that is an error only in a new setting.
            if output.use != Use.SCRATCH or output not in installed:
                errors.append(
                    f"holdfast_node_settings or holdfast_node_hcl: the server may not write to {output.path}, its "
                    f"{output.setting}. {error}"
                )
            continue
        lines.add(line)
        if view.must_create(directory):
            # Other accounts connect to a socket.
            directories[directory] = 0o755 if output.use == Use.SOCKET else directories.get(directory, 0o700)
    if any(line.startswith("RuntimeDirectory=") for line in lines):
        lines.add("RuntimeDirectoryPreserve=yes")  # It may hold a log, or the files of another instance.
    return Needs(directories, sorted(filter(None, lines)), errors[0] if errors else "")


def _added_directives(options: Options, unit: bool, drop_ins: t.Iterable[str]) -> dict[str, list[str]]:
    """Return the values of each directive that the administrator has added, in the inventory or in a drop-in."""
    directives = unit_file.unit_settings(options) if unit else {}
    for file in drop_ins:
        for _section, name, value in unit_file.assignments(text_of(file)):
            directives.setdefault(name, []).append(value)
    return directives


class _View:
    """The host's files as a server sees them. `directives` are those that the administrator has added to its unit."""

    def __init__(self, options: Options, paths: InstancePaths, unit: bool, directives: dict[str, list[str]]) -> None:
        self._options = options
        self._paths = paths
        self._unit = unit
        self._directives = directives
        self._account = Account.of(options)
        self._identity = self._account.identity(options["group"], self._words("SupplementaryGroups"))
        self._group_names = [options["group"] or self._account.name, *self._words("SupplementaryGroups")]
        self._group_ids = self._identity.groups if self._identity else access.group_ids(self._group_names)
        self._installed_lines = unit_file.output_directives(text_of(paths.unit_file))
        plugins = rendering.Plugins.of(options, paths.kind)
        own = [paths.data, *rendering.audit_directories(options)]
        if plugins.downloads:
            own.append(plugins.directory)
        self._own = [os.path.realpath(directory) for directory in own]
        self._provided = [
            _resolved(parent + word.partition(":")[0])
            for name, parent in PROVIDING.items()
            for word in self._words(name)
        ]
        self._mounted = [_resolved(word.partition(":")[0]) for word in self._words("TemporaryFileSystem")]
        self._mounted += [_resolved(word.split(":")[:2][-1]) for word in self._words("BindPaths")]

    def _words(self, *names: str) -> list[str]:
        text = " ".join(value for name in names for value in self._directives.get(name, ()))
        return ["".join(parts).lstrip("-+") for parts in WORD.findall(text)]

    def _last(self, name: str, default: str) -> str:
        return self._directives.get(name, [default])[-1]

    def _is_on(self, protection: str) -> bool:
        return self._last(protection, "yes").lower() not in ("no", "false", "off", "0")

    def _file_of(self, output: Output) -> str:
        return os.path.join("/", self._last("WorkingDirectory", "/").lstrip("-"), output.path)

    def directory_of(self, output: Output) -> str:
        """Return the directory in which the server creates its files."""
        path = self._file_of(output)
        if output.use == Use.FILE and os.path.islink(path) and not _is_in(path, KERNEL):
            path = os.path.realpath(path)
        return os.path.realpath(os.path.dirname(path) if output.use in (Use.FILE, Use.SOCKET) else path)

    def _is_private(self, directory: str) -> bool:
        """Return whether the unit replaces the directory with an empty temporary one."""
        return self._unit and self._is_on("PrivateTmp") and _is_in(directory, TEMPORARY)

    def _is_open(self, path: str) -> bool:
        """Return whether the unit allows writes to `path` without a directive of ours."""
        if not self._unit:
            return True
        protection = self._last("ProtectSystem", "strict")
        if protection != "strict":
            read_only = (*SYSTEM, "/etc") if protection == "full" else SYSTEM
            if not (protection == "full" or self._is_on("ProtectSystem")) or not _is_in(path, read_only):
                return True
        return self._is_declared(path) or (_is_in(path, HOMES) and not self._is_on("ProtectHome"))

    def _is_declared(self, path: str) -> bool:
        """Return whether the unit names `path`, or a directory above it, as writable."""
        declared = [_resolved(word) for word in self._words("ReadWritePaths", "ReadWriteDirectories")]
        return _is_in(path, (*self._own, *self._provided, *declared))

    def _is_protected_home(self, path: str) -> bool:
        """Return whether ProtectHome prevents writes to `path`. Only its value read-only allows exceptions."""
        if not self._unit or not _is_in(path, HOMES) or not self._is_on("ProtectHome"):
            return False
        return self._last("ProtectHome", "yes") != "read-only" or not self._is_declared(path)

    def _is_off_host(self, directory: str) -> bool:
        return self._is_private(directory) or _is_in(directory, (*KERNEL, *self._mounted))

    def _is_volatile(self, directory: str) -> bool:
        """Return whether systemd has to create the directory after a reboot."""
        return self._unit and _is_in(os.path.dirname(directory), (RUN,)) and not _is_in(directory, HOMES)

    def must_create(self, directory: str) -> bool:
        """Return whether the directory is missing, or was left behind by a removed server."""
        if self._is_off_host(directory) or self._is_volatile(directory):
            return False
        return not os.path.exists(directory) or is_orphaned(directory, 0o700)

    def directive_for(self, output: Output, directory: str) -> str:
        """Return the line that the unit needs for the directory, or ""."""
        if not self._unit or self._is_off_host(directory) or directory in self._own:
            return ""
        line = f"ReadWritePaths={directory}"
        is_volatile = self._is_volatile(directory)
        if is_volatile:
            line = f"RuntimeDirectory={os.path.relpath(directory, RUN)}"
        if line in self._installed_lines:
            return line
        if is_volatile and not os.path.exists(directory) and directory not in self._provided:
            return line
        return "" if self._is_open(os.path.join(directory, os.path.basename(output.path))) else line

    def error(self, output: Output, directory: str, line: str, is_new: bool) -> str:
        """Return why the server could not write the output, and the remedy, or "". Assume that its unit has `line`."""
        cause = self._obstacle(output, directory, line)
        is_for_others = output.use == Use.SOCKET or output.setting == "log_file"
        if not cause and is_new and is_for_others and self._is_private(directory):
            cause = "Its unit gives it a private /tmp and /var/tmp, in which no other program would find that file"
        if not cause:
            return self._owner_error(output)
        example = f"{_usual_parent(output)}/{self._paths.unit}-server"
        return f"{cause}. Leave the setting out, or use a new directory such as {example}, which the run then creates"

    def _is_unpredictable(self, capability: str) -> bool:
        return capability in self._words("AmbientCapabilities") or any(map(self._words, UNPREDICTABLE))

    def _owner_error(self, output: Output) -> str:
        """Return why the server could not give its socket to the configured owner, or ""."""
        account = self._account
        if not output.user or self._is_unpredictable("CAP_CHOWN") or (account.uid == 0 and not self._unit):
            return ""
        if output.user not in (account.name, str(account.uid)):
            return f"It cannot give a socket to another account: set socket_user to {account.name}"
        if output.group in self._group_names or set(access.group_ids([output.group])) & set(self._group_ids):
            return ""
        return (
            f"It is not in the group {output.group}: add that to SupplementaryGroups in holdfast_node_unit_settings, "
            "or change socket_group"
        )

    def _obstacle(self, output: Output, directory: str, line: str) -> str:
        if output.use == Use.SOCKET and len(os.fsencode(output.path)) > MAX_SOCKET_PATH:
            return f"The path of a socket has at most {MAX_SOCKET_PATH} bytes"
        if output.setting == "log_file" and re.search(r"[*?[]", output.path):
            return "The server rejects the characters *, ? and [ there"
        if self._unit and output.path in STREAMS and not self._words("StandardOutput", "StandardError"):
            return "Under systemd it cannot open that stream, and its log is in the journal anyway"
        if _is_in(directory, (*self._mounted, "/proc")):
            return ""
        if line and (error := self._directive_error(directory, line)):
            return error
        if self._is_unpredictable("CAP_DAC_OVERRIDE"):
            return ""
        if self._is_private(directory):
            is_usable = output.use == Use.CACHE or directory in TEMPORARY
            return "" if is_usable else "Its unit gives it an empty /tmp and /var/tmp, without that directory"
        if self._is_protected_home(os.path.join(directory, os.path.basename(output.path))):
            return f"Its unit hides {', '.join(HOMES)}"
        if line.startswith("RuntimeDirectory=") or _is_in(directory, self._provided):
            return ""
        return self._host_error(output, directory, line)

    def _directive_error(self, directory: str, line: str) -> str:
        if line in self._installed_lines:
            return ""
        if directory == "/":
            return "A relative path starts in /, which is read-only for it"
        if _is_in(directory, HOMES):
            return f"Its unit hides {', '.join(HOMES)}"
        if re.search(r"[\s%\"'\\:]", directory):
            return "Its directory has a character that is special to systemd (whitespace, %, :, a quote or a backslash)"
        if line.startswith("RuntimeDirectory=") and os.path.exists(directory) and self._is_shared(directory):
            return (
                f"Others use {directory}, and a reboot removes it. It works only if they create it at each boot, and "
                "it is among the ReadWritePaths in holdfast_node_unit_settings"
            )
        return ""

    def _is_shared(self, directory: str) -> bool:
        """Return whether an existing directory is not the server's alone, so that systemd must not take it over."""
        if is_orphaned(directory, 0o755):
            return False
        status = os.stat(directory)
        if not self._identity or not self._identity.uid:
            return True
        return status.st_uid != self._identity.uid or status.st_gid not in (0, self._identity.gid)

    def _host_error(self, output: Output, directory: str, line: str) -> str:
        """Return why the host's files or their permissions keep the server from writing the output, or ""."""
        denied = f"Its account {self._account.name} has no permission for"
        if self._is_reserved_for_root(directory):
            return f"{denied} {directory}"
        existing = [path for path in (*access.above(directory), directory) if os.path.lexists(path)]
        nearest = existing[-1]
        if not os.path.isdir(nearest):
            return f"{nearest} is not a directory"
        for path in existing:
            if not self._may(path, os.X_OK) and not is_orphaned(path, 0o700):
                return f"{denied} {path}"
        file = self._file_of(output)
        is_file = output.use == Use.FILE and os.path.exists(file) and not file.endswith("/")
        if is_file and os.path.isdir(file):
            return "That is a directory"
        if is_file and not self._may(file, os.W_OK):
            return f"{denied} that file"
        if is_file and not line:  # A new log needs its directory too, for the rotation.
            return ""
        if os.statvfs(nearest).f_flag & os.ST_RDONLY:
            return f"{nearest} is mounted read-only"
        if self.must_create(directory) or directory in self._own:
            return "" if os.access(nearest, os.W_OK) else f"This run has no permission for {nearest}"
        if nearest != directory:
            return f"{directory} does not exist"
        return "" if self._may(directory, os.W_OK) else f"{denied} {directory}, whose owner and mode stay as they are"

    def _is_reserved_for_root(self, directory: str) -> bool:
        """Return whether the run keeps the server's account from writing to a directory, which may not exist yet."""
        if self._account.uid in (0, os.getuid()):
            return False
        supervised = () if self._unit else (self._options["run_dir"], self._options["log_dir"])
        return directory in (self._options["config_dir"], self._paths.config) or _is_in(directory, supervised)

    def _may(self, path: str, mode: int) -> bool:
        """Return whether the server's account has a permission. A new account has only the groups that it is given."""
        if self._identity and os.geteuid() in (0, self._identity.uid):
            return self._identity.may(path, mode)
        status = os.stat(path)
        if not self._identity and is_orphaned(path, stat.S_IMODE(status.st_mode)):
            return True  # A new account usually gets the ID of the removed one.
        if status.st_uid == self._account.uid:
            mode <<= 6
        elif status.st_gid in self._group_ids:
            mode <<= 3
        return bool(status.st_mode & mode)


def _usual_parent(output: Output) -> str:
    if output.setting == "log_file":
        return "/var/log"
    return "/var/lib" if output.use == Use.CACHE else RUN


def _resolved(path: str) -> str:
    """Return the real path of a directory in a directive. If it has an unknown specifier, return the part above."""
    fixed, specifier, _rest = path.replace("%t", RUN).replace("%L", "/var/log").partition("%")
    return os.path.realpath(os.path.join("/", os.path.dirname(fixed) if specifier else fixed))


def _is_in(path: str, directories: t.Iterable[str]) -> bool:
    return any(is_below(path, directory.rstrip("/")) for directory in directories)
