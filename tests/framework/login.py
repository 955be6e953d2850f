# SPDX-License-Identifier: GPL-3.0-or-later
"""A token command that logs in with a password, at the first server that lets it. It counts its calls.

Usage: python login.py DIRECTORY read. The directory has `login.json`, with `urls`, `ca` and `password`.
"""

from __future__ import annotations

import contextlib
import json
import pathlib
import ssl
import sys
import urllib.request

ADMINISTRATOR = 'path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }'
PASSWORD = "password-of-ann"
# The requests that create the login.
REQUESTS: dict[str, dict[str, object]] = {
    "sys/policies/acl/admin": {"policy": ADMINISTRATOR},
    "sys/auth/people": {"type": "userpass"},
    "auth/people/users/ann": {"password": PASSWORD, "token_policies": ["admin"]},
}


def command(directory: pathlib.Path, urls: list[str], ca: pathlib.Path, password: str = PASSWORD) -> list[str]:
    """Store the settings, and return the value for holdfast_token_command."""
    (directory / "login.json").write_text(json.dumps({"urls": urls, "ca": str(ca), "password": password}))
    return [sys.executable, "-I", __file__, str(directory)]


def log_in(directory: pathlib.Path) -> str:
    """Return a new token, or an empty string."""
    settings = json.loads((directory / "login.json").read_text())
    with (directory / "login.calls").open("a") as calls:
        calls.write(".")
    tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=settings["ca"]))
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
    body = json.dumps({"password": settings["password"]}).encode()
    for url in settings["urls"]:
        with contextlib.suppress(OSError), opener.open(f"{url}/v1/auth/people/login/ann", body, 3) as response:
            return str(json.load(response)["auth"]["client_token"])
    return ""


if __name__ == "__main__":
    token = log_in(pathlib.Path(sys.argv[1]))
    print(token)
    sys.exit(None if token else "the login as ann has failed")
