# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A command on a host whose input and output the become program never sees."""

from __future__ import annotations

import base64
import io
import re
import shlex
import shutil
import typing as t

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.plugins.action import ActionBase

from ....module_utils._base.errors import Refused
from ....module_utils._host.sandbox import handover
from ..._actions.controller import Values
from ..._actions.host_programs import SOURCES
from ..._ansible import internals

# The source is encoded because some login shells allow no line break in a command.
OFFER = (
    "import base64, sys; source = base64.b64decode(sys.argv[1]).decode(); exec(source); "
    "offer(source, sys.argv[2], int(sys.argv[3]), 'sudo' in sys.argv[4])"
)
LEADING_SUDO = re.compile(r"^\s*(\S*/)?sudo ")
RECEIVE = "import sys; exec(sys.stdin.read())"


def run_python(
    action: ActionBase, interpreter: str, uid: int, arguments: t.Sequence[str], start: bytes, paths: t.Iterable[str]
) -> Values:
    """Run Python on the action's host as the user that its modules run as, and return `rc`, `stdout` and `stderr`.

    `uid` is that user's ID. The input is `start`, followed by the files. Only `arguments` pass through `become`.
    Raise Refused if the command cannot be started in that way.
    """
    python = [interpreter, "-I", "-S"]
    command = [*python, *arguments]
    become = internals.become_plugin(action)
    if not become:
        return internals.run_as_login_user(action, f"exec {shlex.join(command)}", _joined(start, paths))

    receiver = internals.become_command(action, f"exec {shlex.join([*python, '-c', RECEIVE, *command])}")
    source = base64.b64encode((SOURCES / "_host" / "sandbox" / "handover.py").read_bytes()).decode()
    program = become.name
    if "sudo" not in program and LEADING_SUDO.match(receiver):
        # The plugin su runs `sudo su -`. Without -S, sudo would ask for its password on a terminal that nobody reads.
        program = "sudo"
        receiver = LEADING_SUDO.sub(r"\g<0>-S ", receiver)
    offer = shlex.join(["-I", "-S", "-c", OFFER, source, receiver, str(uid), program])
    # The interpreter may be in a directory that is closed to the login user.
    script = f'python={shlex.quote(interpreter)}; [ -x "$python" ] || python=python3; exec "$python" {offer}'
    try:
        process = internals.run_as_login_user(action, script, _joined(handover.BEGIN + start, paths), has_become=True)
    except AnsibleConnectionFailure:
        raise
    except AnsibleError as exc:
        raise _refusal(become.name, str(exc)) from None
    if handover.DONE not in process["stdout"]:
        raise _refusal(become.name, process["stderr"].strip() or f"exit status {process['rc']}")
    return process


def _refusal(become_method: str, error: str) -> Refused:
    reason = " ".join(error.split())[-400:]
    return Refused(
        f"the keys cannot be passed to a program that {become_method} starts: {reason}. This is a limit of the host, "
        "not a fault of the snapshot. Lift it (docs/start/hosts.md), log in as the become user, or set "
        "holdfast_drill_host"
    )


def _joined(start: bytes, paths: t.Iterable[str]) -> bytes:
    """Return `start` followed by the content of the files, which is in memory only once."""
    content = io.BytesIO()
    content.write(start)
    for path in paths:
        with open(path, "rb") as stream:
            shutil.copyfileobj(stream, content)
    return content.getvalue()
