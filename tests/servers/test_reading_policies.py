# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that no policy for reading reveals a credential, except for those that the page on security names.

Known values are planted and used. Each token then reads and lists every path that its policies can match.
"""

from __future__ import annotations

import json
import re

import pytest
import yaml
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from framework import secret_search, used_vault
from framework.access import ACL, example_entries, ship_policies, signed_token, token_with
from framework.configurations import apply, entry
from framework.manual import blocks
from framework.products import IS_OPENBAO, LIVE_GATE
from framework.single_server import HOLDFAST, Api, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._features.drift.originals import rules_in

ROLE_ID, ACCESSOR, DECLARED, OTHER = "role ID", "accessor of a secret ID", "declared secret", "other credential"
PRUNE = ["auth/approle/role", "auth/userpass/users", "identity/entity/name", "secret/metadata", "sys/policies/acl"]
# Paths that no list leads to, and that may follow any object or mount.
ENDINGS = ("role-id", "secret-id", "config")
FOLDERS = (
    *("auth/token/accessors", "auth/token/roles", "sys/policies/acl", "sys/quotas/rate-limit", "identity/oidc/client"),
    *(f"identity/{kind}/{key}" for kind in ("entity", "group") for key in ("id", "name")),
    *(f"identity/{kind}/id" for kind in ("entity-alias", "group-alias", "alias")),
    *("auth/approle/role", "auth/ci/role", "secret/metadata", "holdfast-config", "pki/issuers"),
)
BRANCH = {"project_id": "22", "sub": "fix", "aud": "production", "iat": 1, "exp": 4102444800}


class Cluster:
    """A server with the manual's examples, and with an entry for each kind of object that has a credential."""

    def __init__(self, server):
        self.server = server
        self.secrets = secret_search.from_key_file("init.json", server.keys.read_text())
        self.issuer_key = ec.generate_private_key(ec.SECP256R1())
        self.namespaces = ["", "team/"] if server.program != HOLDFAST and IS_OPENBAO else [""]
        entries = [*self.first_cluster(), *example_entries(self.issuer_key)]
        for namespace in self.namespaces:
            entries += [entry("sys/namespaces/team")] if namespace else []
            entries += [{**item, "path": namespace + item["path"]} for item in self.with_credentials(namespace)]
        self.entries = list({item["path"]: item for item in entries}.values())
        apply(server, *self.entries)
        ship_policies(server)
        for namespace in self.namespaces:
            self.use(namespace)
        self.prune = [*PRUNE, *(f"{namespace}auth/approle/role" for namespace in self.namespaces[1:])]
        printed = apply(server, *self.entries, prune=self.prune, check=True, show_policies=True)["policies"]
        for name, text in printed.items():
            server.call(ACL + name, policy=text)
        self.search = secret_search.Search(self.secrets)
        self.paths = self.all_paths()

    def note(self, kind, name, value):
        self.secrets.append(secret_search.from_text(kind, name, value))
        return value

    def plant(self, kind, name):
        return self.note(kind, name, f"planted-value-{len(self.secrets):04}")

    def first_cluster(self):
        text = blocks("first-cluster", "yaml")[0].replace("192.0.2.0/24", "127.0.0.0/8")
        text = text.replace("change-me", self.plant(OTHER, "the first password"))
        text = re.sub(r"\{\{ lookup\('ansible.builtin.password'.*\}\}", self.plant(ROLE_ID, "the first role"), text)
        return yaml.safe_load(text)["holdfast"]["vars"]["holdfast_config"]

    def with_credentials(self, namespace):
        def plant(kind, name):
            return self.plant(kind, namespace + name)

        key = ec.generate_private_key(ec.SECP256R1())
        pem = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
        )
        public = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
        self.note(OTHER, "the SSH CA", pem.decode().splitlines()[1])
        alias = plant(ROLE_ID, "an alias")
        entries = [
            *(entry(f"sys/auth/{kind}", type=kind) for kind in ("approle", "userpass", "kubernetes")),
            *(entry(f"sys/mounts/{kind}", type=kind) for kind in ("kv", "ssh")),
            entry("sys/mounts/secret", type="kv-v2"),
            entry("secret/data/kept", data={"key": plant(DECLARED, "KV 2")}),
            entry("kv/config", key=plant(DECLARED, "KV 1")),
            {"path": "kv/once", "create_only": {"key": plant(DECLARED, "KV 1, once")}},
            {"path": "ssh/config/ca", "create_only": {"private_key": pem.decode(), "public_key": public.decode()}},
            entry("auth/userpass/users/ann", {"password": self.password(namespace)}),
            entry("auth/approle/role/alone", role_id=alias, bind_secret_id=False, token_bound_cidrs=["127.0.0.0/8"]),
            entry("auth/approle/role/apart"),
            entry("auth/approle/role/apart/role-id", role_id=plant(ROLE_ID, "an entry of its own")),
            entry("identity/entity/name/robot", aliases={"approle": alias}),
            entry("identity/group/name/robots", member_entities=["robot"]),
            entry(
                "auth/kubernetes/config",
                {"token_reviewer_jwt": self.note(OTHER, "a reviewer", signed_token(key, {"sub": "reviewer"}))},
                kubernetes_host=f"https://{used_vault.NOWHERE}",
                kubernetes_ca_cert=self.certificate(),
            ),
        ]
        if self.server.program == HOLDFAST:
            return entries
        connection = f"host=127.0.0.1 port=1 user=a password={plant(DECLARED, 'a connection')}"
        return [
            *entries,
            entry("identity/oidc/client/app"),
            entry("sys/mounts/database", type="database"),
            entry(
                "database/config/app",
                {"connection_url": connection, "verify_connection": False},
                plugin_name="postgresql-database-plugin",
            ),
        ]

    def password(self, namespace):
        return self.note(OTHER, "a user's password", f"planted-password-of-ann-{len(namespace)}")

    def certificate(self):
        self.server.call("sys/mounts/scratch", type="pki")
        ca = self.server.call("scratch/root/generate/internal", common_name="ca", key_type="ec")["data"]
        self.server.call("sys/mounts/scratch", "DELETE")
        return ca["certificate"]

    def login(self, path, **body):
        auth = Api(self.server.url).call(path, **body)["auth"]
        self.note(OTHER, f"a token of {path}", auth["client_token"])
        self.note(OTHER, f"an accessor of {path}", auth["accessor"])

    def use(self, namespace):
        """Log in as every user and role, one of which has no entry."""
        server = self.server
        mount = f"{namespace}auth/approle"
        server.call(f"{mount}/role/by-hand")
        for name in server.read(f"{mount}/role?list=true")["keys"]:
            role = f"{mount}/role/{name}"
            body = {"role_id": self.note(ROLE_ID, role, server.read(f"{role}/role-id")["role_id"])}
            if server.read(role)["bind_secret_id"]:
                created = server.call(f"{role}/custom-secret-id", secret_id=self.plant(OTHER, f"secret ID of {role}"))
                body["secret_id"] = created["data"]["secret_id"]
                self.note(ACCESSOR, role, created["data"]["secret_id_accessor"])
            self.login(f"{mount}/login", **body)
        self.login(f"{namespace}auth/userpass/login/ann", password=self.password(namespace))
        server.call(f"{namespace}secret/data/by-hand", data={"key": self.plant(OTHER, "an undeclared secret")})
        if server.program != HOLDFAST:
            self.note(DECLARED, "an OIDC client", server.read(f"{namespace}identity/oidc/client/app")["client_secret"])

    def all_paths(self):
        """Return the declared paths, and those that the root token finds in lists."""
        paths = {item["path"] for item in self.entries}
        for namespace in self.namespaces:
            paths.add(f"{namespace}secret/data/by-hand")
            for folder in FOLDERS:
                response = self.server.request("LIST", namespace + folder)
                keys = response.json()["data"]["keys"] if response.ok else ()
                paths.update([namespace + folder, *(f"{namespace}{folder}/{key}" for key in keys)])
        return paths | {f"{path}/{ending}" for path in paths if not path.startswith("sys/") for ending in ENDINGS}

    def revealed_by(self, token):
        """Return the secrets in the responses to all reads and lists that the token's policies can match."""
        reader = Api(self.server.url, token)
        own = reader.read("auth/token/lookup-self")
        paths = set()
        for name in own["policies"]:
            for rule in rules_in(self.server.read(ACL + name)["policy"]):
                rule = rule.replace("{{identity.entity.id}}", own["entity_id"])
                pattern = re.escape(rule.rstrip("/")).replace(r"\+", "[^/]*").replace(r"\*", ".*")
                paths.add(rule.rstrip("/*+"))
                paths.update(path for path in self.paths if re.fullmatch(pattern, path))
        found = set()
        with reader.session() as session:
            for path in sorted(paths):
                for query in ("", "?list=true", *(["?format=prometheus"] if path == "sys/metrics" else [])):
                    found |= self.search.find(session.get(f"{reader.url}/v1/{path}{query}", timeout=60).content)
        return found

    def job_token(self, role, **claims):
        jwt = signed_token(self.issuer_key, {**BRANCH, **claims})
        return Api(self.server.url).call("auth/ci/login", role=role, jwt=jwt)["auth"]["client_token"]


@pytest.fixture(scope="module", params=[pytest.param(HOLDFAST, id="holdfast"), *LIVE_GATE])
def cluster(request, tmp_path_factory):
    with SingleServer(request.param, tmp_path_factory.mktemp("reading")) as server:
        yield Cluster(server)


@pytest.mark.parametrize("policy", ["holdfast-status", "holdfast-metrics", "holdfast-config-read", "ci-read"])
def test_a_policy_for_branches_reveals_no_credential(cluster, policy):
    assert sorted(map(str, cluster.revealed_by(token_with(cluster.server, policy)))) == []


def test_the_job_of_a_branch_finds_no_credential_and_shares_no_entity_with_main(cluster):
    main = {"ref_type": "branch", "ref": "main", "ref_protected": "true", "pipeline_source": "push", "sub": "main"}
    branches = [cluster.job_token("check", sub=name) for name in ("Main", "main", "fix", "Fix")]
    assert sorted(map(str, cluster.revealed_by(branches[0]))) == []

    def entity_of(token):
        return Api(cluster.server.url, token).read("auth/token/lookup-self")["entity_id"]

    for role in ("nightly", "apply"):
        assert entity_of(cluster.job_token(role, **main)) not in map(entity_of, branches)
        jwt = signed_token(cluster.issuer_key, {**BRANCH, **main, "ref": "Main"})
        assert Api(cluster.server.url).request("POST", "auth/ci/login", {"role": role, "jwt": jwt}).status_code == 400


@pytest.mark.parametrize(
    ("policy", "kinds"),
    [
        ("ci-drift", {ROLE_ID}),
        ("holdfast-upgrade", {ROLE_ID}),
        ("holdfast-config-drift", {ROLE_ID, ACCESSOR, DECLARED}),
    ],
)
def test_the_other_policies_reveal_what_the_manual_says(cluster, policy, kinds):
    assert {secret.kind for secret in cluster.revealed_by(token_with(cluster.server, policy))} == kinds


def test_the_reading_policy_suffices_for_a_dry_run_that_names_what_it_skips(cluster):
    token = token_with(cluster.server, "holdfast-config-read")
    result = apply(cluster.server, *cluster.entries, prune=cluster.prune, check=True, token=token)
    assert result["written"] == []
    assert "auth/approle/role/by-hand" in result["deleted"]
    skipped = {"kv/once", "secret/data/kept", "identity/entity/name", "identity/group/name/robots"}
    assert skipped <= set(result["not_compared"])
    assert not {"secret/data/app", "auth/approle/role/app", "ssh/config/ca"} & set(result["not_compared"])
    assert not cluster.search.find(json.dumps(result).encode())


def test_no_role_id_of_the_manual_logs_in_by_itself(cluster):
    for name in ("app", "web", "emergency"):
        role_id = cluster.server.read(f"auth/approle/role/{name}/role-id")["role_id"]
        assert not Api(cluster.server.url).request("POST", "auth/approle/login", {"role_id": role_id}).ok, name
