# SPDX-License-Identifier: Apache-2.0
"""One script of requests about identity and JWT, OIDC and Kubernetes logins, which runs on holdfast and on OpenBao.

Its transcript has the status of each response, and the body of each successful one. Generated values are replaced.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

from tests.http_stub import certificate
from tests.providers import CLIENT, CLIENT_SECRET, FakeKubernetes, FakeProvider, Key

OPENBAO = Path(__file__).parents[1] / "fixtures" / "openbao-identities.json"
Call = Callable[[str, str, Any, str], Awaitable[tuple[int, Any]]]  # Takes method, path, body and token.
_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_GENERATED = re.compile(r"\b(auth_[a-z]+|entity|group)_[0-9a-f]{8}(\.root)?|(127\.0\.0\.1):\d+|(-----BEGIN)(?s:.*)")
_FREE = re.compile(r"(.*_time|last_renewal|accessor|client_token|ttl|lease_duration|modify_index)")
_BRIEFLY = {"increment": 600}  # A longer renewal gets a warning as soon as a second has passed.
_REDIRECT = "http://localhost:8250/oidc/callback"


class Script:
    """A client that adds each response to `transcript`, under the name of its step."""

    def __init__(self, call: Call, root: str) -> None:
        self._call, self._root = call, root
        self._ids: dict[str, str] = {}
        self.transcript: dict[str, dict[str, Any]] = {}

    async def send(self, step: str, request: str, body: Any = None, token: str | None = None) -> Any:
        """Send a request such as "GET sys/auth", and return its `auth` or `data`. Without a `step`, it must succeed."""
        method, path = request.split()
        status, answer = await self._call(method, path, body, self._root if token is None else token)
        parts = {name: answer[name] for name in ("data", "auth", "warnings") if answer and answer.get(name)}
        assert step not in self.transcript
        if step:
            self.transcript[step] = {"status": status, **(self._stable(parts) if status < 300 else {})}
        else:
            assert status < 300, (request, answer)
        return parts.get("auth") or parts.get("data")

    async def post(self, step: str, path: str, /, **body: Any) -> Any:
        return await self.send(step, f"POST {path}", body)

    async def enable(self, kind: str) -> str:
        """Enable an auth method at the path of its name, and return its accessor."""
        await self.post("", f"sys/auth/{kind}", type=kind)
        return str((await self.send("", "GET sys/auth"))[f"{kind}/"]["accessor"])

    def _stable(self, value: Any, name: str = "") -> Any:
        """Return a value without what differs between runs. IDs are numbered as they appear, and lists are sorted."""
        if isinstance(value, dict):
            return {self._stable(key): self._stable(value[key], key) for key in sorted(value)}
        if isinstance(value, list):
            return sorted(map(self._stable, value), key=json.dumps)
        if _FREE.fullmatch(name) or str(value).startswith("s."):
            return f"<{type(value).__name__}>"
        if name == "auth_url" and value:
            random = dict.fromkeys(("state", "nonce", "code_challenge"), "")
            return {key: random.get(key, text) for key, text in sorted(parse_qsl(urlsplit(value).query))}
        if not isinstance(value, str):
            return value
        numbered = _ID.sub(lambda found: self._ids.setdefault(found[0], f"<id {len(self._ids)}>"), value)
        return _GENERATED.sub(lambda found: f"<{found[1] or found[3] or 'pem'}>", numbered)


async def _entities_and_groups(s: Script) -> None:
    users = await s.enable("userpass")
    ann = (await s.post("create an entity", "identity/entity", name="Ann", policies=["B", "a"]))["id"]
    await s.post("write an entity by a name in another case", "identity/entity", name="ann")
    await s.post("write an entity by its ID", "identity/entity", id=ann, metadata={"home": "ann"})
    await s.post("write an unknown entity", "identity/entity/id/x")
    bob = (await s.post("create an entity at its name", "identity/entity/name/bob"))["id"]
    await s.post("take the name of another entity", f"identity/entity/id/{ann}", name="bob")
    await s.post("give an entity root", "identity/entity", policies=["Root"])
    await s.post("create an entity without a name", "identity/entity")

    own = {"name": "ann", "mount_accessor": users, "canonical_id": ann}
    alias = (await s.post("create an alias", "identity/entity-alias", **own))["id"]
    await s.post("write the same alias again", "identity/entity-alias", **own)
    await s.post("add a second alias in one mount", "identity/entity-alias", **own | {"name": "other"})
    await s.post("add an alias in an unknown mount", "identity/entity-alias", **own | {"mount_accessor": "x"})
    await s.post(
        "add an alias to an unknown entity", "identity/entity-alias", **own | {"name": "x", "canonical_id": "x"}
    )
    await s.post("move an alias by its name", "identity/entity-alias", **own | {"canonical_id": bob})
    await s.post("move an alias by its ID", f"identity/entity-alias/id/{alias}", **own, custom_metadata={"c": "d"})

    team = (await s.post("create a group", "identity/group", name="team", member_entity_ids=[ann], policies="own"))[
        "id"
    ]
    ops = (await s.post("create an external group", "identity/group/name/ops", type="external"))["id"]
    outer = (await s.post("nest groups", "identity/group", name="all", member_group_ids=[team, ops], policies="c"))[
        "id"
    ]
    await s.post("form a cycle", f"identity/group/id/{team}", member_group_ids=[outer])
    await s.post("set the members of an external group", f"identity/group/id/{ops}", member_entity_ids=[ann])
    await s.post("add an unknown member", f"identity/group/id/{team}", member_entity_ids=["x"])
    await s.post("change the type of a group", f"identity/group/id/{team}", type="external")
    await s.post("take the name of another group", f"identity/group/id/{team}", name="all")
    await s.post("give a group root", f"identity/group/id/{team}", policies=["ROOT"])
    await s.post("write a group without its members", "identity/group/name/team", metadata={"a": "b"})
    outside = {"name": "ops", "mount_accessor": users, "canonical_id": ops}
    group_alias = (await s.post("create a group alias", "identity/group-alias", **outside))["id"]
    await s.post("write the same group alias again", "identity/group-alias", **outside)
    await s.post(
        "give an internal group an alias", "identity/group-alias", **outside | {"name": "x", "canonical_id": team}
    )
    await s.post("rename a group alias", f"identity/group-alias/id/{group_alias}", **outside | {"name": "operators"})

    for step, path in {
        "an entity": f"entity/id/{ann}",
        "an empty entity": "entity/name/BOB",
        "an unknown entity": "entity/name/x",
        "an alias": f"entity-alias/id/{alias}",
        "a group": "group/name/team",
        "an external group": f"group/id/{ops}",
        "a group of groups": "group/name/all",
        "a group alias": f"group-alias/id/{group_alias}",
    }.items():
        await s.send(f"read {step}", f"GET identity/{path}")
    for path in ("entity/id", "entity/name", "entity-alias/id", "group/id", "group/name", "group-alias/id"):
        await s.send(f"list {path}", f"LIST identity/{path}")
    await s.post("look up an entity", "identity/lookup/entity", alias_name="ANN", alias_mount_accessor=users)
    await s.post("look up a group", "identity/lookup/group", alias_id=group_alias)
    await s.post("look up an unknown entity", "identity/lookup/entity", name="x")
    await s.post("look up by two fields", "identity/lookup/group", name="a", id="b")

    await _tokens(s, ann, team)
    for step, path in (("a group", f"group/id/{outer}"), ("an alias", f"entity-alias/id/{alias}")):
        await s.send(f"delete {step}", f"DELETE identity/{path}")
    await s.send("delete an unknown entity", "DELETE identity/entity/name/x")
    await s.send("", "DELETE sys/auth/userpass")
    await s.send("read the alias of a disabled mount", f"GET identity/group-alias/id/{group_alias}")


async def _tokens(s: Script, ann: str, team: str) -> None:
    rules = {"kv/{{identity.entity.metadata.home}}/*": "read", "kv/{{identity.entity.name}}/closed": "deny"}
    rules["auth/token/create*"] = "update"
    policy = "\n".join(f'path "{path}" {{ capabilities = ["{what}"] }}' for path, what in rules.items())
    await s.post("write a templated policy", "sys/policies/acl/own", policy=policy)
    await s.post("write an unknown template", "sys/policies/acl/x", policy=policy.replace("entity.name", "nmae"))
    await s.post("", "auth/userpass/users/ann", password="planted", token_policies="t")
    log_in = "POST auth/userpass/login/ann", {"password": "planted"}, ""
    token = (await s.send("log in with a password", *log_in))["client_token"]
    paths = {"paths": ["kv/ann/a", "kv/ann/closed", "kv/bob/a", "kv/ann/inner/a"]}
    await s.send("ask for capabilities", "POST sys/capabilities-self", paths, token)
    await s.send("read the own entity", f"GET identity/entity/id/{ann}", None, token)
    await s.send("read another entity", "GET identity/entity/name/bob", None, token)
    await s.send("look up a token with an entity", "GET auth/token/lookup-self", None, token)
    await s.send("renew a token with an entity", "POST auth/token/renew-self", _BRIEFLY, token)
    await s.send("create a child", "POST auth/token/create", {}, token)
    await s.send("create an orphan", "POST auth/token/create-orphan", {}, token)
    await s.send("create a child with a group's policy", "POST auth/token/create", {"policies": ["own"]}, token)
    await s.post("", f"identity/entity/id/{ann}", metadata={"home": "ann/inner"})
    await s.send("ask with a slash in a value", "POST sys/capabilities-self", paths, token)
    await s.post("", f"identity/group/id/{team}", member_entity_ids=[])
    await s.send("look up a token after its entity has left a group", "GET auth/token/lookup-self", None, token)
    await s.post("", f"identity/entity/id/{ann}", disabled=True)
    await s.send("log in as a disabled entity", *log_in)
    await s.send("use a token of a disabled entity", "GET auth/token/lookup-self", None, token)

    await s.enable("approle")
    await s.post("", "auth/approle/role/app", role_id="app-id")
    secret = await s.post("", "auth/approle/role/app/secret-id", metadata='{"job": "1"}')
    auth = await s.post("log in with AppRole", "auth/approle/login", role_id="app-id", secret_id=secret["secret_id"])
    await s.send("read the entity of a role", f"GET identity/entity/id/{auth['entity_id']}")
    await s.send("", f"DELETE identity/entity/id/{auth['entity_id']}")
    await s.send("use a token of a deleted entity", "GET auth/token/lookup-self", None, auth["client_token"])
    await s.post("", "auth/token/roles/ci", allowed_entity_aliases=["job-*"], allowed_policies=["t"])
    await s.post("create a token with an allowed alias", "auth/token/create/ci", entity_alias="job-1")
    await s.post("create a token with another alias", "auth/token/create/ci", entity_alias="admin")


async def _jwt(s: Script, provider: FakeProvider) -> None:
    accessor, now = await s.enable("jwt"), int(time.time())
    role: dict[str, Any] = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": [CLIENT]}
    role |= {"token_policies": ["deploy"]}
    role |= {"bound_claims_type": "glob", "bound_claims": {"ref": "ma*"}, "groups_claim": "groups"}
    await s.post("write a JWT role", "auth/jwt/role/ci", **role, claim_mappings={"job": "job"})
    await s.send("read a JWT role", "GET auth/jwt/role/ci")
    await s.send("list JWT roles", "LIST auth/jwt/role")
    await s.post("write a JWT role that binds nothing", "auth/jwt/role/x", role_type="jwt", user_claim="sub")
    await s.post("write an OIDC role without redirects", "auth/jwt/role/x", user_claim="sub")
    await s.post("log in before there are settings", "auth/jwt/login", role="ci", jwt=provider.token())
    await s.post("write JWT settings without keys", "auth/jwt/config")
    await s.post("write JWT settings", "auth/jwt/config", jwt_validation_pubkeys=[provider.key.pem])
    await s.send("read JWT settings", "GET auth/jwt/config")
    keys = {"jwks_url": f"{provider.url}/jwks", "bound_issuer": provider.url, "default_role": "ci"}
    await s.post("write JWT settings with a key set", "auth/jwt/config", **keys)
    staff = (await s.post("create a group for a claim", "identity/group/name/staff", type="external", policies="s"))[
        "id"
    ]
    await s.post("create its alias", "identity/group-alias", name="staff", mount_accessor=accessor, canonical_id=staff)

    async def log_in(step: str, **changed: Any) -> Any:
        token = provider.token(**{"ref": "main", "groups": ["staff"], "job": "1", **changed})
        return await s.send(f"log in with a JWT {step}", "POST auth/jwt/login", {"jwt": token}, "")

    auth = await log_in("that is valid")
    await s.send("read the entity of a JWT", f"GET identity/entity/id/{auth['entity_id']}")
    await s.send("renew the token of a JWT", "POST auth/token/renew-self", _BRIEFLY, auth["client_token"])
    cases: dict[str, dict[str, Any]] = {
        "without the group": {"groups": []},
        "with one group as text": {"groups": "staff"},
        "without the groups claim": {"groups": None},
        "with several audiences": {"aud": ["other", CLIENT]},
        "for another audience": {"aud": "other"},
        "without an audience": {"aud": None},
        "of another issuer": {"iss": "https://other.test"},
        "with another bound claim": {"ref": "next"},
        "without a bound claim": {"ref": None},
        "without a mapped claim": {"job": None},
        "with a number in a mapped claim": {"job": 1},
        "with a boolean in a mapped claim": {"job": True},
        "with a line break in a mapped claim": {"job": "a\nb"},
        "without a subject": {"sub": None},
        "that has expired": {"iat": now - 9000, "exp": now - 900},
        "that is not valid yet": {"nbf": now + 3000},
        "that is old and has no expiry": {"iat": now - 900, "exp": None},
        "without any time": {"iat": None, "exp": None},
    }
    for step, changed in cases.items():
        await log_in(step, **changed)
    await s.post("log in with a forged JWT", "auth/jwt/login", jwt=Key().sign(provider.claims(ref="main", groups=[])))
    await s.post("log in at an unknown role", "auth/jwt/login", role="x", jwt=provider.token())
    await s.post("", "auth/jwt/config", oidc_discovery_url=provider.url, default_role="ci")
    await log_in("of another issuer than the discovered one", iss="https://other.test")
    await s.post("write one field of a JWT role", "auth/jwt/role/ci", token_ttl=60)
    await s.send("", "DELETE auth/jwt/role/ci")
    await s.send("renew the token of a deleted role", "POST auth/token/renew-self", _BRIEFLY, auth["client_token"])


async def _oidc(s: Script, provider: FakeProvider) -> None:
    await s.enable("oidc")
    config = {"oidc_discovery_url": provider.url, "jwt_supported_algs": ["ES256"], "default_role": "people"}
    config |= {"oidc_client_id": CLIENT, "oidc_client_secret": CLIENT_SECRET}
    await s.post("write OIDC settings", "auth/oidc/config", **config)
    await s.send("read OIDC settings", "GET auth/oidc/config")
    role = {"user_claim": "sub", "groups_claim": "groups", "oidc_scopes": ["groups"]}
    await s.post("write an OIDC role", "auth/oidc/role/people", **role, allowed_redirect_uris=[_REDIRECT])
    await s.send("read an OIDC role", "GET auth/oidc/role/people")

    async def begin(step: str = "", uri: str = _REDIRECT) -> str:
        asked = {"redirect_uri": uri, "client_nonce": "mine"}
        return str((await s.send(step, "POST auth/oidc/oidc/auth_url", asked, ""))["auth_url"])

    async def finish(step: str, query: dict[str, str], nonce: str = "mine") -> Any:
        return await s.send(step, f"GET auth/oidc/oidc/callback?{urlencode(query)}&client_nonce={nonce}", None, "")

    query = provider.sign_in(await begin("begin a browser login"))
    auth = await finish("finish a browser login", query)
    await s.send("read the entity of a person", f"GET identity/entity/id/{auth['entity_id']}")
    await finish("replay a state", query)
    await begin("begin with another port on loopback", _REDIRECT.replace("8250", "9"))
    await begin("begin with another redirect", _REDIRECT + "/other")
    query = provider.sign_in(await begin())
    await finish("finish with another client nonce", query, "other")
    await finish("finish after another client nonce", query)
    for claim in ("nonce", "iss", "aud"):
        await finish(f"finish with another {claim} claim", provider.sign_in(await begin(), **{claim: "other"}))
    provider.key = Key()
    await finish("finish after a key rotation", provider.sign_in(await begin()))
    await s.post("log in with a JWT at an OIDC role", "auth/oidc/login", jwt=provider.token())
    await s.post("ask for form_post", "auth/oidc/config", **config, oidc_response_mode="form_post")
    await begin("begin with form_post")


async def _kubernetes(s: Script, api: FakeKubernetes, ca: str) -> None:
    await s.enable("kubernetes")
    config = {"kubernetes_host": api.url, "disable_local_ca_jwt": True, "token_reviewer_jwt": min(api.reviewers)}
    await s.post("write Kubernetes settings without a CA", "auth/kubernetes/config", **config)
    await s.post("write Kubernetes settings", "auth/kubernetes/config", **config, kubernetes_ca_cert=ca)
    await s.send("read Kubernetes settings", "GET auth/kubernetes/config")
    role = {"bound_service_account_names": "web*", "bound_service_account_namespaces": "shop"}
    await s.post("write a Kubernetes role without an audience", "auth/kubernetes/role/web", **role)
    await s.send("read a Kubernetes role without an audience", "GET auth/kubernetes/role/web")
    await s.post("write one field of a Kubernetes role", "auth/kubernetes/role/web", audience=CLIENT)
    await s.send("read a Kubernetes role", "GET auth/kubernetes/role/web")
    await s.post("write a Kubernetes role without names", "auth/kubernetes/role/x", audience=CLIENT)

    async def log_in(step: str, token: str, role: str = "web") -> Any:
        return await s.send(f"log in as {step}", "POST auth/kubernetes/login", {"role": role, "jwt": token}, "")

    token = api.token()
    auth = await log_in("a service account", token)
    await s.send("read the entity of a service account", f"GET identity/entity/id/{auth['entity_id']}")
    await s.send("look up the token of a service account", "GET auth/token/lookup-self", None, auth["client_token"])
    await log_in("another service account", api.token("system:serviceaccount:shop:db"))
    await log_in("an account of another namespace", api.token("system:serviceaccount:other:web"))
    await log_in("an account with another audience", api.token(audience="other"))
    await log_in("an account at an unknown role", token, "x")
    del api.accounts[token]
    await log_in("a deleted service account", token)


async def transcript(call: Call, root: str, folder: Path) -> dict[str, dict[str, Any]]:
    """Run the script on a new server, and return the response of each step."""
    script, provider, api, (ca, context) = Script(call, root), FakeProvider(), FakeKubernetes(), certificate(folder)
    provider.unusable_keys = []  # OpenBao refuses a whole key set because of one.
    async with provider.running(), api.running(context):
        await _entities_and_groups(script)
        await _jwt(script, provider)
        await _oidc(script, provider)
        await _kubernetes(script, api, ca)
    return script.transcript
