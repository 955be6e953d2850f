# SPDX-License-Identifier: GPL-3.0-or-later
"""Log in with the job's JWT and the role in the first argument, and print the token."""

import os
import sys

import requests
import servers

AUDIENCE = "production"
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
    response = servers.call("POST", "auth/ci/login", {"role": sys.argv[1], "jwt": job_token()})
    print(response.json()["auth"]["client_token"])


if __name__ == "__main__":
    main()
