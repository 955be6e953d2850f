# SPDX-License-Identifier: Apache-2.0
"""An SSH server on loopback for the playbook benchmark. It admits only the current user, with a throwaway key."""

from __future__ import annotations

import contextlib
import os
import pwd
import shlex
import shutil
import subprocess
import time
from pathlib import Path

from bench.delay import Address

START_TIMEOUT_S = 30


class UnavailableError(Exception):
    """The reason why this machine cannot run the measurements over SSH."""


def start(folder: Path, address: Address) -> dict[str, str]:
    """Start sshd at `address` and return the inventory variables for logging in. The caller must kill the process."""
    sshd = shutil.which("sshd", path=f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin")
    if not (sshd and shutil.which("ssh") and shutil.which("ssh-keygen")):
        raise UnavailableError("OpenSSH is missing: apt-get install openssh-server")
    folder.mkdir()
    for key in ("host_key", "user_key"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key], check=True)
    (folder / "known_hosts").write_text(f"bench {(folder / 'host_key.pub').read_text()}")
    user = pwd.getpwuid(os.getuid()).pw_name
    settings = [
        f"ListenAddress {address[0]}:{address[1]}",
        f'HostKey "{folder}/host_key"',
        f'AuthorizedKeysFile "{folder}/user_key.pub"',
        f'PidFile "{folder}/pid"',
        f'SetEnv "HOME={folder}"',  # The user's shell start-up files would slow down every command.
        f"AllowUsers {user}",
        "AuthenticationMethods publickey",
        "DisableForwarding yes",
        "StrictModes no",  # It refuses keys below /tmp.
        "MaxStartups 100",
        "Subsystem sftp internal-sftp",
    ]
    (folder / "sshd_config").write_text("\n".join([*settings, ""]))
    if os.getuid() == 0:
        with contextlib.suppress(OSError):  # Debian's sshd needs it, and only its service creates it.
            Path("/run/sshd").mkdir(mode=0o755)
    log = folder / "log"
    command = [sshd, "-D", "-f", str(folder / "sshd_config"), "-E", str(log)]
    server = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
    deadline = time.monotonic() + START_TIMEOUT_S
    while not (folder / "pid").exists():
        if server.poll() is not None or time.monotonic() > deadline:
            raise UnavailableError(f"sshd does not start: {log.read_text().strip() if log.exists() else 'no log'}")
        time.sleep(0.05)
    options = ["-F", os.devnull]
    for option in (f"UserKnownHostsFile={folder}/known_hosts", "HostKeyAlias=bench", "IdentitiesOnly=yes"):
        options += ["-o", option]
    login = ["ssh", *options, "-o", "BatchMode=yes", "-i", str(folder / "user_key"), "-p", str(address[1])]
    done = subprocess.run([*login, address[0], "true"], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise UnavailableError(f"{user} cannot log in: {done.stderr.strip()}")
    return {
        "ansible_user": user,
        "ansible_ssh_private_key_file": str(folder / "user_key"),
        "ansible_ssh_common_args": shlex.join(options),
    }
