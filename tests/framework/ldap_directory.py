# SPDX-License-Identifier: GPL-3.0-or-later
"""A slapd on loopback with one user."""

from __future__ import annotations

import contextlib
import pathlib
import socket
import subprocess
import typing as t

from framework.processes import PORTS
from framework.waiting import until
from tools.local_cluster import reserve_ports

SUFFIX = "o=team"


@contextlib.contextmanager
def ldap_directory(home: pathlib.Path, user: str, password: str, more_entries: str = "") -> t.Iterator[dict[str, str]]:
    """Run the server, and give the settings of an auth method that uses it. `more_entries` is LDIF."""
    (home / "data").mkdir(parents=True)
    configuration = home / "slapd.conf"
    lines = ["include /etc/ldap/schema/core.schema", "database ldif", f"suffix {SUFFIX}", f"directory {home}/data"]
    configuration.write_text("\n".join([*lines, ""]))
    organization = f"dn: {SUFFIX}\nobjectClass: organization\n"
    person = f"dn: cn={user},{SUFFIX}\nobjectClass: person\nsn: {user}\nuserPassword: {password}\n"
    entries = "\n".join([organization, person, more_entries])
    subprocess.run(["slapadd", "-f", configuration], input=entries, text=True, check=True)

    port, reservation = reserve_ports(PORTS, offsets=(0,))
    url = f"ldap://127.0.0.1:{port}"
    # With a debug level, it stays in the foreground.
    with reservation, subprocess.Popen(["slapd", "-d", "0", "-f", configuration, "-h", url]) as process:
        try:
            until(lambda: socket.create_connection(("127.0.0.1", port))).close()
            yield {"url": url, "userdn": SUFFIX, "userattr": "cn"}
        finally:
            process.kill()
