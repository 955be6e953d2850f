# SPDX-License-Identifier: GPL-3.0-or-later
"""Find a server that works. As a program, print its address."""

import json
import os
import pathlib
import sys

import requests

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent
HOME = REPOSITORY / "clusters" / "production"
CA_FILE = str(HOME / "pki" / "ca.pem")
TIMEOUT_S = (5, 30)  # to connect, and to respond


def addresses() -> list[str]:
    """Return VAULT_ADDR if it is set, and the servers that the last `build` or `shrink` has recorded."""
    recorded = json.loads((HOME / "cluster.json").read_text(encoding="utf-8"))["servers"]
    return [address for address in (os.environ.get("VAULT_ADDR"), *recorded) if address]


def leader() -> str:
    """Return the address of the active server, or exit with the reason for each."""
    reasons = []
    for address in addresses():
        try:
            response = requests.get(f"{address}/v1/sys/health", verify=CA_FILE, timeout=TIMEOUT_S)
        except requests.RequestException as error:
            reasons.append(f"{address}: {error}")
            continue
        if response.status_code == requests.codes.ok:
            return address
        reasons.append(f"{address}: sys/health has the status {response.status_code}")
    sys.exit("\n".join(["No server is active. Run the playbook status.", *reasons]))


def call(method: str, path: str, body: dict[str, str] | None = None, token: str = "") -> requests.Response:
    """Send a request to the active server, and exit if it fails."""
    url = f"{leader()}/v1/{path}"
    headers = {"X-Vault-Token": token} if token else {}
    try:
        response = requests.request(method, url, json=body, headers=headers, verify=CA_FILE, timeout=TIMEOUT_S)
    except requests.RequestException as error:
        sys.exit(f"The request for {path} has failed: {error}")
    if not response.ok:
        sys.exit(f"The request for {path} has failed: {response.text}")
    return response


if __name__ == "__main__":
    print(leader())
