# SPDX-License-Identifier: GPL-3.0-or-later
"""Log in with the job's JWT and the role in the first argument, and print the token."""

import os
import sys

import requests

AUDIENCE = "production"
CA_FILE = "clusters/production/pki/ca.pem"
TIMEOUT_S = 30


def job_token() -> str:
    """Return the JWT. GitLab puts it into a variable, and GitHub gives it on request."""
    if "ID_TOKEN" in os.environ:
        return os.environ["ID_TOKEN"]
    response = requests.get(
        os.environ["ACTIONS_ID_TOKEN_REQUEST_URL"],
        params={"audience": AUDIENCE},
        headers={"Authorization": f"Bearer {os.environ['ACTIONS_ID_TOKEN_REQUEST_TOKEN']}"},
        timeout=TIMEOUT_S,
    )
    response.raise_for_status()
    return str(response.json()["value"])


def main() -> None:
    response = requests.post(
        f"{os.environ['VAULT_ADDR']}/v1/auth/ci/login",
        json={"role": sys.argv[1], "jwt": job_token()},
        verify=CA_FILE,
        timeout=TIMEOUT_S,
    )
    if not response.ok:
        sys.exit(f"The login with the role {sys.argv[1]} has failed: {response.text}")
    print(response.json()["auth"]["client_token"])


if __name__ == "__main__":
    main()
