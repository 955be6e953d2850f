# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what the check before a move refuses, and of what the proof reads and excuses.

The Vault is a table of answers.
"""

from __future__ import annotations

import types
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents import reader, source
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.templates import used_in
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.check import DEFAULT_TTL_S, NEEDS, Check
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.comparison import Comparison, Expected
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.inventory import Survey
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.record import Hasher
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings

POLICIES, SELF, LOOKUP = "sys/policies/acl/", "auth/token/lookup-self", "auth/token/lookup-accessor"
RULES = 'path "a" { capabilities = ["read"] }'
PAST, FUTURE, NOW = "2020-01-01T00:00:00Z", "2099-01-01T00:00:00Z", 1_800_000_000
MOUNTS = {"sys/": {"type": "system", "config": {}, "accessor": "system_1"}}
ANSWERS = {
    "sys/seal-status": {"type": "shamir", "storage_type": "raft"},
    "sys/capabilities-self": dict.fromkeys(NEEDS, ("root",)),
    "sys/mounts": MOUNTS,
    "sys/mounts/sys/tune": {"default_lease_ttl": DEFAULT_TTL_S, "max_lease_ttl": DEFAULT_TTL_S},
    "sys/auth": {"people/": {"type": "userpass", "accessor": "auth_1"}},
    "sys/audit": {},
    "sys/plugins/catalog": {"detailed": [{"name": "kv", "type": "secret", "builtin": True}]},
    POLICIES: {"keys": ["root", "web"]},
    f"{POLICIES}web": {"policy": RULES},
    SELF: {"policies": ["root"], "type": "service", "num_uses": 0},
}


class Vault(reader.Reader):
    """A reader of `ANSWERS` with `changes`.

    A tuple is an error's status and message, and any other path is not found.
    """

    def __init__(self, changes=(), product="Vault", version="1.21.4"):
        self.answers = {**ANSWERS, **dict(changes)}

        def respond(path, _body=None):
            return types.SimpleNamespace(body=self.get(path), data=self.get(path))

        node = types.SimpleNamespace(product=product, version=version, clock_offset=0)
        leader = types.SimpleNamespace(url="https://n1:8200", settings=Settings(), get=respond, put=respond)
        with mock.patch.object(reader, "read_node", return_value=node):
            super().__init__(leader)

    def get(self, path, query=""):
        answer = self.answers.get(path, (404,))
        if isinstance(answer, tuple):
            raise source.Unreadable(path, answer[0], answer[1:])
        return answer

    def ask(self, path, body):
        return self.get(path)

    def help(self, mount):
        return self.answers.get(f"{mount}?help", {})


def checked(changes=(), to="openbao", leave_behind=(), to_version="", **server):
    if to == "openbao" and not to_version and "product" not in server:
        to_version = "2.6.2"
    with Vault(changes, **server) as vault:
        report = Check(vault, to, leave_behind, to_version=to_version).report()
    assert report["ok"] == (not report["refusals"])
    return report


def mounted(path, kind, **more):
    return {"sys/mounts": {**MOUNTS, path: {"type": kind, "accessor": "mount_1", **more}}}


def templated(template, capability="deny"):
    return {
        f"{POLICIES}web": {
            "policy": f'path "a/{{{{identity.{template}}}}}" {{ capabilities = ["{capability}"] }}\n{RULES}'
        }
    }


def entity(name="ann", alias="ann", **more):
    found = {"name": name, "aliases": [{"mount_accessor": "auth_1", "name": alias}], **more}
    return {"identity/entity/id/": {"keys": ["e1"]}, "identity/entity/id/e1": found}


def database(plugin):
    return {
        **mounted("db/", "database"),
        "db/config/": {"keys": ["main"]},
        "db/config/main": {"plugin_name": f"{plugin}-database-plugin"},
    }


def user(**fields):
    return {"auth/people/users/": {"keys": ["ann"]}, "auth/people/users/ann": fields}


def transit(kind):
    return {**mounted("t/", "transit"), "t/keys/": {"keys": ["k"]}, "t/keys/k": {"type": kind}}


def document(path, **defaults):
    """Return the OpenAPI document of a mount with one path, which declares these fields."""
    post = {"requestBody": {"content": {"application/json": {"schema": {"$ref": "#/components/schemas/Request"}}}}}
    fields = {name: {"default": value} for name, value in defaults.items()}
    listed = {f"/{path.partition('{')[0]}": {"get": {"parameters": [{"name": "list"}]}}} if "{" in path else {}
    return {
        "paths": {f"/{path}": {"get": {}, "post": post}, **listed},
        "components": {"schemas": {"Request": {"properties": fields}}},
    }


def declares(**fields):
    return {
        **user(**fields),
        "auth/people/?help": document("users/{name}", token_ttl=None, new_limit=None, new_guard=True),
    }


GROUP = {"identity/group/id/": {"keys": ["g1"]}, "identity/group/id/g1": {"id": "g1", "name": "web/eu"}}
OF_ALIAS = templated("entity.aliases.auth_1.custom_metadata.team")
APPROLE = {
    "sys/auth": {"apps/": {"type": "approle", "accessor": "auth_1"}},
    "auth/apps/role/": {"keys": ["web"]},
    "auth/apps/role/web": {"alias_metadata": {"team": "web"}},
    "auth/apps/role/web/role-id": {},
}
PAGED = {f"{POLICIES}web": {"policy": 'path "a" { pagination_limit = 1 }'}}
SUBSCRIBES = {f"{POLICIES}web": {"policy": RULES.replace("read", "subscribe")}}


@pytest.mark.parametrize(
    ("changes", "given", "refusal"),
    [
        ({}, {}, ""),
        ({SELF: {"policies": ["web"]}}, {}, ""),
        ({SELF: {"policies": ["web"], "type": "batch"}}, {}, "is a batch token"),
        ({SELF: {"policies": ["root"], "num_uses": 5}}, {}, "limited number of uses"),
        ({SELF: {"policies": ["web"]}, **PAGED}, {}, "shortens the lists"),
        ({SELF: {"policies": [], "identity_policies": ["web"]}, **PAGED}, {}, "shortens the lists"),
        ({"sys/capabilities-self": dict.fromkeys(NEEDS, ("read", "list", "update"))}, {}, "cannot make the move"),
        ({"sys/seal-status": {"storage_type": "consul"}}, {}, "has no snapshots"),
        ({"sys/seal-status": {"storage_type": "raft", "migration": True}}, {}, "in the middle of a seal migration"),
        ({}, {"version": "1.21.4+ent"}, "Vault Enterprise"),
        ({}, {"version": "1.21.4+ent", "to": "vault"}, ""),
        (
            {"sys/plugins/catalog": {"detailed": [{"name": "own", "type": "auth", "builtin": False}]}},
            {},
            "the external plugin own",
        ),
        (SUBSCRIBES, {}, "has subscribe in line 1"),
        (SUBSCRIBES, {"to": "vault"}, ""),
        (mounted("aws/", "aws"), {}, "OpenBao cannot serve aws/"),
        (mounted("aws/", "aws"), {"leave_behind": ["aw"]}, "OpenBao cannot serve aws/"),
        (
            {"sys/auth": {"hub/": {"type": "github", "accessor": "auth_2"}}},
            {"leave_behind": ["hub"]},
            "OpenBao cannot serve auth/hub/",
        ),
        (mounted("people/", "openldap"), {"to_version": "2.6.6"}, ""),
        (mounted("people/", "openldap"), {"to_version": "2.7.4"}, "OpenBao cannot serve people/"),
        (database("mssql"), {}, "uses mssql-database-plugin"),
        (database("postgresql"), {}, ""),
        (mounted("agent-registry/", "agent_registry"), {}, ""),
        (transit("aes256-gcm96"), {}, ""),
        (transit("hmac"), {}, "would change t/keys/k:type"),
        (transit("hmac"), {"leave_behind": ["t/"]}, "would change t/keys/k:type"),
        (transit("hmac"), {"leave_behind": ["t/keys/k:type"]}, ""),
        (declares(token_ttl=60, new_limit=0), {}, ""),
        (declares(new_limit=5), {}, "would change auth/people/users/ann:new_limit"),
        (declares(new_limit=5), {"leave_behind": ["auth/people/users/ann:new_limit"]}, ""),
        (declares(new_guard=True), {}, ""),
        (declares(only_returned=5), {}, ""),
        ({"auth/people/users/": {"keys": ["ann"]}}, {}, "auth/people/users/ann cannot be read"),
        ({**templated("entity.name"), **entity()}, {}, ""),
        ({**templated("entity.name"), **entity("a/b")}, {}, "entity a/b. One of them is a deny rule"),
        ({**templated("entity.name", "read"), **entity("a/b")}, {}, "would change template-values"),
        ({**templated("entity.id"), **entity("a/b")}, {}, ""),
        ({**templated("entity.metadata.team"), **entity(metadata={"team": "*"})}, {}, "is a deny rule"),
        ({**templated("entity.aliases.auth_1.name"), **entity(alias="a+b")}, {}, "is a deny rule"),
        ({**templated("groups.ids.g1.name"), **GROUP}, {}, "group web/eu. One of them is a deny rule"),
        ({**OF_ALIAS, **user(alias_metadata={"team": "web"})}, {}, "needs the alias_metadata of auth/people/users/ann"),
        (
            {**templated("entity.aliases.auth_1.custom_metadata.team", "read"), **user(alias_metadata={"team": "web"})},
            {},
            "",
        ),
        ({**OF_ALIAS, **user(alias_metadata={"site": "eu"})}, {}, ""),
        ({**templated("entity.aliases.auth_2.custom_metadata.team"), **user(alias_metadata={"team": "web"})}, {}, ""),
        ({**OF_ALIAS, **APPROLE}, {}, "needs the alias_metadata of auth/apps/role/web"),
        (templated("entity.name", "read"), {"product": "holdfast", "version": "0.9.0"}, ""),
    ],
)
def test_what_forbids_a_move(changes, given, refusal):
    assert [refusal in text for text in checked(changes, **given)["refusals"]] == ([True] if refusal else [])


def web(text):
    return {f"{POLICIES}web": {"policy": text}}


def role(kind, **fields):
    return {**mounted("m/", kind), "m/roles/": {"keys": ["r"]}, "m/roles/r": fields}


def secret(answer):
    return {**mounted("m/", "kv", options={"version": "2"}), "m/metadata/": {"keys": ["s"]}, "m/data/s": answer}


DENIED_VALUE = web('path "a" { denied_parameters = { "policies" = ["admin"] } }')
OWN_ENTITY = web('path "identity/entity/name/{{identity.entity.name}}" { capabilities = ["read"] }')
SSH_ROLE = role("ssh", allowed_users="{{identity.entity.name}}", allowed_users_template=True)
CERT = {"sys/auth": {"c/": {"type": "cert", "accessor": "auth_1"}}}
CERT_TOKENS = {**CERT, "sys/leases/lookup/auth/c/": {"keys": ["login/"]}}
KUBERNETES = {"sys/auth": {"k/": {"type": "kubernetes", "accessor": "auth_1"}}}
KUBERNETES_TOKENS = {**KUBERNETES, "sys/leases/lookup/auth/k/": {"keys": ["login/"]}}
WITH_PATH = {**mounted("m/", "kv"), "m/": {"keys": ["s"]}, "m/s": {"path": "/srv"}}
LARGE = secret({"data": {str(number): "a" for number in range(500)}})


@pytest.mark.parametrize(
    ("changes", "move", "name"),
    [
        (DENIED_VALUE, {}, "parameter-values"),
        (DENIED_VALUE, {"version": "1.19.0"}, ""),
        (DENIED_VALUE, {"to": "vault"}, ""),
        (DENIED_VALUE, {"version": "1.19.0", "to": "vault", "to_version": "2.0.1"}, "parameter-values"),
        (web('{"path": [{"a": [{"allowed_parameters": [{"b": ["c"]}]}]}]}'), {}, "parameter-values"),
        (web('path "a" { denied_parameters { b = ["c"] } denied_parameters { d = [] } }'), {}, "parameter-values"),
        (web('path "a" { allowed_parameters = { b = [], ttl = ["1h"], c = [true] } }'), {}, ""),
        (web('path "a/*" { policy = "read" } path "a/b/*" { policy = "deny" }'), {}, "list-rules"),
        (web(r'path "a" { comment = "\x61" }'), {"version": "1.19.0"}, ""),
        (web('path "a" { comment = "${{"a"}}" }'), {"version": "1.19.0"}, ""),
        (web('path "a" { comment = "${{{{"a"}}}}" }'), {"version": "1.19.0"}, "list-rules"),  # It cannot be read.
        (web('path "a" { comment = <<-END\r\n 5" {\r\n END\r\n}'), {}, ""),
        (web('path "a" { comment = <<END\n/*\nEND\n denied_parameters { b = ["*/"] } }'), {}, "parameter-values"),
        (web('path "a" { min_wrapping_ttl = 1/* s */ denied_parameters = { b = ["c"] } }'), {}, "parameter-values"),
        (web('path "a" "b" { denied_parameters = { b = ["c"] } }'), {}, "parameter-values"),
        (web('path "a" { denied_parameters = { versions = [1] } }'), {}, "parameter-values"),
        (web('path "a" { allowed_parameters = { common_name = ["*.example"], TTL = ["1h"] } }'), {}, ""),
        ({**templated("entity.name"), **entity("a+b")}, {"version": "2.0.1"}, ""),
        ({**OWN_ENTITY, **entity("a/b")}, {}, ""),
        ({**OWN_ENTITY, **entity("a/b")}, {"to_version": "2.7.3"}, "template-values"),
        ({**OWN_ENTITY, **entity("a/b")}, {"to_version": "2.6.3"}, "template-values"),
        (web('path "a" { denied_parameters = { policies = [] } }'), {"to_version": "2.7.3"}, ""),
        (web('path "a" { denied_parameters = { policies = [] } }'), {"to_version": "2.7.4"}, "parameter-forms"),
        (KUBERNETES, {"to_version": "2.7.4"}, ""),
        (KUBERNETES_TOKENS, {"to_version": "2.7.0"}, ""),
        (KUBERNETES_TOKENS, {"to_version": "2.7.4"}, "kubernetes-renewal"),
        ({**SSH_ROLE, **entity()}, {}, ""),
        ({**SSH_ROLE, **entity("a,b")}, {}, "role-templates"),
        (transit("rsa-2048"), {}, "rsa-padding"),
        (CERT, {}, ""),
        (CERT_TOKENS, {}, "cert-renewal"),
        ({**CERT_TOKENS, "auth/c/config": {"disable_binding": True}}, {}, ""),
        ({**CERT, "sys/leases/lookup/auth/c/": (403,)}, {}, "cert-renewal"),
        (role("pki", key_type="ec"), {}, "not-before"),  # The token may not patch the role.
        (LARGE, {}, "request-limits"),
        (LARGE, {"to": "holdfast"}, "request-limits"),
        (secret((404,)), {}, ""),
        (WITH_PATH, {"to_version": "2.7.3"}, ""),
        (WITH_PATH, {"to_version": "2.7.4"}, "key-named-path"),
        (secret({"data": {"path": "/srv"}}), {"to_version": "2.7.4"}, ""),
    ],
)
def test_a_change_of_behaviour_needs_consent(changes, move, name):
    names = [name] if name else []
    report = checked(changes, **move)
    assert ([finding["name"] for finding in report["findings"]], report["ok"]) == (names, not name)
    accepted = checked(changes, leave_behind=names, **move)
    assert (accepted["refusals"], accepted["notes"]) == ([], report["notes"])


@pytest.mark.parametrize(("version", "note_count"), [("2.7.4", 0), ("2.7.5", 1)])
def test_a_target_that_is_newer_than_the_table_gets_one_note(version, note_count):
    report = checked(to_version=version)
    assert (report["ok"], len(report["notes"])) == (True, note_count)


def test_a_lost_grant_names_its_entity_and_the_setting_that_keeps_it():
    [finding] = checked({**templated("entity.name", "read"), **entity("a/b")})["findings"]
    assert "allow_slashes_in_identity_templates" in finding["what"]
    assert "entity a/b" in finding["what"]


def test_a_policy_that_the_later_version_cannot_parse_is_refused():
    changes = web('path "a" { capabilities = ["read"] capabilities = ["list"] }')
    assert "attribute twice" in checked(changes, "vault", version="1.19.0", to_version="2.0.1")["refusals"][0]


def test_a_pki_role_keeps_its_behaviour_unless_the_change_is_accepted():
    changes = {**role("pki", key_type="ec"), "sys/capabilities-self": dict.fromkeys([*NEEDS, "m/roles/r"], ("root",))}
    report = checked(changes)
    assert report["ok"]
    assert report["changed_settings"] == [{"name": "m/roles/r", "field": "not_before_bound", "value": "forbid"}]
    assert checked(changes, leave_behind=["not-before"])["changed_settings"] == []


def test_a_template_counts_as_denying_if_any_of_its_own_rules_does():
    deny = 'allowed_parameters = { "a" = [] } capabilities = ["deny"]'
    rules = [("{{one}}", 'capabilities = ["read"]'), ("a/{{two}}", deny), ("b/{{two}}", 'capabilities = ["read"]')]
    assert used_in("\n".join(f'path "{path}" {{ {rule} }}' for path, rule in rules)) == {"one": False, "two": True}


def test_only_accepted_mounts_that_openbao_cannot_serve_are_removed():
    mounts = {"sys/mounts": {**MOUNTS, "aws/": {"type": "aws"}, "gcp/": {"type": "gcp"}, "apps/": {"type": "kv"}}}
    report = checked({**mounts, "apps/": {"keys": ["a", "b"]}}, leave_behind=["/aws", "apps"])
    assert (report["remove_after"], report["moves"]["mounts"], report["moves"]["secrets"]) == (["aws/"], 2, 2)
    assert report["notes"] == ["leave_behind has no effect on apps: only what OpenBao cannot serve stays behind."]
    assert checked(mounts, leave_behind=["aws", "gcp/"])["ok"]


@pytest.mark.parametrize(
    ("changes", "note"),
    [
        ({SELF: {"policies": ["root"], "ttl": 600}}, "expires in 10 minutes"),
        (
            {"sys/mounts/sys/tune": {"default_lease_ttl": DEFAULT_TTL_S, "max_lease_ttl": 60}},
            "sets max_lease_ttl to 60",
        ),
        ({"sys/locked-users": {"total": 2}}, "may be able to log in again after the move: 2"),
        (
            {"identity/oidc/role/": {"keys": ["r"]}, "identity/oidc/config": {"issuer": ""}},
            "set issuer in identity/oidc/config",
        ),
        ({"identity/oidc/client/": {"keys": ["c"]}}, "An OIDC provider without an issuer"),
        (CERT, "must log in again"),
    ],
)
def test_what_the_operator_is_told(changes, note):
    assert [note in text for text in checked(changes)["notes"]] == [True]


def test_the_audit_files_are_listed():
    options = {"a/": {"file_path": "/log/a"}, "b/": {"path": "/log/b"}, "c/": {"file_path": "stdout"}}
    devices = {name: {"type": "file", "options": given} for name, given in options.items()}
    assert checked({"sys/audit": devices})["audit_files"] == ["/log/a", "/log/b"]


def surveyed(changes, left_behind=(), other_products=(), **server):
    with Vault(changes, **server) as vault:
        survey = Survey(vault, Hasher("key"), [vault.product, *other_products], left_behind)
        return survey.take(), sorted(survey.unreadable)


def token(**fields):
    found = {"path": "auth/token/create", "policies": ["web"], **fields}
    return {"auth/token/accessors/": {"keys": ["acc"]}, LOOKUP: found, "sys/capabilities-accessor": {"a": ["read"]}}


def secret(data, deletion_time=""):
    stored = {
        "kv/config": {},
        "kv/metadata/": {"keys": ["a"]},
        "kv/metadata/a": {"versions": {"1": {"deletion_time": deletion_time}}},
    }
    return {**mounted("kv/", "kv", options={"version": "2"}), **stored, "kv/data/a": data}


def secret_id(expiration_time):
    role = "auth/apps/role/web"
    listed = {
        f"{role}/secret-id/": {"keys": ["acc"]},
        f"{role}/secret-id-accessor/lookup": {"expiration_time": expiration_time},
    }
    stored = {
        "sys/auth": {"apps/": {"type": "approle"}},
        "auth/apps/role/": {"keys": ["web"]},
        role: {},
        f"{role}/role-id": {},
    }
    return {**stored, **(listed if expiration_time else {})}


NO_HANDLER, INVALID = (404, "no handler for route"), {"sys/capabilities-accessor": (400, "invalid token")}
HOLDFAST = {"product": "holdfast", "version": "0.9.0"}
IDENTITY = mounted("identity/", "identity")


@pytest.mark.parametrize(
    ("changes", "given", "unreadable"),
    [
        ({**token(), LOOKUP: (403, "invalid accessor")}, {}, []),
        ({**token(), LOOKUP: (403, "permission denied")}, {}, [LOOKUP]),
        ({**token(entity_id="disabled"), **INVALID}, {}, []),
        ({**token(), **INVALID}, {}, ["sys/capabilities-accessor"]),
        (
            {**token(entity_id="e1"), "sys/capabilities-accessor": (500, "internal error")},
            {},
            ["sys/capabilities-accessor"],
        ),
        (
            {**token(entity_id="e1"), "sys/capabilities-accessor": (400, "bad request")},
            {},
            ["sys/capabilities-accessor"],
        ),
        (secret((404,), PAST), {}, []),
        (secret((404,), FUTURE), {}, ["kv/data/a"]),
        (secret((500,), PAST), {}, ["kv/data/a"]),
        (secret((500,)), {"left_behind": ["kv/"]}, []),
        ({**IDENTITY, "identity/entity/id/": NO_HANDLER}, HOLDFAST, ["identity/entity/id/"]),
        ({**IDENTITY, "identity/entity/id/": (500,)}, HOLDFAST, ["identity/entity/id/"]),
        ({**IDENTITY, "identity/entity/id/": NO_HANDLER}, {}, ["identity/entity/id/"]),
        ({"auth/people/users/": NO_HANDLER}, HOLDFAST, ["auth/people/users/"]),
        ({"auth/people/users/": {"keys": ["ann"]}}, {}, ["auth/people/users/ann"]),
    ],
)
def test_which_errors_the_proof_excuses(changes, given, unreadable):
    assert surveyed(changes, **given)[1] == unreadable


def jwt_role(**fields):
    declared = {"auth/ci/?help": document("role/{name}", on_by_default=True, leeway="1m30s")}
    return {
        "sys/auth": {"ci/": {"type": "jwt"}},
        "auth/ci/role/": {"keys": ["web"]},
        "auth/ci/role/web": fields,
        **declared,
    }


def new_path(path, kind="totp", **fields):
    """Return a mount with an object that no table names."""
    stored = {f"e/{path.format(name='a')}": fields, "e/things/": {"keys": ["a"]}}
    return {**mounted("e/", kind), "e/?help": document(path, limit=None), **stored}


def tidy(**fields):
    return new_path("config/auto-tidy", "pki", **fields)


def audit_device(salted):
    return {"sys/audit": {"file/": {"type": "file"}}, "sys/audit-hash/file": {"hash": salted}}


def group(members, **fields):
    return {**IDENTITY, **GROUP, "identity/group/id/g1": {"member_entity_ids": members, **fields}}


def logged_in(*mounts):
    return {**IDENTITY, **entity(aliases=[{"mount_path": f"auth/{mount}/"} for mount in mounts])}


NAMESPACE, OPENBAO = {"sys/namespaces/": {"keys": ["team/"]}}, {"product": "OpenBao"}
CEILING = {POLICIES: {"keys": ["web", "default-ceiling"]}, f"{POLICIES}default-ceiling": {"policy": RULES}}
DROPPED = {"log_in_again": [{"name": name} for name in ("acc", "auth/apps/role/web", "kv/a")]}


@pytest.mark.parametrize(
    ("old", "new", "report", "different"),
    [
        (token(expire_time=PAST), {}, {}, []),
        (token(expire_time=FUTURE), {}, {}, ["acc"]),
        ({}, token(expire_time=PAST), {}, ["acc"]),
        (token(), {}, DROPPED, []),
        (token(ttl=9), token(ttl=8), {}, []),
        (token(), token(identity_policies=["admin"]), {}, ["acc"]),
        (token(entity_id="e1"), token(entity_id="e2"), {}, ["acc"]),
        (token(), {**token(), "sys/capabilities-accessor": {"a": ["read", "update"]}}, {}, ["acc"]),
        (secret_id(PAST), secret_id(""), {}, []),
        (secret_id(FUTURE), secret_id(""), {}, ["auth/apps/role/web/secret-id/acc"]),
        (secret_id(FUTURE), {**secret_id(""), "auth/apps/role/": {}}, DROPPED, []),
        (secret({"data": {"v": "1"}}), {**secret(()), "kv/metadata/": {}}, DROPPED, ["kv/a"]),
        (secret({"data": {"v": "1"}}, PAST), secret({"data": {"v": "2"}}, PAST), {}, ["kv/a"]),
        (secret({"data": {"v": ["a", "b"]}}), secret({"data": {"v": ["b", "a"]}}), {}, ["kv/a"]),
        (jwt_role(bound_subject="ci"), jwt_role(bound_subject=""), {}, ["auth/ci/role/web"]),
        (jwt_role(bound_subject="ci"), jwt_role(bound_subject="ci", only_new=True), {}, []),
        (
            jwt_role(issuer=""),
            jwt_role(issuer="a"),
            {"changed_settings": [{"name": "auth/ci/role/web", "field": "issuer"}]},
            [],
        ),
        (jwt_role(only_old=True), jwt_role(), {}, ["auth/ci/role/web"]),
        (jwt_role(only_old=True), jwt_role(), {"accepted": ["auth/ci/role/web:only_old"]}, []),
        (
            jwt_role(only_old=True, other=1),
            jwt_role(),
            {"accepted": ["auth/ci/role/web:only_old"]},
            ["auth/ci/role/web"],
        ),
        (jwt_role(only_old=False, empty="", none=None, zero=0), jwt_role(), {}, []),
        (jwt_role(on_by_default=True, leeway=90), jwt_role(), {}, []),
        (jwt_role(on_by_default=False), jwt_role(), {}, ["auth/ci/role/web"]),
        (jwt_role(leeway=91), jwt_role(), {}, ["auth/ci/role/web"]),
        (jwt_role(on_by_default=True), jwt_role(on_by_default=False), {}, ["auth/ci/role/web"]),
        (jwt_role(callback_mode="client"), jwt_role(), {}, []),
        (jwt_role(callback_mode="direct"), jwt_role(), {}, ["auth/ci/role/web"]),
        (new_path("config/new", limit=5), mounted("e/", "totp"), {}, ["e/config/new"]),
        (new_path("config/new", limit=0), mounted("e/", "totp"), {}, []),
        (mounted("e/", "totp"), new_path("config/new", limit=5), {}, []),
        (new_path("things/{name}", limit=0), mounted("e/", "totp"), {}, ["e/things/a"]),
        (new_path("creds", limit=5), mounted("e/", "totp"), {}, []),
        (tidy(safety_buffer=9, revoked_safety_buffer=9), tidy(safety_buffer=9), {}, []),
        (tidy(safety_buffer=9, revoked_safety_buffer=8), tidy(safety_buffer=9), {}, ["e/config/auto-tidy"]),
        (user(token_bound_cidrs=["10.0.0.0/8"]), user(), {}, ["auth/people/users/ann"]),
        (user(alias_metadata={"team": "web"}), user(), {}, ["auth/people/users/ann"]),
        ({**IDENTITY, **entity()}, {**IDENTITY, **entity(alias="bob")}, {}, ["identity/entity/id/e1"]),
        (IDENTITY, logged_in("holdfast-canary-1-userpass"), {}, []),
        (logged_in("holdfast-canary-1-userpass", "people"), IDENTITY, {}, ["identity/entity/id/e1"]),
        (group(["e1"], type="external"), group([], type="external"), {}, []),
        (group(["e1"], type="internal"), group([], type="internal"), {}, ["identity/group/id/g1"]),
        (
            *(group(members, type="external", alias={"name": "web"}) for members in (["e1"], [])),
            {},
            ["identity/group/id/g1"],
        ),
        (secret({"data": {"v": "1"}}, PAST), secret((404,), PAST), {}, []),
        (audit_device("1"), audit_device("2"), {}, ["sys/audit/file/"]),
        (CEILING, {}, {}, [f"{POLICIES}default-ceiling"]),
    ],
)
def test_what_differs_between_two_vaults(old, new, report, different):
    comparison = Comparison(surveyed(old)[0], surveyed(new)[0], Expected.of(report), NOW)
    assert [entry["name"] for entry in comparison.differences] == different


def test_what_the_proof_cannot_compare_is_named():
    old = surveyed({**CEILING, **mounted("aws/", "aws")})[0]
    new = surveyed({**NAMESPACE, **mounted("aws/", "aws")}, other_products=["vault"], **OPENBAO)[0]
    comparison = Comparison(old, new, Expected(), NOW)
    assert [entry["name"] for entry in comparison.differences] == ["team/"]
    assert (comparison.excused, new.settings_only) == ({"built in": 1}, ["aws/", "team/"])


def test_the_capabilities_of_many_rules_are_asked_for_in_batches(monkeypatch):
    sizes = []

    def ask(self, path, body):
        if "paths" not in body:
            return self.get(path)
        sizes.append(len(body["paths"]))
        return {path: [last if path == "p999" else "read"] for path in body["paths"]}

    monkeypatch.setattr(Vault, "ask", ask)
    rules, found = "\n".join(RULES.replace('"a"', f'"p{number}"') for number in range(1200)), []
    for last in ("read", "update"):  # noqa: B007
        found.append(surveyed({**token(), f"{POLICIES}web": {"policy": rules}})[0])
    assert sizes == [500, 500, 200] * 2
    assert [entry["name"] for entry in Comparison(*found, Expected(), NOW).differences] == ["acc"]


def test_two_paths_whose_requests_have_one_name_are_asked_apart():
    shared = document("role/{name}", of_the_other=None)
    shared["paths"]["/cel/role/{name}"] = shared["paths"]["/role/{name}"]
    answers = {**jwt_role(own=1), "auth/ci/?help": shared, "auth/ci/role/name?help": document("role/{name}", own=None)}
    assert surveyed(answers)[0].declared["auth/jwt/role/{}"] == ["own"]
