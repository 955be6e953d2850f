# SPDX-License-Identifier: GPL-3.0-or-later
"""Clients that keep logging in and reading while their cluster moves."""

from __future__ import annotations

import threading
import time
import uuid

import jwt
import requests
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from framework.migrations import Side


class BusyClients:
    """Pods with an AppRole and short tokens, and CI jobs that each become a new entity in an external group.

    `tokens` are those of the jobs. Another client revokes its token after each read.
    """

    def __init__(self, side: Side) -> None:
        self.tokens: list[str] = []
        self.failures = 0
        self._side = side
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run)

        side.call("POST", "sys/auth/pods", type="approle")
        side.call("POST", "auth/pods/role/once", secret_id_num_uses=1)
        side.call("POST", "auth/pods/role/web", token_policies="app", token_ttl="15s", role_id="web")
        self._secret_id = side.call("POST", "auth/pods/role/web/secret-id")["data"]["secret_id"]

        public_key = self._key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
        side.call("POST", "sys/auth/ci", type="jwt")
        side.call("POST", "auth/ci/config", jwt_validation_pubkeys=[public_key], jwt_supported_algs=["ES256"])
        side.call("POST", "auth/ci/role/job", role_type="jwt", user_claim="sub", bound_audiences="ci", groups_claim="g")
        group = side.call("POST", "identity/group", name="jobs", type="external", policies="app")["data"]["id"]
        accessor = side.call("GET", "sys/auth")["data"]["ci/"]["accessor"]
        side.call("POST", "identity/group-alias", name="jobs", mount_accessor=accessor, canonical_id=group)

    def __enter__(self) -> BusyClients:
        self._thread.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self._stopped.set()
        self._thread.join()

    def log_in_as_job(self, side: Side) -> str:
        claims = {"sub": str(uuid.uuid4()), "aud": "ci", "g": ["jobs"], "iat": int(time.time())}
        login = side.call("POST", "auth/ci/login", role="job", jwt=jwt.encode(claims, jwt.Key.load(self._key, "ES256")))
        return login["auth"]["client_token"]

    def _log_in_as_pod(self) -> str:
        return self._side.call("POST", "auth/pods/login", role_id="web", secret_id=self._secret_id)["auth"][
            "client_token"
        ]

    @staticmethod
    def read(side: Side, token: str) -> str:
        url = f"{side.local.url('n1')}/v1/app/data/a"
        response = side.local.session().get(url, headers={"X-Vault-Token": token}, timeout=60)
        response.raise_for_status()
        return response.json()["data"]["data"]["v"]

    def _run(self) -> None:
        while not self._stopped.wait(0.1):
            try:
                self.tokens.append(self.log_in_as_job(self._side))
                brief_token = self._log_in_as_pod()
                for token in (self.tokens[-1], self._log_in_as_pod(), brief_token):
                    self.read(self._side, token)
                self._side.call("POST", "auth/token/revoke", token=brief_token)
            except (AssertionError, requests.RequestException):
                self.failures += 1
