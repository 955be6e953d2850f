# SPDX-License-Identifier: GPL-3.0-or-later
"""A model of a cluster's data, and its comparison with what each server tells its clients.

A standby may respond from its own caches, so the oracle uses every item at every server. It also keeps asking for items
that were deleted, or undone by a restore. It does not use the collection.
"""

from __future__ import annotations

import base64
import contextlib
import copy
import dataclasses
import hashlib
import itertools
import pathlib
import time
import typing as t

import requests

from framework.single_server import Api, leader_of
from framework.waiting import until

KV = "oracle-kv"
TRANSIT = "oracle-transit"
KEY = "key"
POLICY = "oracle"
USERPASS = "oracle-users"
PLUGIN = "oracle-plugin"
GROUP = "identity/group/name/oracle"
GROUP_POLICY = "oracle-group"
LATEST = f"{KV}/latest"
WRITTEN = f"{KV}/written"
NAMESPACE_SEAL = 'seal "shamir" {\n  shares = 1\n  threshold = 1\n}'
PLAINTEXT = base64.b64encode(b"oracle").decode()
LAG = 10  # The seconds for which a server may differ from the model.
Servers = t.Mapping[str, Api]


class Mismatch(AssertionError):
    """An error for servers that differ from the model. `parts` has the parts that differ, by server."""

    def __init__(self, differences: t.Mapping[str, list[Probe]]) -> None:
        self.parts = {name: {probe.part for probe in probes} for name, probes in differences.items()}
        lines = [f"{name}: {probe}" for name, probes in differences.items() for probe in probes]
        super().__init__("\n  ".join(["servers differ from the model:", *lines]))


class Probe(t.NamedTuple):
    """One question to a server. The results are data, or the status of a refusal."""

    part: str
    question: str
    actual: object
    expected: object

    def __str__(self) -> str:
        return f"{self.part}: {self.question} gives {self.actual!r} instead of {self.expected!r}"


class Listing(t.NamedTuple):
    """The keys that a KV path must have, and those that it must not have."""

    path: str
    present: t.AbstractSet[str]
    absent: t.AbstractSet[str]


@dataclasses.dataclass(frozen=True)
class Model:
    """The data of a cluster or a snapshot. The default is a new cluster."""

    mount: str = ""  # The one numbered mount that exists.
    readable: str = ""  # The one secret that the policy allows.
    secrets: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    written: frozenset[str] = frozenset()  # The acknowledged keys below WRITTEN.
    ciphertexts: tuple[str, ...] = ()  # One for each version of the transit key.
    token: str = ""  # The one token that is not revoked.
    member_token: str = ""  # The token of the one user in the group. Those of former members stay valid.
    has_plugin: bool = False  # The mount PLUGIN exists.
    objects: frozenset[str] = frozenset()  # The watched paths that exist.


class Oracle:
    """The clients of a cluster.

    Call `advance` before a playbook, and `compare` after it. Keep `model` with each snapshot, and assign it again after
    that snapshot's restore.

    `logins` has the password for each login path that must work. Add logins and namespaces before the first snapshot.
    """

    def __init__(self) -> None:
        self.model = Model()
        self.logins: dict[str, str] = {}
        self._namespaces: dict[str, str] = {}  # The unseal key of each path, if it has its own seal.
        self._watched_paths: list[str] = []
        self._history: list[Model] = []
        self._user_tokens: list[str] = []
        self._acknowledged: set[str] = set()
        self._write_numbers = itertools.count()

    def advance(self, servers: Servers) -> None:
        """Change every part of the data, and then use it at every server, which fills their caches."""
        self._change(leader_of(servers.values()))
        self.compare(servers)

    def replace_member(self, leader: Api) -> None:
        """Make a new user the group's only member. No mount or policy changes, and no token is revoked."""
        user = f"user-{len(self._user_tokens)}"
        leader.call(f"auth/{USERPASS}/users/{user}", password=user)
        login = leader.call(f"auth/{USERPASS}/login/{user}", password=user)["auth"]
        leader.call(GROUP, policies=[GROUP_POLICY], member_entity_ids=[login["entity_id"]])
        self._user_tokens.append(login["client_token"])
        self.model = dataclasses.replace(self.model, member_token=login["client_token"])

    def mount_plugin(self, leader: Api, program: pathlib.Path) -> None:
        """Mount an external TOTP plugin from the leader's plugin directory, and give it a key."""
        checksum = hashlib.sha256(program.read_bytes()).hexdigest()
        leader.call(f"sys/plugins/catalog/secret/{PLUGIN}", command=program.name, sha256=checksum)
        leader.call(f"sys/mounts/{PLUGIN}", type=PLUGIN)
        leader.call(f"{PLUGIN}/keys/{KEY}", generate=True, issuer="oracle", account_name="oracle")
        self.model = dataclasses.replace(self.model, has_plugin=True)

    def add_namespace(self, leader: Api, path: str, has_seal: bool = False) -> None:
        """Create a namespace of OpenBao, such as `a/b/`. It gets its data with the next change."""
        if has_seal:
            response = leader.call(_namespace_endpoint(path), seal=NAMESPACE_SEAL)
            self._namespaces[path] = response["data"]["key_shares"][0]
        else:
            leader.call(_namespace_endpoint(path))
            self._namespaces[path] = ""
        self.unseal_namespaces(leader)
        until(lambda: leader.request("POST", f"{path}sys/mounts/{KV}", {"type": "kv"}).ok)

    def unseal_namespaces(self, server: Api) -> bool:
        """Act as the key holders of the namespaces, which a restart or a new leader seals. Return whether any was."""
        was_sealed = False
        for path, key in self._namespaces.items():
            if not key:
                continue
            status = server.request("GET", f"{_namespace_endpoint(path)}/seal-status")
            if status.ok and status.json()["data"]["sealed"]:
                server.request("PUT", f"{_namespace_endpoint(path)}/unseal", {"key": key})
                was_sealed = True
        return was_sealed

    def watch(self, *paths: str) -> None:
        """Require from now on that these paths exist exactly if the model has them."""
        self._watched_paths += paths

    def expect(self, *paths: str) -> None:
        """Add watched paths that a playbook has written to the model."""
        self.model = dataclasses.replace(self.model, objects=self.model.objects.union(paths))

    def sample(self, server: Api) -> dict[str, object]:
        """Return a few responses that a restore or the write of a watched path changes."""
        with server.session() as session:
            client = _Client(server.url, session)
            statuses = {path: client.ask("GET", path) for path in self._watched_paths}
            return {LATEST: client.ask("GET", LATEST, "value"), **statuses}

    def write(self, server: Api) -> None:
        """Try to write a new secret, as a client does during a playbook. Expect it if it was acknowledged."""
        key = str(next(self._write_numbers))
        with contextlib.suppress(requests.RequestException):
            if server.request("PUT", f"{WRITTEN}/{key}", {"value": key}).ok:
                self._acknowledged.add(key)
                self.model = dataclasses.replace(self.model, written=self.model.written | {key})

    def without_logins(self) -> Oracle:
        """Return a view of this oracle for a server whose mounts no playbook has moved to their plugins."""
        view = copy.copy(self)
        view.logins = {}
        return view

    def compare(
        self, servers: Servers, model: Model | None = None, listing: Listing | None = None, lag: float = LAG
    ) -> None:
        """Raise Mismatch unless every server agrees with the model within `lag` seconds.

        `model` replaces the current one, and `listing` adds the writes of other clients.
        """
        assert servers, "there is no server to compare"
        model = model or self.model
        listings = [Listing(WRITTEN, model.written, self._acknowledged - model.written)]
        if listing:
            listings.append(listing)
        deadline = time.monotonic() + lag
        while True:
            is_last_attempt = time.monotonic() >= deadline
            differences = {}
            for name, server in servers.items():
                if probes := self._differences(server, model, listings):
                    differences[name] = probes
            if not differences:
                return
            if is_last_attempt:
                raise Mismatch(differences)
            time.sleep(0.2)

    def _change(self, leader: Api) -> None:
        self.unseal_namespaces(leader)
        old = self.model
        number = str(len(self._history))
        mount = f"oracle-{number}"
        secret = f"{KV}/{number}"
        if old.mount:
            leader.call(f"sys/mounts/{old.mount}", "DELETE")
            leader.call(old.readable, "DELETE")
            leader.call(f"{TRANSIT}/keys/{KEY}/rotate")
        else:
            leader.call(f"sys/mounts/{KV}", type="kv")
            leader.call(f"sys/mounts/{TRANSIT}", type="transit")
            leader.call(f"{TRANSIT}/keys/{KEY}", type="aes256-gcm96")
            leader.call(f"sys/auth/{USERPASS}", type="userpass")
            leader.call(f"sys/policies/acl/{GROUP_POLICY}", policy=_policy(LATEST))
        if old.token:
            leader.call("auth/token/revoke", token=old.token)

        leader.call(f"sys/mounts/{mount}", type="kv")
        leader.call(f"{mount}/name", value=mount)
        secrets = {secret: number, LATEST: number}
        for namespace, unseal_key in self._namespaces.items():
            secrets[namespace + LATEST] = number
            if unseal_key and len(self._history) % 2:  # Not always, because it also stores the keys in memory again.
                leader.call(f"{namespace}sys/rotate")
        for path, value in secrets.items():
            leader.call(path, value=value)
        leader.call(f"sys/policies/acl/{POLICY}", policy=_policy(secret))
        ciphertext = leader.call(f"{TRANSIT}/encrypt/{KEY}", plaintext=PLAINTEXT)["data"]["ciphertext"]
        token = leader.call("auth/token/create", policies=[POLICY])["auth"]["client_token"]
        ciphertexts = (*old.ciphertexts, ciphertext)
        self.model = dataclasses.replace(
            old, mount=mount, readable=secret, secrets=secrets, ciphertexts=ciphertexts, token=token
        )
        self._history.append(self.model)
        self.replace_member(leader)
        self.write(leader)

    def _differences(self, server: Api, model: Model, listings: list[Listing]) -> list[Probe]:
        with server.session() as session:
            client = _Client(server.url, session)
            probes = itertools.chain(
                self._probe_mounts(client, model),
                self._probe_policy(client, model),
                self._probe_secrets(client, model),
                self._probe_transit(client, model),
                self._probe_tokens(client, model),
                self._probe_group(client, model),
                self._probe_objects(client, model),
                self._probe_logins(client),
                _probe_plugin(client, model),
                *(_probe_listing(client, listing) for listing in listings),
            )
            try:
                self.unseal_namespaces(server)
                return [probe for probe in probes if probe.actual != probe.expected]
            except requests.RequestException as error:
                return [Probe("connection", "a request", str(error), "a response")]

    def _probe_mounts(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        for mount in (past.mount for past in self._history):
            exists = mount == model.mount
            name = client.ask("GET", f"{mount}/name", "value")
            yield Probe("mounts", f"a read in {mount}", name, mount if exists else 404)
            status = client.ask("PUT", f"{mount}/writable", value="yes")
            yield Probe("mounts", f"a write in {mount}", status, 204 if exists else 404)

    def _probe_policy(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        text = client.ask("GET", f"sys/policies/acl/{POLICY}", "policy")
        yield Probe("policies", "a read of the policy", text, _policy(model.readable) if model.readable else 404)
        if not model.token:
            return
        for path in (past.readable for past in self._history):
            status = client.ask("GET", path, token=model.token)
            yield Probe("policies", f"a client's read of {path}", status, 200 if path == model.readable else 403)

    def _probe_secrets(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        for path in sorted({path for past in self._history for path in past.secrets}):
            part = "namespaces" if path.startswith(tuple(self._namespaces)) else "secrets"
            yield Probe(part, f"a read of {path}", client.ask("GET", path, "value"), model.secrets.get(path, 404))

    def _probe_transit(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        version = client.ask("POST", f"{TRANSIT}/encrypt/{KEY}", "key_version", plaintext=PLAINTEXT)
        yield Probe("transit keys", "the version that encrypts", version, len(model.ciphertexts) or 404)
        if not model.ciphertexts:
            return
        # A rotation after a restore uses a version number again, so only a decryption identifies the key.
        for number, past in enumerate(self._history):
            ciphertext = past.ciphertexts[-1]
            plaintext = client.ask("POST", f"{TRANSIT}/decrypt/{KEY}", "plaintext", ciphertext=ciphertext)
            expected = PLAINTEXT if ciphertext in model.ciphertexts else 400
            yield Probe("transit keys", f"the decryption of ciphertext {number}", plaintext, expected)

    def _probe_tokens(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        for number, past in enumerate(self._history):
            status = client.ask("GET", "auth/token/lookup-self", token=past.token)
            yield Probe("tokens", f"the lookup of token {number}", status, 200 if past.token == model.token else 403)

    def _probe_group(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        for number, token in enumerate(self._user_tokens):
            status = client.ask("GET", LATEST, token=token)
            yield Probe("groups", f"a read by user {number}", status, 200 if token == model.member_token else 403)

    def _probe_objects(self, client: _Client, model: Model) -> t.Iterator[Probe]:
        for path in self._watched_paths:
            yield Probe("objects", f"a read of {path}", client.ask("GET", path), 200 if path in model.objects else 404)

    def _probe_logins(self, client: _Client) -> t.Iterator[Probe]:
        for path, password in self.logins.items():
            yield Probe("logins", f"a login at {path}", client.log_in(path, password), 200)


class _Client(t.NamedTuple):
    """One connection to a server."""

    url: str
    session: requests.Session

    def ask(self, method: str, path: str, field: str = "", token: str = "", **body: str) -> t.Any:
        """Return a field of the response's data. Without `field`, or for a refusal, return the status."""
        headers = {"X-Vault-Token": token} if token else {}
        response = self.session.request(method, f"{self.url}/v1/{path}", json=body or None, headers=headers, timeout=30)
        if response.status_code >= 500:
            return f"{response.status_code} {response.text.strip()}"
        if field and response.ok:
            return response.json()["data"].get(field)
        return response.status_code

    def log_in(self, path: str, password: str) -> int:
        """Return the status of a login without a token."""
        url = f"{self.url}/v1/{path}"
        response = self.session.post(url, json={"password": password}, headers={"X-Vault-Token": None}, timeout=30)
        return response.status_code


def _probe_plugin(client: _Client, model: Model) -> t.Iterator[Probe]:
    if model.has_plugin:
        yield Probe("plugins", f"a read in {PLUGIN}", client.ask("GET", f"{PLUGIN}/code/{KEY}"), 200)


def _probe_listing(client: _Client, listing: Listing) -> t.Iterator[Probe]:
    keys = client.ask("LIST", listing.path, "keys")
    if keys == 404:
        keys = []
    if not isinstance(keys, list):
        yield Probe("writes", f"the list of {listing.path}", keys, "keys")
        return
    lost = sorted(listing.present - set(keys))
    yield Probe("writes", f"the count of acknowledged keys that are lost, such as {lost[:5]},", len(lost), 0)
    undone = sorted(listing.absent & set(keys))
    yield Probe("writes", f"the count of undone keys that still exist, such as {undone[:5]},", len(undone), 0)


def _namespace_endpoint(path: str) -> str:
    parent, slash, name = path.removesuffix("/").rpartition("/")
    return f"{parent}{slash}sys/namespaces/{name}"


def _policy(path: str) -> str:
    return f'path "{path}" {{ capabilities = ["read"] }}'
