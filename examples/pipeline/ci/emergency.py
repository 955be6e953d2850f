# SPDX-License-Identifier: GPL-3.0-or-later
"""The administrator's login, which works without the CI service.

`create` stores its credentials with Ansible Vault, and needs a token in VAULT_TOKEN. `read` prints a new token.
"""

import json
import os
import subprocess
import sys

import servers

ROLE = "auth/approle/role/emergency"
FILE = str(servers.HOME / "secrets" / "emergency.json")


def ansible_vault(*arguments: str, text: str | None = None) -> str:
    command = ["ansible-vault", *arguments]
    done = subprocess.run(command, cwd=servers.REPOSITORY, input=text, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit(f"Ansible Vault has failed for {FILE}. Check ANSIBLE_VAULT_PASSWORD_FILE.")
    return done.stdout


def create() -> None:
    token = os.environ["VAULT_TOKEN"]
    credentials = {
        "role_id": servers.call("GET", f"{ROLE}/role-id", token=token).json()["data"]["role_id"],
        "secret_id": servers.call("POST", f"{ROLE}/secret-id", {}, token).json()["data"]["secret_id"],
    }
    ansible_vault("encrypt", "--output", FILE, text=json.dumps(credentials))


def login() -> None:
    credentials = json.loads(ansible_vault("decrypt", "--output", "-", FILE))
    print(servers.call("POST", "auth/approle/login", credentials).json()["auth"]["client_token"])


def main() -> None:
    if sys.argv[1:] == ["create"]:
        create()
    elif sys.argv[1:] == ["read"]:
        login()
    else:
        sys.exit(f"usage: {sys.argv[0]} create|read")


if __name__ == "__main__":
    main()
