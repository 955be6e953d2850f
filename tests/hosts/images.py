# SPDX-License-Identifier: GPL-3.0-or-later
"""The machines' root file systems: a minimal Debian with systemd, SSH and sudo.

debootstrap builds each once, and it is cached.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
import pathlib
import platform
import shutil
import subprocess

PACKAGES = (
    "systemd,systemd-sysv,dbus,openssh-server,python3,sudo,"
    "iproute2,procps,ca-certificates,needrestart,logrotate,python3-apt"
)
ADMIN = "admin"
SETUP = f"""
useradd --create-home --shell /bin/bash {ADMIN}
echo '{ADMIN} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/{ADMIN}
install -d -m 700 -o {ADMIN} -g {ADMIN} /home/{ADMIN}/.ssh
: > /etc/machine-id
mv /var/cache/apt/archives/libssl3*.deb /srv/libssl3.deb  # for an update of it, without a way out
# A repository with the packages that the playbooks install.
mkdir /srv/packages && cd /srv/packages
apt-get update -qq && apt-get download -qq -o APT::Sandbox::User=root rclone bubblewrap
apt-cache show --no-all-versions rclone bubblewrap | sed 's|^Filename: .*/|Filename: ./|' > Packages
echo 'deb [trusted=yes] file:/srv/packages ./' > /etc/apt/sources.list
rm -rf /var/lib/apt/lists/*
apt-get clean
"""
# A suite with this suffix has firewalld and ufw, both inactive. debootstrap cannot resolve their dependencies.
FIREWALLS = "+firewalls"
FIREWALL_SETUP = """
printf '#!/bin/sh\\nexit 101\\n' > /usr/sbin/policy-rc.d \
&& chmod +x /usr/sbin/policy-rc.d  # Nothing may start outside a machine.
apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends \
--download-only firewalld ufw
DEBIAN_FRONTEND=noninteractive unshare --net apt-get install -qq --no-install-recommends firewalld ufw
systemctl disable firewalld
rm /usr/sbin/policy-rc.d
"""


class Failed(Exception):
    """A setup failure that prevents all tests. The message gives the cause and the remedy."""


class NoImages(Failed):
    """An error for a system that cannot obtain Debian."""


def image(suite: str) -> pathlib.Path:
    """Return the root directory of the image for `suite`. Callers must not write to it."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "holdfast-hosts"
    cache.mkdir(parents=True, exist_ok=True)
    debian = suite.removesuffix(FIREWALLS)
    setup = (FIREWALL_SETUP if suite != debian else "") + (
        SETUP.replace("libssl3", "libssl1.1") if debian == "bullseye" else SETUP
    )
    found = cache / f"{suite}-{hashlib.sha256((PACKAGES + setup).encode()).hexdigest()[:8]}"
    with open(cache / f".{suite}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not found.exists():
            print(f"making a root file system of Debian {suite} in {cache}: once, about a minute", flush=True)
            partial = cache / f".{suite}"
            shutil.rmtree(partial, ignore_errors=True)  # Left over from an interrupted run.
            # Use a mount namespace, so that no mounts remain in a directory that the next run removes.
            run(
                "unshare",
                "--mount",
                "debootstrap",
                "--variant=minbase",
                f"--include={PACKAGES}",
                debian,
                str(partial),
                mirror(),
            )
            run("chroot", str(partial), "sh", "-ec", setup)
            partial.rename(found)
    return found


def mirror() -> str:
    """Return the Debian mirror that this machine's apt uses."""
    about = subprocess.run(
        ["apt-get", "indextargets", "--format", "$(RELEASE) $(COMPONENT) $(REPO_URI)"],
        capture_output=True,
        text=True,
        check=False,
    )
    own = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    for line in about.stdout.splitlines():
        release, component, address = line.split(" ", 2)
        if (release, component) == (own, "main"):
            return address
    raise NoImages(f"apt names no mirror of Debian {own or 'for this system'}: the file systems cannot be made")


def run(*command: str) -> None:
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
    if done.returncode:
        raise NoImages(f"{' '.join(command[:3])} failed: {' '.join(done.stdout.splitlines()[-3:])}")
