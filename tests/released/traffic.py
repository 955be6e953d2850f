# SPDX-License-Identifier: GPL-3.0-or-later
"""The requests that record.py records. Each function uses the objects of those before it."""

from __future__ import annotations

import shlex
import subprocess
from pathlib import Path
from typing import Any

import hvac
import jwt
import requests
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from proxy import RecordingProxy
from servers import TIMEOUT, environment

POLICY = 'path "apps/*" { capabilities = ["read", "list"] }'
LOOPBACK = "127.0.0.0/8"
YEAR_2191 = 7_000_000_000
# NAME is replaced for each program.
COMMANDS = """
    secrets enable -path=NAME -max-lease-ttl=24h kv-v2
    secrets tune -default-lease-ttl=1h NAME
    auth enable -path=NAME approle
    auth tune -max-lease-ttl=8h NAME
    policy write NAME policy.hcl
    kv put NAME/web user=web
    kv patch NAME/web port=5432
    kv get NAME/web
    kv metadata put -max-versions=5 NAME/web
    kv delete NAME/web
    kv undelete -versions=2 NAME/web
    token create -policy=app -ttl=1h -use-limit=3
    token create -role=ci -policy=app
    write auth/token/create policies=app ttl=1h max_ttl=4h
    write auth/NAME/role/web token_policies=app token_ttl=1h
    write auth/NAME/role/unlimited token_ttl=1h max_ttl=0 num_uses=0 disabled=false bound_cidrs=
    write -f auth/NAME/role/web/secret-id
    write auth/NAME/role/web/secret-id secret_id_num_uses=1
    write auth/userpass/users/NAME password=example policies=app
    login -no-store -method=userpass username=NAME password=example
"""
OBJECTS = """
    sys/policies/acl/app sys/policy/app sys/mounts/apps/tune sys/auth/userpass/tune sys/auth/approle/tune
    sys/rotate/config sys/storage/raft/autopilot/configuration sys/config/auditing/request-headers/x-request-id
    apps/config apps/data/web apps/metadata/web plain/web cubbyhole/note auth/token/roles/ci auth/userpass/users/ann
    auth/approle/role/web auth/approle/role/web/role-id auth/approle/role/web/policies auth/approle/role/web/token-ttl
    auth/jwt/config auth/jwt/role/ci auth/kubernetes/config auth/kubernetes/role/web
    identity/entity/name/ann identity/group/name/team identity/group/name/all identity/group/name/staff
"""
ENGINE_OBJECTS = """
    pki/roles/web pki/config/urls pki/config/crl pki/config/auto-tidy pki/config/issuers pki/config/keys
    pki/config/cluster pki/issuer/default pki/key/default ssh/roles/ops transit/keys/app transit/config/keys
"""


class Application:
    """A plain HTTP client with the root token, which tolerates errors."""

    def __init__(self, proxy: RecordingProxy) -> None:
        self.url = proxy.url
        self.session = requests.Session()
        self.session.trust_env = False
        self.token = proxy.target.token

    def send(self, method: str, path: str, body: Any = None) -> dict[str, Any]:
        headers = {"X-Vault-Token": self.token}
        response = self.session.request(method, f"{self.url}/v1/{path}", json=body, headers=headers, timeout=TIMEOUT)
        return response.json() if response.content else {}

    def read(self, path: str) -> dict[str, Any]:
        return self.send("GET", path)["data"]

    def write(self, path: str, /, **body: Any) -> dict[str, Any]:
        return self.send("POST", path, body)


def send_all(proxy: RecordingProxy, folder: Path, other_program: Path) -> None:
    """Send all requests through the proxy. `other_program` is the command line of OpenBao or Vault."""
    application = Application(proxy)
    client = hvac.Client(proxy.url, token=proxy.target.token, session=application.session)
    proxy.title = "hvac"
    use_secrets(client)
    use_tokens(client)
    logins = use_logins(client)
    paths = OBJECTS.split() + use_identities(client)
    client.auth.jwt.jwt_login(**logins["auth/jwt/login"], use_token=False)
    data_format = proxy.target.require("GET", "sys/storage/raft/upgrade").data["format"]
    if data_format >= 5:
        use_engines(client)
        paths += ENGINE_OBJECTS.split()
    if data_format >= 7:
        paths += use_batch_tokens(client, application)
    proxy.title = "command line"
    run_commands(proxy, folder, proxy.target.program, "own")
    run_commands(proxy, folder, other_program, "other")
    proxy.title = "surplus field"
    send_surplus_fields(application, logins)
    proxy.title = "ignored setting"
    send_ignored_settings(application)
    proxy.title = "written back"
    write_back(application, paths)
    proxy.title = "group members"
    update_groups(client, application)


def use_secrets(client: hvac.Client) -> None:
    client.sys.create_or_update_policy("app", POLICY)
    client.sys.create_or_update_acl_policy("ops", POLICY)
    client.sys.enable_secrets_engine("kv", "apps", options={"version": "2"})
    client.sys.enable_secrets_engine("kv", "plain", config={"max_lease_ttl": "24h"})
    client.sys.tune_mount_configuration("apps", default_lease_ttl="1h", description="Applications")
    client.secrets.kv.v1.create_or_update_secret("web", {"user": "web", "max_ttl": "1h"}, mount_point="plain")
    client.write_data("cubbyhole/note", data={"text": "mine"})
    client.write_data("sys/config/auditing/request-headers/x-request-id", data={"hmac": False})
    secrets = client.secrets.kv.v2
    secrets.configure(max_versions=20, mount_point="apps")
    secrets.create_or_update_secret("web", {"user": "web"}, cas=0, mount_point="apps")
    secrets.patch("web", {"port": 5432}, mount_point="apps")
    secrets.update_metadata("web", max_versions=5, custom_metadata={"team": "web"}, mount_point="apps")
    secrets.delete_secret_versions("web", [1], mount_point="apps")
    secrets.undelete_secret_versions("web", [1], mount_point="apps")
    secrets.destroy_secret_versions("web", [1], mount_point="apps")
    secrets.list_secrets("", mount_point="apps")


def use_tokens(client: hvac.Client) -> None:
    tokens = client.auth.token
    tokens.create_or_update_role("ci", allowed_policies=["app"], token_explicit_max_ttl="8h")
    tokens.create(role_name="ci", policies=["app"], ttl="1h")
    tokens.create_orphan(policies=["app"], period="1h")
    auth = tokens.create(policies=["app"], ttl="1h", meta={"job": "deploy"})["auth"]
    tokens.lookup(auth["client_token"])
    tokens.renew(auth["client_token"], increment="2h")
    tokens.renew_accessor(auth["accessor"], increment="2h")
    holder = hvac.Client(client.url, token=auth["client_token"], session=client.session)
    holder.write_data("auth/token/renew-self", data={"increment": "3h", "extend_only": True})
    client.sys.get_capabilities(["apps/data/web"], token=auth["client_token"])
    tokens.revoke(auth["client_token"])
    client.sys.unwrap(tokens.create(policies=["app"], ttl="1h", wrap_ttl="1h")["wrap_info"]["token"])


def use_logins(client: hvac.Client) -> dict[str, dict[str, str]]:
    """Set up each auth method, and return the bodies of logins by their paths."""
    for method in ("approle", "userpass", "jwt", "kubernetes"):
        client.sys.enable_auth_method(method)
    client.sys.tune_auth_method("approle", default_lease_ttl="1h")
    client.write_data("sys/auth/userpass/tune", data={"user_lockout_config": {"lockout_threshold": "7"}})
    client.write_data("sys/auth/kubernetes/tune", data={"case_sensitive_alias": "false"})

    approle = client.auth.approle
    approle.create_or_update_approle("web", token_policies=["app"], token_ttl="1h", token_bound_cidrs=[LOOPBACK])
    role_id = approle.read_role_id("web")["data"]["role_id"]
    secret_id = approle.generate_secret_id("web", metadata={"host": "a"}, cidr_list=[LOOPBACK])["data"]["secret_id"]
    approle.create_custom_secret_id("web", "example")
    approle.read_secret_id("web", secret_id)
    approle.destroy_secret_id("web", "example")
    approle.login(role_id, secret_id, use_token=False)

    client.auth.userpass.create_or_update_user("ann", "first", policies="app", token_ttl="1h")
    client.auth.userpass.update_password_on_user("ann", "example")

    key = ec.generate_private_key(ec.SECP256R1())
    public_key = key.public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    client.auth.jwt.configure(jwt_validation_pubkeys=[public_key.decode()], jwt_supported_algs=["ES256"])
    client.auth.jwt.create_role("ci", "sub", [], bound_audiences=["ci"], groups_claim="groups", token_ttl="1h")
    claims = {"sub": "job", "aud": "ci", "groups": ["staff"], "iat": 1, "nbf": 1, "exp": YEAR_2191}

    client.auth.kubernetes.configure("https://kubernetes.invalid")  # No login is sent, so it is never contacted.
    client.auth.kubernetes.create_role("web", ["web"], ["shop"], ttl="1h", max_ttl="4h", policies=["app"])
    return {
        "auth/approle/login": {"role_id": role_id, "secret_id": secret_id},
        "auth/userpass/login/ann": {"password": "example"},
        "auth/jwt/login": {"role": "ci", "jwt": jwt.encode(claims, jwt.Key.load(key, "ES256"))},
    }


def use_identities(client: hvac.Client) -> list[str]:
    """Create entities, groups and aliases. Return their paths that contain IDs."""
    identity = client.secrets.identity
    methods = client.sys.list_auth_methods()["data"]
    ann = identity.create_or_update_entity("ann", metadata={"team": "web"}, policies=["ops"])["data"]["id"]
    identity.update_entity(ann, metadata={"team": "shop"})
    alias = identity.create_or_update_entity_alias("ann", ann, methods["userpass/"]["accessor"])["data"]["id"]
    identity.create_or_update_group("team", policies=["app"], member_entity_ids=[ann])
    inner = identity.create_or_update_group("inner")["data"]["id"]
    identity.create_or_update_group("all", member_group_ids=[inner])
    staff = identity.create_or_update_group("staff", group_type="external", policies=["app"])["data"]["id"]
    group_alias = identity.create_or_update_group_alias(
        "staff", mount_accessor=methods["jwt/"]["accessor"], canonical_id=staff
    )
    identity.lookup_entity(name="ann")
    client.auth.userpass.login("ann", "example", use_token=False)
    return [
        f"identity/entity/id/{ann}",
        f"identity/entity-alias/id/{alias}",
        f"identity/group/id/{inner}",
        f"identity/group-alias/id/{group_alias['data']['id']}",
    ]


def use_engines(client: hvac.Client) -> None:
    for engine in ("pki", "ssh", "transit"):
        client.sys.enable_secrets_engine(engine)
    pki = client.secrets.pki
    pki.generate_root("internal", "Root", {"key_type": "ec", "ttl": "720h"})
    pki.create_or_update_role("web", {"allow_any_name": True, "key_type": "ec", "max_ttl": "24h"})
    pki.revoke_certificate(pki.generate_certificate("web", "shop.test")["data"]["serial_number"])

    public_key = client.write_data("ssh/config/ca", data={"key_type": "ed25519"})["data"]["public_key"]
    client.write_data("ssh/roles/ops", data={"key_type": "ca", "allow_user_certificates": True, "allowed_users": "ops"})
    client.secrets.ssh.sign_ssh_key("ops", public_key, valid_principals="ops")

    transit = client.secrets.transit
    transit.create_key("app")
    ciphertext = transit.encrypt_data("app", "YQ==")["data"]["ciphertext"]
    transit.rotate_key("app")
    transit.rewrap_data("app", ciphertext)
    transit.decrypt_data("app", ciphertext)
    transit.update_key_configuration("app", min_decryption_version=2)


def use_batch_tokens(client: hvac.Client, application: Application) -> list[str]:
    """Get a batch token in each way, and use it. Return the paths of the objects that ask for such tokens."""
    application.write("auth/token/roles/jobs", token_type="batch", orphan=True, renewable=False)
    approle = client.auth.approle
    approle.create_or_update_approle("jobs", token_policies=["app"], token_ttl="1h", token_type="batch")
    role_id = approle.read_role_id("jobs")["data"]["role_id"]
    secret_id = approle.generate_secret_id("jobs")["data"]["secret_id"]
    client.sys.enable_auth_method("userpass", path="jobs", config={"token_type": "default-batch"})
    client.auth.userpass.create_or_update_user("job", "example", policies="app", mount_point="jobs")
    responses = [
        client.auth.token.create(policies=["app"], ttl="1h", type="batch"),
        client.auth.token.create(role_name="jobs", policies=["app"], ttl="1h"),
        approle.login(role_id, secret_id, use_token=False),
        client.auth.userpass.login("job", "example", use_token=False, mount_point="jobs"),
    ]
    for response in responses:
        token = response["auth"]["client_token"]
        holder = hvac.Client(application.url, token=token, session=application.session)
        holder.auth.token.lookup_self()
        holder.read("apps/data/web")
        client.sys.get_capabilities(["apps/data/web"], token=token)
        application.write("auth/token/renew", token=token)  # The server refuses these two.
        application.write("auth/token/revoke", token=token)
    return ["auth/token/roles/jobs", "auth/approle/role/jobs", "sys/auth/jobs/tune"]


def run_commands(proxy: RecordingProxy, folder: Path, program: Path, name: str) -> None:
    """Run a command line. The server may refuse a request, but each command must send one."""
    (folder / "policy.hcl").write_text(POLICY)
    variables = environment(VAULT_ADDR=proxy.url, VAULT_TOKEN=proxy.target.token, HOME=str(folder))
    for line in COMMANDS.replace("NAME", name).strip().splitlines():
        count = len(proxy.exchanges)
        result = subprocess.run(
            [program, *shlex.split(line)], env=variables, cwd=folder, capture_output=True, check=False
        )
        assert len(proxy.exchanges) > count, (line, result.stderr)


def send_surplus_fields(application: Application, logins: dict[str, dict[str, str]]) -> None:
    """Send what applications add to their requests, although it has no effect."""
    for path, body in logins.items():
        application.write(path, **body, max_ttl="4h", num_uses=1)
    for path in ("create", "create-orphan", "create/ci"):
        application.write(f"auth/token/{path}", policies=["app"], ttl="1h", max_ttl="4h", bound_cidrs=[LOOPBACK])
    token = application.write("auth/token/create", policies=["app"], ttl="1h")["auth"]["client_token"]
    application.write("auth/token/renew", token=token, increment="1h", max_ttl="4h")
    application.write("auth/token/revoke", token=token, num_uses=1)
    application.write("auth/approle/role/web/secret-id", secret_id_num_uses=1, secret_id_bound_cidrs=[LOOPBACK])
    application.write("auth/approle/role/web/custom-secret-id", secret_id="surplus", secret_id_num_uses=1)
    application.write("apps/data/surplus", data={"user": "web"}, max_ttl="1h")
    application.write("auth/approle/role/empty", max_ttl="0s", bound_cidrs=[], disabled=False, comment=None)


def send_ignored_settings(application: Application) -> None:
    """Write settings with fields that their paths do not have."""
    application.write("auth/approle/role/a", bound_cidrs=[LOOPBACK])
    application.write("auth/approle/role/b", max_ttl="4h")
    application.write("auth/token/roles/a", max_ttl="4h")
    application.write("auth/userpass/users/a", password="example", num_uses=1)
    application.write("auth/jwt/role/a", role_type="jwt", user_claim="sub", bound_subject="a", bound_issuer="b")
    application.write("identity/group/name/a", disabled=True)
    application.write("sys/policies/acl/a", policy=POLICY, denied_parameters={"user": []})
    application.write("auth/approle/role/both", max_ttl="4h", token_max_ttl="4h")
    application.write("auth/approle/role/described", description="The shop")
    application.write("sys/mounts/a", type="kv", config={"max_ttl": "1h"})
    application.write("apps/metadata/a", max_ttl="1h")


def write_back(application: Application, paths: list[str]) -> None:
    """Read each object and write it back, with one changed field if it has a suitable one."""
    changes = {"token_ttl": 1800, "max_versions": 7, "description": "Changed", "policy": POLICY + "\n"}
    for path in paths:
        fields = application.read(path)
        application.write(path, **{name: changes.get(name, value) for name, value in fields.items()})
        application.read(path)
    application.write("sys/mounts/copy", **application.read("sys/mounts/apps"))
    application.write("sys/auth/copy", **application.read("sys/auth/approle"))


def update_groups(client: hvac.Client, application: Application) -> None:
    """Change groups in each way that hvac offers, and read whether they still have their member."""
    identity = client.secrets.identity
    member = identity.create_or_update_entity("bob")["data"]["id"]
    for method in ("create_or_update_group", "update_group", "create_or_update_group_by_name"):
        group_id = identity.create_or_update_group(method, member_entity_ids=[member])["data"]["id"]
        arguments = {"group_id": group_id} if method == "update_group" else {}
        getattr(identity, method)(name=method, policies=["ops"], **arguments)
        identity.read_group_by_name(method)
    identity.create_or_update_group("staff", group_type="external", policies=["ops"])
    application.write("identity/group/name/staff", member_entity_ids=[])
