# SPDX-License-Identifier: GPL-3.0-or-later
"""A real OpenID provider for tests: the npm package oidc-provider, on loopback.

Its form has the fields `login` and `password`, and accepts any values. No consent page follows. The claim `sub` is the
login name. With the scope `groups`, the userinfo endpoint adds the claim `groups`, which is ["staff"].
"""

from __future__ import annotations

import contextlib
import fcntl
import http.cookiejar
import json
import pathlib
import shutil
import subprocess
import typing as t
import urllib.parse
import urllib.request

PACKAGE = "oidc-provider@9.17.0"
PLACE = pathlib.Path(__file__).resolve().parents[2] / ".state" / "gates" / "oidc-provider"
PROGRAM = r"""
import { createServer } from "node:http";
import Provider from "oidc-provider";

const server = createServer();
await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
const issuer = `http://127.0.0.1:${server.address().port}`;
const provider = new Provider(issuer, {
  clients: [JSON.parse(process.argv[1])],
  claims: { openid: ["sub"], groups: ["sub", "groups"] },
  cookies: { keys: ["cookie-key-of-the-tests"] },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: ["staff"] }) }),
  async loadExistingGrant({ oidc }) {
    const grant = new oidc.provider.Grant({ clientId: oidc.client.clientId, accountId: oidc.session.accountId });
    grant.addOIDCScope("openid groups");
    await grant.save();
    return grant;
  },
});
provider.use(async (context, next) => {
  await next();
  // The default pages import a font from the internet.
  if (typeof context.body === "string") context.body = context.body.replace(/@import url\([^)]*\);?/g, "");
});
server.on("request", provider.callback());
process.stdin.on("end", () => process.exit()).resume();
console.log(`issuer ${issuer}`);
console.info = console.log = () => {};
"""


class Provider(t.NamedTuple):
    """A running provider, and the one client that it knows."""

    issuer: str
    client_id: str = "holdfast"
    client_secret: str = "client-secret-of-the-tests"


def install() -> None:
    """Install the package unless it is there. Raise OSError on failure."""
    PLACE.mkdir(parents=True, exist_ok=True)
    with (PLACE / "install.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Tests run in parallel.
        if (PLACE / "package-lock.json").exists():
            return
        if not shutil.which("npm"):
            raise OSError(f"there is no npm to install {PACKAGE}")
        command = [
            "npm",
            "install",
            "--prefix",
            str(PLACE),
            "--no-audit",
            "--no-fund",
            "--no-update-notifier",
            "--ignore-scripts",
            PACKAGE,
        ]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise OSError(f"{PACKAGE} cannot be installed: {done.stderr.strip()[-500:]}")


@contextlib.contextmanager
def provider(redirect_uris: t.Iterable[str]) -> t.Iterator[Provider]:
    """Run the provider on a free port, with a client that may use `redirect_uris`.

    Raise OSError if it does not start.
    """
    install()
    known = Provider("")
    client = {"client_id": known.client_id, "client_secret": known.client_secret, "redirect_uris": list(redirect_uris)}
    command = ["node", "--input-type=module", "--eval", PROGRAM, json.dumps(client)]
    with subprocess.Popen(command, cwd=PLACE, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        try:
            issuer = next((line.split()[1] for line in server.stdout or () if line.startswith("issuer ")), "")
            if not issuer:
                raise OSError("the OpenID provider does not start; its standard error says why")
            yield Provider(issuer)
        finally:
            server.kill()


def sign_in(auth_url: str, login: str) -> str:
    """Fill in the form as a browser would, follow the redirect to the client, and return the client's page."""
    cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), cookies)
    with browser.open(auth_url, timeout=60) as form:
        address = form.url
    filled = urllib.parse.urlencode({"prompt": "login", "login": login, "password": "any"}).encode()
    with browser.open(address, filled, timeout=60) as page:
        return str(page.read().decode())
