# SPDX-License-Identifier: GPL-3.0-or-later
"""Identities, JWT logins, token roles and moved mounts, with questions that read every stored field.

No question needs a provider. Requests that create or use up something are sent last.
"""

from __future__ import annotations

import json
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from contents import VALUES, QuestionRecorder
from contents_logins import APP, ELSEWHERE, EXPLICIT, HERE, MAX_TTL, PERIOD, TTL, later, login, role, secret_id, user
from servers import wait_for

NOWHERE = "https://127.0.0.1:26049"  # among the ports of the stored clusters, and none of theirs
LASTING = {"default_lease_ttl": "650000h", "max_lease_ttl": "1200000h"}
TOKENS = {
    "token_policies": ["app", "other"],
    "token_ttl": TTL,
    "token_max_ttl": MAX_TTL,
    "token_period": PERIOD,
    "token_num_uses": 30,
    "token_explicit_max_ttl": EXPLICIT,
    "token_no_default_policy": True,
    "token_type": "service",
    "token_bound_cidrs": [HERE],
}
OLDER = {
    "policies": ["app"],
    "ttl": TTL,
    "max_ttl": MAX_TTL,
    "period": PERIOD,
    "num_uses": 31,
    "bound_cidrs": [ELSEWHERE],
}
TIMES = {"iat": 1_700_000_000, "nbf": 1_700_000_000, "exp": 7_000_000_000}  # from 2023 to 2191
# Prints a certificate and three public keys, then a JWT for each line with a key name, an algorithm and claims.
SIGNER = """
import datetime, json, sys, jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
keys = {"rsa": rsa.generate_private_key(65537, 2048), "ec": ec.generate_private_key(ec.SECP256R1())}
keys |= {"ed": ed25519.Ed25519PrivateKey.generate(), "unknown": ec.generate_private_key(ec.SECP256R1())}
name = x509.Name.from_rfc4514_string("CN=for tests")
times = (datetime.datetime(2023, 1, 1), datetime.datetime(2191, 1, 1))
certificate = x509.CertificateBuilder(name, name, keys["ec"].public_key(), 1, *times).sign(keys["ec"], hashes.SHA256())
encoding = (Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
public = {name: keys[name].public_key().public_bytes(*encoding) for name in ("rsa", "ec", "ed")}
public["ca"] = certificate.public_bytes(Encoding.PEM)
print(json.dumps({name: pem.decode() for name, pem in public.items()}), flush=True)
for key, algorithm, claims in map(json.loads, sys.stdin):
    print(jwt.encode(claims, keys[key], algorithm), flush=True)
"""


class Signer:
    """A signer of JWTs with temporary keys. `python` has PyJWT. `public` has rsa, ec, ed, and the certificate ca."""

    def __init__(self, python: Path) -> None:
        self.process = subprocess.Popen(
            [python, "-c", SIGNER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.public: dict[str, str] = json.loads(self.process.stdout.readline())

    def signed(self, claims: dict[str, Any], key: str = "ec", algorithm: str = "ES256") -> str:
        print(json.dumps([key, algorithm, TIMES | claims]), file=self.process.stdin, flush=True)
        return str(self.process.stdout.readline().strip())

    def close(self) -> None:
        self.process.communicate()


def fill(recorder: QuestionRecorder, signer: Signer, port: int) -> None:
    """Write all of these data. A mock of Kubernetes listens on `port` meanwhile."""
    recorder.put("sys/mounts/plain", {"type": "kv"})
    recorder.put("plain/app", VALUES)
    recorder.put("sys/policies/acl/app", {"policy": APP})
    recorder.put("sys/auth/token/tune", LASTING)
    for kind in ("approle", "userpass", "jwt", "kubernetes"):
        recorder.put(f"sys/auth/{kind}", {"type": kind, "config": LASTING})
    _entities(recorder)
    _groups(recorder)
    _jwt(recorder, signer)
    _external_groups(recorder, signer)
    _providers(recorder, signer)
    _kubernetes(recorder, signer, port)
    _templates(recorder, signer)
    _token_roles(recorder)
    _moves(recorder)
    everybody(recorder)
    for ask in ("LIST auth/token/accessors", "GET sys/auth", "GET sys/mounts", "GET sys/policies/acl/default"):
        recorder.ask(ask)


def after_an_upgrade(recorder: QuestionRecorder, signer: Signer) -> None:
    """Add some objects of each type to an upgraded cluster, and move records of earlier versions."""
    ann = entity(recorder, "ann", {"userpass": "ann"}, metadata={"team": "Küche"})
    group(recorder, "staff", member_entity_ids=[ann], policies=[granted(recorder, "staff")])
    for question in recorder.questions:  # the login of then gets more now
        if question["ask"] == "POST auth/userpass/login/ann":
            question["answer"]["auth"] |= {"policies": ["app", "default", "staff"], "entity_id": ann}
    login(recorder, "of an entity", "userpass/login/ann", {"password": "password of ann"})
    may_read(recorder, "of an entity", staff=True)
    may_read(recorder, "of a user", staff=False)  # a token from before has no entity
    # The rule with a template that the first version has stored counts now.
    recorder.put(f"secret/data/{ann}/own", {"data": {"of": "ann"}})
    recorder.put(
        "auth/token/roles/for-ann",
        {"allowed_policies": ["templated"], "allowed_entity_aliases": ["ann"], "orphan": True},
    )
    recorder.ask("GET auth/token/roles/for-ann")
    alias(recorder, ann, "token", "ann")
    recorder.token("of a token role", "create/for-ann", entity_alias="ann")
    recorder.ask(f"GET secret/data/{ann}/own", by="of a token role")
    recorder.put("sys/auth/jwt", {"type": "jwt", "config": LASTING})
    recorder.put("auth/jwt/config", {"jwt_validation_pubkeys": [signer.public["ec"]]})
    _role(recorder, "jwt", "job", role_type="jwt", user_claim="sub", bound_subject="job", token_policies=["app"])
    login(recorder, "of a job", "jwt/login", {"role": "job", "jwt": signer.signed({"sub": "job"})})
    recorder.questions = [question for question in recorder.questions if not question["ask"].startswith("GET burst/")]
    move(recorder, "burst", "moved/burst")
    versioned(recorder, "moved/burst")
    recorder.ask("GET moved/burst/data/after the kill")
    recorder.ask("LIST moved/burst/metadata/?limit=20")
    recorder.ask("GET burst/after the kill", 404)
    everybody(recorder)


def granted(recorder: QuestionRecorder, name: str) -> str:
    """Create the policy `name`, and a secret that only it may read."""
    recorder.put(f"plain/granted/{name}", {"by": name})
    recorder.put(f"sys/policies/acl/{name}", {"policy": f'path "plain/granted/{name}" {{ capabilities = ["read"] }}'})
    return name


def may_read(recorder: QuestionRecorder, by: str, last: bool = False, **policies: bool) -> None:
    """Add questions that show which policies of `granted` a token has."""
    for name, has in policies.items():
        recorder.ask(f"GET plain/granted/{name}", 200 if has else 403, by=by, last=last or None)


def accessor(recorder: QuestionRecorder, mount: str) -> str:
    """Return the accessor of an auth method."""
    return str(recorder.put(f"sys/auth/{mount}", method="GET").data["accessor"])


def entity(recorder: QuestionRecorder, name: str, aliases: dict[str, str], **settings: Any) -> str:
    """Create an entity with aliases, given by the paths of their auth methods. Return its ID."""
    created = str(recorder.put("identity/entity", {"name": name, **settings}).data["id"])
    for mount, known_as in aliases.items():
        alias(recorder, created, mount, known_as)
    return created


def group(recorder: QuestionRecorder, name: str, **settings: Any) -> str:
    """Create a group, and return its ID."""
    return str(recorder.put("identity/group", {"name": name, **settings}).data["id"])


def alias(recorder: QuestionRecorder, owner: str, mount: str, name: str, kind: str = "entity", **settings: Any) -> str:
    """Create an alias of an entity or group, and return its ID."""
    body = {"name": name, "mount_accessor": accessor(recorder, mount), "canonical_id": owner, **settings}
    return str(recorder.put(f"identity/{kind}-alias", body).data["id"])


def everybody(recorder: QuestionRecorder) -> None:
    """Add questions that find every entity, group and alias in every possible way."""
    for kind in ("entity", "group"):
        for path in (f"{kind}/id", f"{kind}/name", f"{kind}-alias/id"):
            recorder.ask(f"LIST identity/{path}", recorder.server.ask("LIST", f"identity/{path}").status)
        for entry in recorder.put(f"identity/{kind}/id", method="LIST").data["keys"]:
            record = recorder.put(f"identity/{kind}/id/{entry}", method="GET").data
            recorder.ask(f"GET identity/{kind}/id/{entry}")
            recorder.ask(f"GET identity/{kind}/name/{record['name'].swapcase()}", fields=("id",))
            for known in filter(None, record.get("aliases") or [record.get("alias")]):
                recorder.ask(f"GET identity/{kind}-alias/id/{known['id']}", fields=("canonical_id", "name"))
                body = {"alias_name": known["name"], "alias_mount_accessor": known["mount_accessor"]}
                recorder.ask(f"POST identity/lookup/{kind}", body=body, fields=("id",), of=f" ({known['name']})")


def move(recorder: QuestionRecorder, source: str, target: str) -> None:
    """Move a mount and wait for the end. The status expires after a day, so no question reads it."""
    status = f"sys/remount/status/{recorder.put('sys/remount', {'from': source, 'to': target}).data['migration_id']}"
    wait_for(
        lambda: recorder.put(status, method="GET").data["migration_info"]["status"] == "success", "the move must end"
    )


def versioned(recorder: QuestionRecorder, mount: str) -> None:
    """Upgrade a KV mount from version 1 to version 2."""
    recorder.put(f"sys/mounts/{mount}/tune", {"options": {"version": "2"}})
    wait_for(lambda: recorder.server.ask("LIST", f"{mount}/metadata/").status == 200, "the mount must be upgraded")
    recorder.ask(f"GET sys/mounts/{mount}/tune")


def _person(recorder: QuestionRecorder, name: str, mount: str = "userpass") -> dict[str, Any]:
    """Create a user and its token `name`, without a question about later logins. Return the login's `auth`."""
    recorder.put(f"auth/{mount}/users/{name}", {"password": f"password of {name}", "token_policies": ["app"]})
    auth: dict[str, Any] = recorder.put(f"auth/{mount}/login/{name}", {"password": f"password of {name}"}).json["auth"]
    recorder.tokens[name] = auth["client_token"]
    return auth


def _role(recorder: QuestionRecorder, mount: str, name: str, **settings: Any) -> None:
    recorder.put(f"auth/{mount}/role/{name}", settings)
    recorder.ask(f"GET auth/{mount}/role/{name}")


def _entities(recorder: QuestionRecorder) -> None:
    metadata = {"team": "Küche", "empty": "", "k" * 128: "v" * 400}
    ann = entity(
        recorder,
        "Ann/Über 1",
        {"approle": "id of of-ann"},
        metadata=metadata,
        policies=[granted(recorder, "own"), "other"],
    )
    alias(recorder, ann, "userpass", "Ann", custom_metadata={"room": "7ü"})
    user(recorder, "ann", token_policies=["app"])
    login(recorder, "of an entity", "userpass/login/ann", {"password": "password of ann"})
    role(recorder, "of-ann")
    login(recorder, "of its second alias", "approle/login", secret_id(recorder, "of-ann", "of an entity"))
    recorder.token("child of an entity", by="of an entity", policies=["app"])
    for name in ("of an entity", "of its second alias", "child of an entity"):
        may_read(recorder, name, own=True)
    recorder.ask(f"GET identity/entity/id/{ann}", by="of an entity", fields=("name",))
    recorder.put("sys/auth/local", {"type": "userpass", "local": True, "config": LASTING})
    user(recorder, "unnamed", "local")
    login(recorder, "of an entity that its login made", "local/login/unnamed", {"password": "password of unnamed"})
    # What is refused stays so.
    disabled, deleted = (_person(recorder, name)["entity_id"] for name in ("disabled", "deleted"))
    recorder.put(f"identity/entity/id/{disabled}", {"disabled": True})
    recorder.put(f"identity/entity/id/{deleted}", method="DELETE")
    recorder.ask(f"GET identity/entity/id/{deleted}", 404)
    for name in ("disabled", "deleted"):
        recorder.ask("GET plain/app", 403, by=name)
    later(recorder, "disabled", "userpass/login/disabled", {"password": "password of disabled"}, 403)
    recorder.ask(f"POST identity/entity/id/{disabled}", 204, body={"disabled": False}, last=True)
    later(recorder, "its entity was deleted", "userpass/login/deleted", {"password": "password of deleted"}, 200)
    for name, status in (("disabled", 200), ("deleted", 403)):
        recorder.ask("GET plain/app", status, by=name, last=True)
    # Names that were given up lead nowhere, and those in use cannot be taken.
    renamed = entity(recorder, "former name", {}, policies=[granted(recorder, "renamed")])
    recorder.put(f"identity/entity/id/{renamed}", {"name": "present name"})
    recorder.ask("GET identity/entity/name/former name", 404)
    recorder.ask(f"POST identity/entity/id/{renamed}", 400, body={"name": "ann/über 1"}, last=True)
    first = _person(recorder, "passed-on")["entity_id"]
    (passed,) = recorder.put(f"identity/entity/id/{first}", method="GET").data["aliases"]
    recorder.put(f"identity/entity-alias/id/{passed['id']}", {"canonical_id": renamed})
    login(recorder, "of an alias that was passed on", "userpass/login/passed-on", {"password": "password of passed-on"})
    may_read(recorder, "of an alias that was passed on", renamed=True)
    may_read(recorder, "passed-on", renamed=False)
    recorder.ask(f"POST identity/entity-alias/id/{passed['id']}", 400, body={"name": "ANN"}, last=True)
    removed = alias(recorder, renamed, "local", "removed")
    recorder.put(f"identity/entity-alias/id/{removed}", method="DELETE")
    recorder.ask(f"GET identity/entity-alias/id/{removed}", 404)
    recorder.ask(
        "POST identity/lookup/entity",
        204,
        body={"alias_name": "removed", "alias_mount_accessor": accessor(recorder, "local")},
    )
    recorder.put("sys/auth/away", {"type": "userpass"})
    alias(recorder, renamed, "away", "outlives its method")
    recorder.put("sys/auth/away", method="DELETE")


def _groups(recorder: QuestionRecorder) -> None:
    cook, left, leaving = (_person(recorder, name)["entity_id"] for name in ("cook", "left", "leaving"))
    inner = group(
        recorder,
        "Köche",
        member_entity_ids=[cook, left, leaving],
        metadata={"floor": "2ü"},
        policies=[granted(recorder, "inner")],
    )
    middle = group(recorder, "without policies", member_group_ids=[inner])
    outer = group(recorder, "outer", member_group_ids=[middle], policies=[granted(recorder, "outer")])
    former = group(recorder, "former parent", member_group_ids=[inner], policies=[granted(recorder, "former")])
    deleted = group(
        recorder, "deleted", member_entity_ids=[cook], member_group_ids=[inner], policies=[granted(recorder, "deleted")]
    )
    recorder.put(f"identity/group/id/{inner}", {"member_entity_ids": [cook, leaving]})
    recorder.put(f"identity/group/id/{former}", {"member_group_ids": []})
    recorder.put(f"identity/group/id/{deleted}", method="DELETE")
    recorder.ask("GET identity/group/name/deleted", 404)
    recorder.ask("POST auth/token/lookup", body={"token": recorder.tokens["cook"]}, of=" (cook)")
    may_read(recorder, "cook", inner=True, outer=True, former=False, deleted=False)
    may_read(recorder, "left", inner=False, outer=False)
    recorder.ask(f"POST identity/group/id/{inner}", 400, body={"member_group_ids": [outer]}, last=True)
    # A change finds the stored memberships from both sides.
    recorder.ask(f"DELETE identity/entity/id/{leaving}", 204, last=True)
    recorder.ask(f"GET identity/group/id/{inner}", data={"member_entity_ids": [cook]}, last=True)
    recorder.ask(f"DELETE identity/group/id/{middle}", 204, last=True)
    may_read(recorder, "cook", last=True, inner=True, outer=False)


def _jwt(recorder: QuestionRecorder, signer: Signer) -> None:
    keys = {"jwt_validation_pubkeys": [signer.public[name] for name in ("rsa", "ca", "ed")]}
    settings = {"jwt_supported_algs": ["RS256", "ES256", "EdDSA"], "bound_issuer": "issuer ü", "default_role": "typed"}
    recorder.put("auth/jwt/config", keys | settings)
    recorder.ask("GET auth/jwt/config")
    all_fields = {
        "role_type": "jwt",
        "user_claim": "/user/name",
        "user_claim_json_pointer": True,
        "groups_claim": "/user/groups",
    }
    all_fields |= {
        "claim_mappings": {"project": "Projekt", "/user/room": "room"},
        "bound_audiences": ["first", "second"],
    }
    all_fields |= {
        "bound_subject": "job 1",
        "bound_claims": {"ref": ["main", "release-*"], "/user/room": "7*"},
        "bound_claims_type": "glob",
    }
    all_fields |= {"clock_skew_leeway": 61, "expiration_leeway": 152, "not_before_leeway": -1}
    _role(recorder, "jwt", "every-field", **all_fields, **TOKENS)
    claims = {"iss": "issuer ü", "aud": ["second"], "sub": "job 1", "ref": "release-1", "project": "shop"}
    claims["user"] = {"name": "Job Ü", "groups": [], "room": "7ü"}

    def login_body(changed: dict[str, Any], *how: str) -> dict[str, str]:
        return {"role": "every-field", "jwt": signer.signed(claims | changed, *how)}

    for key, algorithm in (("rsa", "RS256"), ("ec", "ES256"), ("ed", "EdDSA")):
        login(recorder, f"of a JWT with {algorithm}", "jwt/login", login_body({}, key, algorithm))
    recorder.ask("POST auth/token/renew-self", 403, by="of a JWT with ES256", last=True)  # it lacks the policy default
    recorder.ask("POST auth/token/renew", body={"token": recorder.tokens["of a JWT with ES256"]}, last=True)
    for name in ("iss", "aud", "sub", "ref"):
        later(recorder, f"another {name}", "jwt/login", login_body({name: "other"}), 400)
    later(recorder, "expired", "jwt/login", login_body({"exp": TIMES["iat"] + 60}), 400)
    later(recorder, "unknown key", "jwt/login", login_body({}, "unknown"), 400)
    later(recorder, "another algorithm", "jwt/login", login_body({}, "rsa", "PS256"), 400)
    typed = {"number": 22, "fraction": 1.5, "protected": True, "text": "22"}
    _role(recorder, "jwt", "typed", role_type="jwt", user_claim="sub", bound_claims=typed, token_strictly_bind_ip=True)
    typed |= {"iss": "issuer ü", "sub": "typed"}
    login(recorder, "of the default role", "jwt/login", {"jwt": signer.signed(typed)})
    later(recorder, "another number", "jwt/login", {"jwt": signer.signed(typed | {"number": 23})}, 400)
    plain = {"jwt": signer.signed(typed)}
    _role(recorder, "jwt", "older_names.1", role_type="jwt", user_claim="sub", **OLDER)
    later(recorder, "role bound elsewhere", "jwt/login", plain | {"role": "older_names.1"}, 403)
    recorder.put(
        "auth/jwt/role/removed",
        {"role_type": "jwt", "user_claim": "sub", "bound_subject": "typed", "token_policies": ["app"]},
    )
    recorder.tokens["of a removed JWT role"] = recorder.put("auth/jwt/login", plain | {"role": "removed"}).json["auth"][
        "client_token"
    ]
    recorder.put("auth/jwt/role/removed", method="DELETE")
    later(recorder, "role removed", "jwt/login", plain | {"role": "removed"}, 400)
    recorder.ask("GET plain/app", by="of a removed JWT role")
    recorder.ask("POST auth/token/renew-self", 400, by="of a removed JWT role", last=True)
    recorder.ask("LIST auth/jwt/role")


def _external_groups(recorder: QuestionRecorder, signer: Signer) -> None:
    _role(recorder, "jwt", "staff", role_type="jwt", user_claim="sub", groups_claim="groups", bound_audiences=["staff"])
    for name in ("reported", "earlier", "next"):
        alias(
            recorder,
            group(recorder, name, type="external", policies=[granted(recorder, name)]),
            "jwt",
            f"Team {name}",
            "group",
        )
    group(recorder, "external, without an alias", type="external")

    def login_body(*names: str) -> dict[str, str]:
        claims = {"iss": "issuer ü", "aud": "staff", "sub": "member", "groups": [f"Team {name}" for name in names]}
        return {"role": "staff", "jwt": signer.signed(claims)}

    recorder.put("auth/jwt/login", login_body("reported", "earlier"))
    login(recorder, "of external groups", "jwt/login", login_body("reported", "unknown"))
    may_read(recorder, "of external groups", reported=True, earlier=False, next=False)
    later(recorder, "with other groups", "jwt/login", login_body("next"), 200)
    may_read(recorder, "of external groups", last=True, reported=False, earlier=False, next=True)


def _providers(recorder: QuestionRecorder, signer: Signer) -> None:
    """Write settings that are only read later, because their logins would need a provider."""
    recorder.put("sys/auth/oidc", {"type": "oidc", "config": {"listing_visibility": "unauth"}})
    all_fields = {
        "oidc_discovery_url": NOWHERE,
        "oidc_discovery_ca_pem": signer.public["ca"],
        "oidc_client_id": "client",
    }
    all_fields |= {
        "oidc_client_secret": "for-tests",
        "oidc_response_mode": "form_post",
        "oidc_response_types": ["code"],
    }
    recorder.put(
        "auth/oidc/config",
        all_fields | {"namespace_in_state": False, "default_role": "people", "skip_jwks_validation": True},
    )
    all_fields = {
        "allowed_redirect_uris": [f"{NOWHERE}/one", f"{NOWHERE}/two"],
        "oidc_scopes": ["groups", "email"],
        "max_age": "17m",
    }
    _role(
        recorder,
        "oidc",
        "people",
        user_claim="sub",
        oidc_disable_confirmation=True,
        verbose_oidc_logging=True,
        **all_fields,
    )
    recorder.put("sys/auth/team/key-set", {"type": "jwt"})
    recorder.put(
        "auth/team/key-set/config",
        {"jwks_url": f"{NOWHERE}/keys", "jwks_ca_pem": signer.public["ca"], "skip_jwks_validation": True},
    )
    for mount in ("oidc", "team/key-set"):
        recorder.ask(f"GET auth/{mount}/config")


class _Reviews(BaseHTTPRequestHandler):
    """A mock of Kubernetes, which attributes every token to the same service account."""

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["spec"]
        account = {"username": "system:serviceaccount:shop:web", "uid": "00000000-0000-4000-8000-000000000002"}
        text = json.dumps(
            {"status": {"authenticated": True, "user": account, "audiences": review.get("audiences")}}
        ).encode()
        self.send_response(201)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_: Any) -> None:
        """Log nothing."""


def _kubernetes(recorder: QuestionRecorder, signer: Signer, port: int) -> None:
    accounts = {"bound_service_account_names": ["web", "job-*"], "bound_service_account_namespaces": ["shop"]}
    _role(
        recorder,
        "kubernetes",
        "every-field",
        audience="holdfast",
        alias_name_source="serviceaccount_name",
        **accounts,
        **TOKENS,
    )
    _role(recorder, "kubernetes", "anyone", token_policies=["app"], **dict.fromkeys(accounts, "*"))
    _role(recorder, "kubernetes", "older-names", **accounts, **OLDER)
    recorder.ask("LIST auth/kubernetes/role")
    claims = {"iss": "the cluster", "kubernetes.io/serviceaccount/secret.name": "web-token"}
    recorder.put("auth/kubernetes/config", {"kubernetes_host": f"http://127.0.0.1:{port}"})
    with HTTPServer(("127.0.0.1", port), _Reviews) as reviews:
        threading.Thread(target=reviews.serve_forever, daemon=True).start()
        for name in ("every-field", "anyone"):
            token = recorder.put("auth/kubernetes/login", {"role": name, "jwt": signer.signed(claims)}).json["auth"][
                "client_token"
            ]
            recorder.tokens[f"of a pod, by {name}"] = token
            recorder.ask("POST auth/token/lookup", body={"token": token}, of=f" (of a pod, by {name})")
            recorder.ask("POST auth/token/renew", body={"token": token}, of=f" (of a pod, by {name})", last=True)
        reviews.shutdown()
    recorder.ask("GET plain/app", by="of a pod, by anyone")
    all_fields = {"kubernetes_host": NOWHERE, "kubernetes_ca_cert": signer.public["ca"], "issuer": "the cluster"}
    all_fields |= {
        "pem_keys": [signer.public["ec"], signer.public["rsa"]],
        "token_reviewer_jwt": signer.signed({"sub": "reviewer"}),
    }
    recorder.put("auth/kubernetes/config", all_fields | {"disable_iss_validation": False, "disable_local_ca_jwt": True})
    recorder.ask("GET auth/kubernetes/config")
    # These are refused before Kubernetes would be asked.
    later(recorder, "unknown key", "kubernetes/login", {"role": "anyone", "jwt": signer.signed(claims, "unknown")}, 403)
    later(
        recorder, "another issuer", "kubernetes/login", {"role": "anyone", "jwt": signer.signed({"iss": "other"})}, 403
    )


def _templates(recorder: QuestionRecorder, signer: Signer) -> None:
    """Write rules with each type of value that a template can take from an entity."""
    owner = entity(recorder, "templated", {}, metadata={"team": "Küche", "unsafe": "a/b"}, policies=["templated"])
    known = alias(recorder, owner, "jwt", "by-template", custom_metadata={"room": "7ü"})
    team = group(recorder, "team", member_entity_ids=[owner], metadata={"floor": "2ü"})
    of_alias = f"entity.aliases.{accessor(recorder, 'jwt')}"
    values = {"entity.id": owner, "entity.name": "templated", "entity.metadata.team": "Küche", f"{of_alias}.id": known}
    values |= {
        f"{of_alias}.name": "by-template",
        f"{of_alias}.metadata.project": "shop",
        f"{of_alias}.custom_metadata.room": "7ü",
    }
    values |= {
        "groups.names.team.id": team,
        f"groups.ids.{team}.name": "team",
        "groups.names.team.metadata.floor": "2ü",
    }
    rules = {f"plain/by/{number}/{{{{identity.{name}}}}}": "read" for number, name in enumerate(values)}
    rules |= {"plain/by/unsafe/{{identity.entity.metadata.unsafe}}": "read", "plain/by/all/*": "read"}
    rules |= {"plain/by/all/{{identity.entity.name}}": "deny"}
    text = "\n".join(f'path "{path}" {{ capabilities = ["{may}"] }}' for path, may in rules.items())
    recorder.put("sys/policies/acl/templated", {"policy": text})
    _role(
        recorder,
        "jwt",
        "mapped",
        role_type="jwt",
        user_claim="sub",
        bound_subject="by-template",
        claim_mappings={"project": "project"},
    )
    claims = {"iss": "issuer ü", "sub": "by-template", "project": "shop"}
    login(recorder, "with templates", "jwt/login", {"role": "mapped", "jwt": signer.signed(claims)})
    paths = {f"{number}/{value}": 200 for number, value in enumerate(values.values())}
    for path, status in (paths | {"1/other": 403, "unsafe/a/b": 403, "all/other": 200, "all/templated": 403}).items():
        recorder.put(f"plain/by/{path}", {"a": 1})
        recorder.ask(f"GET plain/by/{path}", status, by="with templates")


def _token_roles(recorder: QuestionRecorder) -> None:
    all_fields = {"allowed_policies": ["app"], "allowed_policies_glob": ["team-*"], "disallowed_policies": ["team-one"]}
    all_fields |= {
        "disallowed_policies_glob": ["team-secret*"],
        "orphan": True,
        "path_suffix": "v1.0",
        "allowed_entity_aliases": ["ci-*"],
    }
    all_fields |= {
        "token_type": "service",
        "token_no_default_policy": True,
        "token_num_uses": 32,
        "token_period": PERIOD,
    }
    all_fields |= {"token_bound_cidrs": [HERE], "token_explicit_max_ttl": EXPLICIT}
    older = {"period": PERIOD, "explicit_max_ttl": EXPLICIT, "bound_cidrs": [ELSEWHERE], "renewable": False}
    for name, settings in (("every-field", all_fields), ("older-names", older), ("plain", {}), ("removed", {})):
        recorder.put(f"auth/token/roles/{name}", settings)
        recorder.token(f"of the token role {name}", f"create/{name}", policies=["app"])
    recorder.put("auth/token/roles/removed", method="DELETE")
    for name, status in (("every-field", 200), ("older-names", 200), ("plain", 200), ("removed", 404)):
        recorder.ask(f"GET auth/token/roles/{name}", status)
    recorder.ask("LIST auth/token/roles")
    recorder.ask("GET plain/app", 403, by="of the token role older-names")
    created = recorder.token("of an entity_alias", "create/every-field", policies=["team-two"], entity_alias="ci-1")
    same = {key: created[key] for key in ("policies", "entity_id", "orphan", "num_uses")}
    ask = "POST auth/token/create/every-field"
    recorder.ask(ask, body={"policies": ["team-two"], "entity_alias": "ci-1"}, answer={"auth": same}, last=True)
    for body in (
        {"policies": ["other"]},
        {"policies": ["team-one"]},
        {"policies": ["team-secrets"]},
        {"entity_alias": "other"},
    ):
        recorder.ask(ask, 400, body=body, of=f" ({body})", last=True)
    recorder.ask("POST auth/token/renew-self", by="of the token role plain", last=True)
    recorder.ask("POST auth/token/renew-self", 400, by="of the token role removed", last=True)
    # Tokens are found by the path at which they were made.
    recorder.put("auth/token/roles/revoked", {})
    recorder.tokens["revoked by prefix"] = recorder.put("auth/token/create/revoked", {"policies": ["app"]}).json[
        "auth"
    ]["client_token"]
    recorder.put("sys/leases/revoke-prefix/auth/token/create/revoked")
    recorder.ask("GET plain/app", 403, by="revoked by prefix")
    recorder.ask("GET plain/app", by="of the token role every-field", last=True)
    recorder.ask("POST sys/leases/revoke-prefix/auth/token/create/every-field/v1.0", 204, last=True)
    for name, status in (("every-field", 403), ("plain", 200)):
        recorder.ask("GET plain/app", status, by=f"of the token role {name}", last=True)


def _moves(recorder: QuestionRecorder) -> None:
    recorder.put(
        "sys/mounts/first", {"type": "kv-v2", "description": "moved twice", "config": {"max_lease_ttl": "100h"}}
    )
    wait_for(
        lambda: recorder.server.ask("POST", "first/data/app", {"data": VALUES}).status == 200, "the mount must be ready"
    )
    recorder.put("first/data/app", {"data": {"version": 2}})
    move(recorder, "first", "second")
    move(recorder, "second", "team/third")
    recorder.put("sys/mounts/first", {"type": "kv"})  # another one, in the place that was left
    recorder.put("first/new", {"a": 1})
    for ask, status in (
        ("team/third/data/app?version=1", 200),
        ("team/third/metadata/app", 200),
        ("second/data/app", 404),
    ):
        recorder.ask(f"GET {ask}", status)
    recorder.ask("LIST first/", data={"keys": ["new"]})
    recorder.put("sys/mounts/versioned", {"type": "kv"})
    for name in ("app", "Grüße/Äpfel & Öl", "data/a", "config", "deleted"):
        recorder.put(f"versioned/{name}", VALUES if name == "app" else {"name": name})
    recorder.put("versioned/deleted", method="DELETE")
    versioned(recorder, "versioned")
    recorder.put("versioned/data/app", {"data": {"version": 2}, "options": {"cas": 1}})
    for name in ("app?version=1", "app", "Grüße/Äpfel & Öl", "data/a", "config"):
        recorder.ask(f"GET versioned/data/{name}")
    recorder.ask("GET versioned/data/deleted", 404)
    recorder.ask("LIST versioned/metadata/")
    # An auth method keeps its users and their entities, and loses its tokens.
    recorder.put("sys/auth/before", {"type": "userpass", "config": LASTING})
    owner = _person(recorder, "moved", "before")["entity_id"]
    recorder.put(f"identity/entity/id/{owner}", {"policies": [granted(recorder, "moved")]})
    move(recorder, "auth/before", "auth/team/after")
    recorder.ask("GET plain/app", 403, by="moved")
    login(recorder, "of a moved method", "team/after/login/moved", {"password": "password of moved"})
    may_read(recorder, "of a moved method", moved=True)
    recorder.ask("DELETE sys/auth/team/after", 204, last=True)
    may_read(recorder, "of a moved method", last=True, moved=False)
