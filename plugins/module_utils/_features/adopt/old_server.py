# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of the server that another tool has installed, from its unit and its files."""

from __future__ import annotations

import contextlib
import dataclasses
import glob
import grp
import os
import pwd
import shutil
import subprocess
import typing as t

from ..._base import versions
from ..._base.errors import RaftError
from ..._base.products import OPENBAO, VAULT, Product
from ..._host import facts
from ..._host.configuration import unit_file
from ..._host.configuration.settings import read_environment
from ..._host.installation.identification import VERSION_TIMEOUT_S, ask_version
from ..._host.next_start.launch import PROGRAM
from . import hardening, joins, needs, unit
from .old_configuration import SAVED_KEYS, OldConfiguration
from .setup import Setup

SYSTEMD_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# The flags that override the setting of the same name.
FLAGS = ("log-file", "log-format", "log-level", "log-rotate-bytes", "log-rotate-duration", "log-rotate-max-files")
CLOCK_TOLERANCE_S = 1.0
LONGEST_DIRECTIVE = 40
RESTART_FIRST = "Run the playbook rolling_restart with the old inventory first"
SYSTEMD_PROGRAMS = ("/usr/lib/systemd/systemd", "/lib/systemd/systemd")


@dataclasses.dataclass
class OldServer:
    """A server as its unit would start it.

    - `files`: all that configure it.
    - `version`: the publisher's name for its release, without the suffix of a package.
    - `ignored_directives`: those in its unit that have no effect.
    - `join_notes`: a line for each change to its retry_join stanzas.
    """

    directives: unit.Directives = dataclasses.field(repr=False)
    command: list[str]
    files: list[str]
    environment: dict[str, str] = dataclasses.field(repr=False)
    version: str
    setup: Setup
    configuration: OldConfiguration
    ignored_directives: list[str]
    join_notes: list[str]

    @classmethod
    def read(cls, unit_file: str, unit_text: str, drop_ins: t.Sequence[str] = ()) -> OldServer:
        """Read a server. Raise RaftError if its unit or its configuration is not understood."""
        directives, ignored = unit.parse([unit_text, *map(facts.text_of, drop_ins)], _supported_directives())
        if "ExecStart" not in directives:
            raise RaftError(f"its unit {unit_file or 'file'} is missing, or starts nothing. Check the unit's name")
        environment_files = _environment_files(directives)
        environment = {**unit.variables(directives), **read_environment(environment_files)}
        program, *arguments = unit.command(directives, environment)
        program = shutil.which(program, path=SYSTEMD_PATH) or program
        if not PROGRAM.fullmatch(os.path.basename(program)) or arguments[:1] != ["server"]:
            raise RaftError(
                f"its unit starts {program}, and not `vault server` or `bao server`. A container or a wrapper cannot "
                "be adopted"
            )
        user, group = _account(directives)
        product, version = _identify(program, user)
        working_directory = unit.last(directives, "WorkingDirectory").lstrip("-")
        configuration_paths, overrides = _read_flags(arguments[1:], working_directory)
        configuration = OldConfiguration.read(configuration_paths)
        setup = Setup.of(product, configuration.items, environment, configuration.files_by_setting)
        setup.settings.update(overrides)
        _complete_storage(setup)
        join_notes = joins.normalize(setup)
        own_paths = {program, *configuration.files, *map(os.path.dirname, configuration.files)}
        directives = unit.without_conditions(directives, own_paths)
        setup.unit = {**needs.unit_settings(setup, directives), "User": user.pw_name, "Group": group}
        setup.unit.update(hardening.kept(directives))
        files = [unit_file, *drop_ins, *environment_files, *configuration.files]
        command = [program, *arguments]
        return cls(directives, command, files, environment, version, setup, configuration, ignored, join_notes)

    @property
    def program(self) -> str:
        return self.command[0]

    def with_unknown_directives(self) -> Setup:
        """Return the setup with the directives that no inventory gets automatically."""
        directives = {**self.setup.unit, **hardening.stricter(self.directives), **unit.unknown(self.directives)}
        return dataclasses.replace(self.setup, unit=directives)

    def without_ignored(self, setup: Setup) -> Setup:
        """Return `setup` without the settings and directives that the old server ignores. 0.5.0 exported them."""
        ignored = self.configuration.ignored_names - set(self.setup.settings)
        settings = {name: value for name, value in setup.settings.items() if name not in ignored}
        ignored = set(self.ignored_directives) - {*self.directives, *self.setup.unit}
        directives = {name: value for name, value in setup.unit.items() if name not in ignored}
        return dataclasses.replace(setup, settings=settings, unit=directives)

    def notes(self) -> list[str]:
        """Return a line for each thing that was left out or moved, and a warning of keys in the environment.

        Variables that seem to hold keys are kept, because a command of the unit may use them.
        """
        notes = [*self.configuration.notes, *self.join_notes]
        # Many units have lines that systemd ignores, and for which ours has its own.
        ignored = [name for name in self.ignored_directives if name not in unit.HARMLESS_IF_IGNORED]
        if names := [name for name in ignored if name.isalpha() and len(name) <= LONGEST_DIRECTIVE]:
            notes.append(f"systemd ignores the lines {', '.join(names)} of its unit, so they were left out")
        if names != ignored:  # Such a line may be the end of a wrapped secret, so it is not shown.
            notes.append("systemd ignores damaged lines of its unit, so they were left out")
        names = [name for name in self.environment if SAVED_KEYS.search(name.lower())]
        if not names:
            return notes
        return [
            *notes,
            f"its environment seems to have keys in {', '.join(names)}. They would be installed with "
            "holdfast_environment, and sudo may record them. Move them off the host, restart and unseal the server, "
            "and write the inventory again",
        ]

    def obstacles(self) -> list[str]:
        """Return the reasons why our unit could not run this server."""
        errors = [*needs.hidden_paths(self.setup, self.directives), *needs.unsupported_settings(self.setup)]
        errors += self.configuration.obstacles
        if os.path.islink(self.files[0]):
            errors.append(f"its unit {self.files[0]} is a symbolic link. Replace it with the file")
        return errors

    def process_obstacles(self, pid: int) -> list[str]:
        """Return the reasons why the files may not describe the running process."""
        if not pid:
            return ["it is not running. Start and unseal it"]
        errors = []
        started = facts.start_time(pid) + CLOCK_TOLERANCE_S
        for file in self.files:
            if os.path.exists(file) and os.stat(file).st_mtime > started:
                errors.append(f"{file} is newer than its process. {RESTART_FIRST}")
        with contextlib.suppress(PermissionError):
            if not os.path.samefile(f"/proc/{pid}/exe", self.program):
                errors.append(f"its process runs another program than {self.program}. {RESTART_FIRST}")
        if errors:
            return errors
        if facts.text_of(f"/proc/{pid}/cmdline").split("\0")[1:-1] != self.command[1:]:
            errors.append(f"its process has other arguments than ExecStart gives it. {RESTART_FIRST}")
        running = facts.environment_of_process(pid)
        if changed := [name for name, value in self.environment.items() if running and running.get(name) != value]:
            errors.append(
                f"its process has other values for {', '.join(changed)} than were read from its files. Write each as "
                'NAME="value" on one line'
            )
        return errors


def _supported_directives() -> set[tuple[str, str]]:
    """Return the section and the name of each directive of this host's systemd, or none if it does not list them."""
    for program in SYSTEMD_PROGRAMS:
        with contextlib.suppress(OSError, subprocess.SubprocessError):
            listing = subprocess.run(  # pylint: disable=ansible-bad-function
                [program, "--dump-configuration-items", "--no-pager"],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                timeout=VERSION_TIMEOUT_S,
                check=True,
            ).stdout.decode(errors="replace")
            return {(section, name) for section, name, _type in unit_file.assignments(listing)}
    return set()


def _environment_files(directives: unit.Directives) -> list[str]:
    files = []
    for value in directives.get("EnvironmentFile", ()):
        pattern = value.lstrip("-")
        matches = sorted(glob.glob(pattern))
        if "%" in pattern or (not matches and not value.startswith("-")):
            raise RaftError(f"its environment file {pattern} was not found. Restore it, or correct the unit")
        if pattern.startswith("/run/"):
            raise RaftError(f"its environment file {pattern} is generated at each start, so it cannot be copied")
        files += matches
    return files


def _account(directives: unit.Directives) -> tuple[pwd.struct_passwd, str]:
    """Return the server's account, and the name of its group."""
    user = unit.last(directives, "User") or "root"
    try:
        account = pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user)
        group = unit.last(directives, "Group") or str(account.pw_gid)
        return account, grp.getgrgid(int(group)).gr_name if group.isdecimal() else group
    except KeyError:
        raise RaftError(f"its account {user} or its group does not exist permanently. Create it") from None


def _identify(program: str, account: pwd.struct_passwd) -> tuple[Product, str]:
    """Return the product and the version of an executable."""
    name, text = ask_version(program, account.pw_uid, account.pw_gid)
    product = {OPENBAO.name: OPENBAO, VAULT.name: VAULT}.get(name)
    version = versions.parse(text)
    if not product or not version:
        raise RaftError(f"{program} is neither OpenBao nor Vault, or does not tell its whole version")
    if version.is_other_edition:
        raise RaftError(f"it runs {name} {text}. Enterprise and HSM builds cannot be adopted")
    return product, version.published


def _read_flags(arguments: t.Sequence[str], directory: str) -> tuple[list[str], dict[str, str]]:
    """Return the paths of the configuration that a command line names, and the settings that it overrides."""
    paths = []
    overrides = {}
    words = iter(arguments)
    for word in words:
        if not word.startswith("-"):  # The server reads no further flags. An empty variable at the end does no harm.
            if word or any(words):
                raise RaftError("its command has an argument that is not a flag, or an empty variable. Remove it")
            break
        flag, sign, value = word.lstrip("-").partition("=")
        if flag != "config" and flag not in FLAGS:
            raise RaftError(f"its command has the flag -{flag}, which our unit cannot pass on. Remove it")
        if not sign:
            value = next(words, "")
        if flag == "config":
            paths.append(os.path.join("/", directory, value))
        else:
            overrides[flag.replace("-", "_")] = value
    return paths, overrides


def _complete_storage(setup: Setup) -> None:
    """Add the node ID that the server has generated. Raise RaftError unless the data is in Raft."""
    if not setup.raft or "ha_storage" in setup.settings:
        raise RaftError(
            "its storage is not Raft. See Move from file storage to Raft in docs/start/existing-cluster.md, which also "
            "applies to other storage"
        )
    path = str(setup.raft.get("path") or "")
    if not os.path.isabs(path):
        raise RaftError("the path of its storage is not absolute. Write it out in its configuration")
    if not setup.raft.get("node_id"):
        setup.raft["node_id"] = facts.text_of(f"{path}/node-id").strip()
