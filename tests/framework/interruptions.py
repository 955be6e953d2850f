# SPDX-License-Identifier: GPL-3.0-or-later
"""A playbook run that is killed at a chosen task."""

from __future__ import annotations

import os
import signal
import subprocess

from tools.local_cluster import LocalCluster


def killed_at(
    cluster: LocalCluster, task: str, playbook: str, *arguments: str, nodes: int = 3, after: str = ""
) -> bool:
    """Run a playbook, and kill it and its workers when it reaches `task` and then prints a line containing `after`.

    Return False if the playbook finished instead, because a module that survived the previous kill had already done
    that part.
    """
    process = subprocess.Popen(
        cluster.command(playbook, *arguments, nodes=nodes),
        env={**cluster.environment, "PYTHONUNBUFFERED": "1"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        stdin=subprocess.DEVNULL,
        text=True,
        start_new_session=True,
    )
    output, seen = [], False
    assert process.stdout is not None
    for line in process.stdout:
        output.append(line)
        seen = seen or (line.startswith("TASK [") and task in line)
        if seen and after in line:
            os.killpg(process.pid, signal.SIGKILL)
            break
    process.stdout.close()
    status = process.wait()
    assert status in (0, -signal.SIGKILL), "".join(output)
    return status != 0
