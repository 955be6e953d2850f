# SPDX-License-Identifier: GPL-3.0-or-later
"""A fake systemctl: `systemctl.py UNITS PROGRAM VERB UNIT`. A unit is a directory with a server's configuration."""

from __future__ import annotations

import json
import os
import pathlib
import signal
import ssl
import subprocess
import sys
import time
import urllib.request

units, program, verb = sys.argv[1:4]
name = sys.argv[-1] if sys.argv[4].startswith("-") else sys.argv[4]
unit = pathlib.Path(units, name.strip("'"))
configuration = unit / "server.json"
disabled = unit / "disabled"
if (unit / "bao").exists():  # During an upgrade, each host has its own version.
    program = str(unit / "bao")


def running() -> int:
    """Return the server's process ID, or 0 if it is not running."""
    try:
        found = int((unit / "pid").read_text())
        state = pathlib.Path(f"/proc/{found}/stat").read_text().rpartition(")")[2].split()[0]
        return found if state != "Z" else 0
    except (OSError, ValueError):
        return 0


def stop() -> None:
    if found := running():
        os.kill(found, signal.SIGTERM)
    while running():
        time.sleep(0.05)


def start() -> None:
    with (unit / "log").open("ab") as log:
        command = [program, "server", f"-config={configuration}"]
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    (unit / "pid").write_text(str(process.pid))
    address = json.loads(configuration.read_text())["api_addr"]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    for _attempt in range(600):
        try:
            urllib.request.urlopen(f"{address}/v1/sys/seal-status", context=context, timeout=5)
            return
        except OSError:
            time.sleep(0.05)
    sys.exit("it does not start")


if verb == "show":
    print(f"LoadState={'loaded' if configuration.exists() else 'not-found'}")
    print(f"ActiveState={'active' if running() else 'inactive'}")
    print(f"MainPID={running()}")
    print(f"ExecStart={{ path={program} ; argv[]={program} server -config={configuration} ; ignore_errors=no }}")
    print(f"UnitFileState={'' if not configuration.exists() else 'disabled' if disabled.exists() else 'enabled'}")
elif verb == "is-enabled":
    print("disabled" if disabled.exists() else "enabled")
    sys.exit(disabled.exists())
elif verb == "disable":
    disabled.touch()
elif verb == "enable":
    disabled.unlink(missing_ok=True)
elif verb == "reload":
    os.kill(running() or sys.exit("it is not running"), signal.SIGHUP)
elif verb in ("start", "stop", "restart"):
    with (unit / "calls").open("a") as calls:
        calls.write(f"{verb}\n")
    if verb != "start":
        stop()
    if verb != "stop":
        start()
else:
    sys.exit(f"there is no {verb} here")
