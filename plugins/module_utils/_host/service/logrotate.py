# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The logrotate file for a server's audit logs."""

from __future__ import annotations

import fnmatch
import glob
import json
import os
import re
import shlex
import sys
import typing as t

from ..._cluster.audit import devices_in
from ..configuration import config
from ..facts import text_of

DIRECTORY = "/etc/logrotate.d"
# The file is renamed, and the server writes to it until SIGHUP makes it create a new one. It is therefore compressed a
# day later. Copying and truncating would lose entries.
TEMPLATE = """{managed}
{files} {{
  su {user} {group}
  daily
  rotate {days}
  missingok
  notifempty
  nocopytruncate
  nocreate
  compress
  delaycompress
  sharedscripts
  postrotate
    {reload}
  endscript
}}
"""


def path_of(paths: config.InstancePaths) -> str:
    """Return the path of a server's logrotate file."""
    return f"{DIRECTORY}/{paths.unit}-audit"


def files_to_rotate(options: config.Options, paths: config.InstancePaths) -> list[str]:
    """Return the audit logs that logrotate does not know yet. It rejects a second entry for a file."""
    logs = {device.file for device in devices_in(json.loads(options["audit"] or "[]")) if device.directory}
    taken = list(_other_patterns(path_of(paths)))
    return sorted(log for log in logs if not any(_matches(log, pattern) for pattern in taken))


def _matches(path: str, pattern: str) -> bool:
    """Return whether a shell pattern matches a path. A wildcard does not match a slash."""
    return path.count("/") == pattern.count("/") and fnmatch.fnmatchcase(path, pattern)


def _other_patterns(own_path: str) -> t.Iterator[str]:
    """Yield the log files that other logrotate files name.

    If instances share a log, the one that sorts first rotates it.
    """
    for path in (f"{os.path.dirname(DIRECTORY)}/logrotate.conf", *glob.glob(f"{DIRECTORY}/*")):
        text = text_of(path)
        if path < own_path or not text.startswith(config.MANAGED):
            without_bodies = re.sub(r"(?ms)\{.*?(?:^|\s)\}", "", text)
            for line in re.findall(r"""(?m)^[ \t]*["']?/[^{\n]*""", without_bodies):
                yield from ("".join(forms) for forms in re.findall(r""""([^"]*)"|'([^']*)'|(\S+)""", line))


def render(
    files: t.Sequence[str], options: config.Options, paths: config.InstancePaths, owner: tuple[str, str], systemd: bool
) -> str:
    """Return the logrotate file. `owner` is the server's account and group."""
    patterns = (re.sub(r'["\\\n]', "?", glob.escape(file)) for file in files)
    return TEMPLATE.format(
        managed=config.MANAGED,
        files=" ".join(f'"{pattern}"' for pattern in patterns),
        user=owner[0],
        group=owner[1],
        days=options["audit_log_days"],
        reload=_reload_units(paths) if systemd else _reload_processes(options),
    )


def _reload_units(paths: config.InstancePaths) -> str:
    """Return the command that sends SIGHUP to the product's running instances under systemd.

    Several of them may share a log.
    """
    units = f"grep -lxF {shlex.quote(config.MANAGED)} {config.SYSTEMD}/{paths.unit_stem}*.service"
    return (
        f'for unit in $({units}); do ! systemctl is-active --quiet "${{unit##*/}}" || systemctl reload '
        '"${unit##*/}"; done'
    )


def _reload_processes(options: config.Options) -> str:
    """Return the command that sends SIGHUP to the running instances under the supervisor.

    Several of them may share a log.
    """
    supervisor = shlex.join([sys.executable, "-I", f"{options['prefix'].rstrip('/')}/current/libexec/supervise.py"])
    return f'for run in {shlex.quote(options["run_dir"])}/*/; do {supervisor} reload --run "$run" >/dev/null; done'
