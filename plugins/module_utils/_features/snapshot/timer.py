# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Installation and removal of the snapshot job on a host, as a systemd timer with an account of its own."""

from __future__ import annotations

import contextlib
import dataclasses
import grp
import http
import json
import os
import pathlib
import pwd
import shutil
import sys
import time
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..._base import durable
from ..._base.errors import ApiError, Forbidden, NotFound, RaftError, TimedOut, Unreachable
from ..._base.waiter import Waiter
from ..._cluster.backup import record
from ..._cluster.backup.names import file_safe
from ..._cluster.backup.schedule import METRICS_DIR, Schedule
from ..._host.changes import Changes, Owner
from ..._host.configuration.config import SYSTEMD
from ..._host.facts import text_of
from ..._http.host_client import Api
from . import job
from .job_state import METRICS, STARTED_HISTORY, STATE_ROOT
from .target import ACCOUNT

SETTINGS_ROOT = f"/etc/{ACCOUNT}"
PROGRAM = "job.pyz"
SYSTEM_PYTHON = "/usr/bin/python3"
RUNS_THE_JOB = "import ctypes, http.client, ssl, sys, tarfile; sys.exit(sys.version_info < (3, 9))"
PUBLIC_FILE = Owner("root", "root", 0o644)
PUBLIC_DIRECTORY = Owner("root", "root", 0o755)
PRIVATE_FILE = Owner("root", ACCOUNT, 0o640)
PRIVATE_DIRECTORY = Owner("root", ACCOUNT, 0o750)
SHORTEST_TIME_LIMIT_S = 3600
TOKEN_TIMEOUT_S = 3
# systemd gives each run its own /tmp and /var/tmp, and deletes them afterwards. The job's own directories are removed
# with it.
TEMPORARY = ("/tmp", "/var/tmp", STATE_ROOT, SETTINGS_ROOT)

SERVICE = """# Managed by Ansible, with holdfast.raft.snapshot_job: changes made here do not last.
[Unit]
Description=Snapshot of the cluster {name}
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
Type=oneshot
User={account}
{groups}SyslogIdentifier={account}-{name}
Environment=HOME={state}
ExecStart={python} -I {settings}/{program} {settings}
TimeoutStartSec={time_limit}
Nice=10
LimitCORE=0
NoNewPrivileges=yes
CapabilityBoundingSet=
ProtectSystem=strict
ProtectHome=read-only
ReadWritePaths={writable}
PrivateTmp=yes
PrivateDevices=yes
ProtectProc=invisible
RestrictNamespaces=yes
SystemCallFilter=@system-service
SystemCallErrorNumber=EPERM
"""
TIMER = """# Managed by Ansible, with holdfast.raft.snapshot_job: changes made here do not last.
[Unit]
Description=Check whether a snapshot of the cluster {name} is due

[Timer]
OnActiveSec={tick}
OnUnitInactiveSec={tick}
AccuracySec=1

[Install]
WantedBy=timers.target
"""


class Timer:
    """The snapshot job of one server on this host. In check mode, changes are only predicted."""

    def __init__(self, module: AnsibleModule, cluster: str, instance: str) -> None:
        self._module = module
        self._cluster = cluster
        server_name = cluster if instance in ("", "default") else f"{cluster}.{instance}"
        self._name = file_safe(server_name)
        self._settings = f"{SETTINGS_ROOT}/{self._name}"
        self.state = f"{STATE_ROOT}/{self._name}"
        self.unit = f"{ACCOUNT}-{self._name}"
        self.changes = Changes(module, module.check_mode)

    @property
    def token(self) -> str:
        return text_of(f"{self._settings}/{job.TOKEN}").strip()

    def install(self, settings: job.Settings, program: bytes, token: str, history_id: str = "") -> bool:
        """Install the job and enable its timer. Return whether the target or its credentials have changed."""
        changes = self.changes
        schedule = settings.schedule
        installed = self._installed()
        _check_directories(schedule)
        changes.account(ACCOUNT, ACCOUNT, STATE_ROOT)
        changes.own_group(ACCOUNT)
        for directory, owner in (
            (SETTINGS_ROOT, PUBLIC_DIRECTORY),
            (STATE_ROOT, PUBLIC_DIRECTORY),
            (self._settings, PRIVATE_DIRECTORY),
            (self.state, Owner(ACCOUNT, ACCOUNT, 0o755)),  # The node exporter reads the metrics there.
        ):
            changes.directory(directory, owner)
        if schedule.directory and not os.path.isdir(schedule.directory):
            changes.directory(schedule.directory, Owner(ACCOUNT, ACCOUNT, 0o700))
        self._write_program(program)
        self.start_history(history_id)  # This comes before the token, with which the job could store a snapshot.
        changes.file(f"{self._settings}/{job.TOKEN}", f"{token}\n", PRIVATE_FILE)
        if installed and self._metrics_link(installed.schedule) != self._metrics_link(schedule):
            changes.no_file(self._metrics_link(installed.schedule))
        changes.file(f"{self._settings}/{job.SETTINGS}", settings.text(), PRIVATE_FILE, for_diff=without_environment)
        link = self._metrics_link(schedule)
        if os.path.isdir(os.path.dirname(link)) and not os.path.islink(link):
            changes.do(f"link {link}", lambda: os.symlink(f"{self.state}/{METRICS}", link))
        edited = [changes.system_file(path, text, PUBLIC_FILE) for path, text in self._units(schedule).items()]
        if any(edited) or not self._is_enabled():
            changes.do(f"timer {self.unit}.timer", self._enable)
        if not installed:
            return True
        previous = installed.schedule
        return previous.to != schedule.to or previous.environment != schedule.environment

    def update_program(self, program: bytes) -> bool:
        """Replace the program, whose version may not know histories. Return False if no job is installed."""
        if not os.path.isfile(f"{self._settings}/{PROGRAM}") or not os.path.isdir(self.state):
            return False
        self._write_program(program)
        return True

    def start_history(self, history_id: str) -> None:
        """Tell the job that the cluster has a new history. That changes nothing if the job knows it already."""
        if history_id and not self.changes.dry:
            durable.write_note(f"{self.state}/{STARTED_HISTORY}", history_id, 0o644)

    def fault(self) -> str:
        """Return why this host would store no snapshot as the leader, or "" if no reason is known."""
        if "ActiveState=active" not in self._systemctl("show", "-p", "ActiveState", f"{self.unit}.timer").split():
            return f"its host has no active timer {self.unit}.timer"
        # Only root can read the job's files, and other findings name a server that does not serve.
        with contextlib.suppress(PermissionError, ApiError, Unreachable):
            installed = self._installed()
            if installed and self.token:
                api = dataclasses.replace(installed.api(self.token), timeout=TOKEN_TIMEOUT_S)
                return "the cluster rejects the token of its snapshot job" if _is_rejected(api) else ""
        return ""

    def stop(self) -> None:
        """Stop the job until the next installation or reboot. This writes no file."""
        self._systemctl("stop", f"{self.unit}.timer", f"{self.unit}.service")

    def run(self, snapshot: bool, replaces: str = "") -> None:
        """Run the job once and wait for it.

        With `snapshot`, the leader stores one even if none is due. Raise RaftError if it fails.
        """
        service = f"{self.unit}.service"
        request_file = f"{self._settings}/{job.REQUEST}"
        if self._systemctl("show", "-p", "ActiveState", service).endswith("activating"):
            # Wait for the run in progress, which has not seen the request.
            self._module.run_command(["systemctl", "start", service])
        fields = dataclasses.asdict(job.Request(int(time.time()), snapshot, replaces))
        Changes(self._module, dry=False).file(request_file, json.dumps(fields), PRIVATE_FILE)
        try:
            status = self._module.run_command(["systemctl", "start", service])[0]
        finally:
            os.unlink(request_file)
        if status:
            reason = text_of(f"{self.state}/{job.ERROR}")[:1000] or self._crash(service)
            raise RaftError(f"the snapshot job is installed, but fails: {reason}. Correct that, and run again")

    def remove(self, urls: t.Sequence[str], ends_schedule: bool) -> list[str]:
        """Remove the job and revoke its token, and return warnings. Stored snapshots stay.

        `urls` are other servers to ask, since this host's may have left the cluster. With `ends_schedule`, the record
        is deleted too.
        """
        installed = self._installed()
        warnings = []
        paths = [f"{SYSTEMD}/{self.unit}.{kind}" for kind in ("timer", "service")]
        if os.path.exists(paths[0]):
            self.changes.do(f"stop {self.unit}", self._disable)
        if installed and self.token and not self.changes.dry:
            apis = [dataclasses.replace(installed.api(self.token), url=url.rstrip("/"), timeout=5) for url in urls]
            if apis and not any(_retire(api, ends_schedule) for api in apis):
                warnings.append(
                    "the snapshot job's token could not be revoked, because no server responds. It expires within 32 "
                    "days"
                )
        if installed:
            paths.append(self._metrics_link(installed.schedule))
        for path in paths:
            self.changes.no_file(path)
        for directory in filter(os.path.isdir, (self.state, self._settings)):
            self.changes.do(f"no {directory}", lambda directory=directory: shutil.rmtree(directory))  # type: ignore[misc]
        if self.changes.done and not self.changes.dry:
            self._systemctl("daemon-reload")
            with contextlib.suppress(OSError):  # Another job still uses them.
                os.rmdir(STATE_ROOT)
                os.rmdir(SETTINGS_ROOT)
                if not (installed and installed.schedule.directory):  # The account owns the snapshots in a directory.
                    self.changes.no_account(ACCOUNT, STATE_ROOT)
        return warnings

    def _crash(self, service: str) -> str:
        """Return the last line that the job wrote to the journal, if it ended without recording an error."""
        command = ["journalctl", "--quiet", "--output=cat", "--lines=1", "--since=-1min", f"--identifier={self.unit}"]
        line = ""
        if self._module.get_bin_path("journalctl"):
            _status, output, _error = self._module.run_command(command)
            line = output.strip()[:300]
        return f"{line} (see journalctl -u {service})" if line else f"see journalctl -u {service}"

    def _python(self) -> str:
        """Return the job's interpreter.

        The system's is preferred, because its path outlasts an upgrade of the distribution.
        """
        current_python = os.path.realpath(sys.executable)
        if os.path.realpath(SYSTEM_PYTHON) == current_python:
            return SYSTEM_PYTHON
        if not os.access(SYSTEM_PYTHON, os.X_OK):
            return current_python
        status, _output, _error = self._module.run_command([SYSTEM_PYTHON, "-I", "-c", RUNS_THE_JOB])
        return current_python if status else SYSTEM_PYTHON

    def _installed(self) -> job.Settings | None:
        try:
            return job.Settings.read(pathlib.Path(self._settings))
        except (FileNotFoundError, ValueError, TypeError, KeyError):
            return None

    def _metrics_link(self, schedule: Schedule) -> str:
        return f"{schedule.metrics_dir or METRICS_DIR}/{self.unit}.prom"

    def _write_program(self, program: bytes) -> None:
        path = pathlib.Path(self._settings, PROGRAM)
        if not path.is_file() or path.read_bytes() != program:
            self.changes.do(f"file {path}", lambda: durable.write(str(path), program, 0o644))

    def _units(self, schedule: Schedule) -> dict[str, str]:
        """Return the text of the service and of the timer by path."""
        writable = [self.state]
        if schedule.directory:
            writable.append(f"-{schedule.directory}")
        service = SERVICE.format(
            name=self._name,
            account=ACCOUNT,
            groups=f"SupplementaryGroups={ACCOUNT}\n" if _has_other_primary_group() else "",
            python=_quoted(self._python()),
            settings=self._settings,
            state=self.state,
            program=PROGRAM,
            time_limit=max(schedule.every, SHORTEST_TIME_LIMIT_S),
            writable=" ".join(map(_quoted, writable)),
        )
        return {
            f"{SYSTEMD}/{self.unit}.service": service,
            f"{SYSTEMD}/{self.unit}.timer": TIMER.format(name=self._name, tick=schedule.tick),
        }

    def _is_enabled(self) -> bool:
        state = self._systemctl(
            "show", "-p", "ActiveState,UnitFileState,NeedDaemonReload", f"{self.unit}.timer", f"{self.unit}.service"
        )
        if "NeedDaemonReload=yes" in state:
            return False
        properties = state.split()
        return "ActiveState=active" in properties and "UnitFileState=enabled" in properties

    def _enable(self) -> None:
        self._systemctl("daemon-reload")
        self._systemctl("enable", f"{self.unit}.timer")
        self._systemctl("restart", f"{self.unit}.timer")

    def _disable(self) -> None:
        self._systemctl("disable", "--now", f"{self.unit}.timer")
        for verb in ("stop", "reset-failed"):
            self._module.run_command(["systemctl", verb, f"{self.unit}.service"])

    def _systemctl(self, *arguments: str) -> str:
        status, output, error = self._module.run_command(["systemctl", *arguments])
        if status:
            raise RaftError(f"systemctl {' '.join(arguments)} failed: {' '.join((error or output).split())}")
        return str(output).strip()


def token_works(api: Api) -> bool:
    """Return whether the cluster accepts the job's token and has the mount for its record.

    Raise RaftError if that cannot be asked.
    """
    if not api.token:
        return False
    try:
        api.request("GET", "auth/token/lookup-self")
        api.request("GET", record.PATH)
    except Forbidden:
        return False
    except NotFound as exc:
        return not exc.errors  # Only a missing mount comes with a message.
    return True


def token_works_with_leader(api: Api, waiter: Waiter) -> bool:
    """Return `token_works` once the server knows a leader. Until then, a standby responds with the status 500.

    Raise TimedOut if that lasts.
    """
    last_error = None
    for _round in waiter.rounds():
        try:
            return token_works(api)
        except ApiError as exc:
            if exc.status != http.HTTPStatus.INTERNAL_SERVER_ERROR:
                raise
            last_error = exc
    raise TimedOut(
        f"the snapshot job was not set up, because this host's server reaches no working leader ({last_error}). Run "
        "the playbook holdfast.raft.status, and then holdfast.raft.snapshot_schedule"
    )


def without_environment(text: str) -> str:
    """Return a settings file's text for the diff: without the CA, and with only the names of rclone's variables."""
    try:
        settings = json.loads(text)
        settings["schedule"]["environment"] = sorted(settings["schedule"]["environment"])
    except (ValueError, KeyError, TypeError):
        return ""
    return json.dumps({**settings, "ca": "(not shown)"}, indent=2, sort_keys=True) + "\n"


def _is_rejected(api: Api) -> bool:
    """Return whether the cluster rejects the job's token."""
    try:
        api.request("GET", "auth/token/lookup-self")
    except Forbidden:
        return True
    return False


def _retire(api: Api, ends_schedule: bool) -> bool:
    """Revoke the job's token, and return whether it is gone."""
    try:
        if ends_schedule:
            with contextlib.suppress(NotFound):
                _end_record(api)
        api.request("PUT", "auth/token/revoke-self", {})
    except (ApiError, Unreachable) as exc:
        return isinstance(exc, Forbidden)
    return True


def _end_record(api: Api) -> None:
    """Delete the record of the scheduled snapshots, except for the history, which a later schedule must continue."""
    lineage = record.Record.parse(api.request("GET", record.PATH).get("data") or {}).lineage
    if lineage:
        api.request("PUT", record.PATH, {"lineage": lineage})
    else:
        api.request("DELETE", record.PATH)


def _has_other_primary_group() -> bool:
    """Return whether the job's account needs the group of its private files as a supplementary group."""
    try:
        primary_gid = pwd.getpwnam(ACCOUNT).pw_gid
    except KeyError:  # In check mode, the account may not exist yet.
        return False
    try:
        return grp.getgrnam(ACCOUNT).gr_gid != primary_gid
    except KeyError:
        return True


def _check_directories(schedule: Schedule) -> None:
    """Raise RaftError if a directory that the schedule needs is missing, or would not keep the snapshots."""
    if schedule.metrics_dir and not os.path.isdir(schedule.metrics_dir):
        raise RaftError(f"metrics_dir: there is no directory {schedule.metrics_dir}. Install the node exporter first")
    if not schedule.directory:
        return
    target = os.path.realpath(schedule.directory) + "/"
    for temporary in TEMPORARY:
        if target.startswith(os.path.realpath(temporary) + "/"):
            raise RaftError(
                f"snapshots in or below {temporary} would be deleted with the job's own files. "
                "Set `to` to another directory"
            )
    parent = os.path.dirname(schedule.directory)
    if not os.path.isdir(parent):
        raise RaftError(f"there is no directory {parent} for the snapshots. Create or mount it first")


def _quoted(path: str) -> str:
    """Return a path as one word of a systemd unit."""
    escaped = path.replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'
