# SPDX-License-Identifier: GPL-3.0-or-later
"""Logins, wrapped responses, audit devices and data keys, with questions that read every stored field.

Requests come from 127.0.0.1, so what is bound to ELSEWHERE is refused. Requests that create or use up something are
sent last.
"""

from __future__ import annotations

import re
import time
from typing import Any

from contents import LONG, VALUES, QuestionRecorder, as_read
from servers import wait_for

HERE, ELSEWHERE = "127.0.0.0/8", "192.0.2.0/24"
# All are a lifetime, and no two are the same, so that no field can stand in for another.
TTL, PERIOD, MAX_TTL, EXPLICIT, ID_TTL, OWN_TTL = (f"{hours}h" for hours in range(700_000, 1_000_000, 50_000))
AUDIT = """
unsafe_allow_api_audit_creation = true
allow_audit_log_prefixing       = true
audit "file" "declared" {
  description = "für die Aufsicht"
  options {
    file_path = "stdout"
    prefix    = "declared "
  }
}
"""
APP = 'path "plain/app" { capabilities = ["read"] }\npath "auth/token/create" { capabilities = ["update"] }'
WRAPPED_ONLY = 'path "plain/app" { capabilities = ["read"]  min_wrapping_ttl = "1m"  max_wrapping_ttl = "1h" }'


def fill(recorder: QuestionRecorder) -> None:
    """Write each part under its own data key. The server must have the settings AUDIT."""
    recorder.put("sys/mounts/plain", {"type": "kv"})
    recorder.put("plain/app", VALUES)
    recorder.ask("GET plain/app", data=VALUES)
    recorder.put("sys/policies/acl/app", {"policy": APP})
    for part in (_methods, _roles, _secret_ids, _users, _lockouts, _wrapping, _audit):
        part(recorder)
        rotate(recorder, part.__name__.strip("_"))
    recorder.put("sys/rotate/config", {"enabled": False, "interval": LONG, "max_operations": 2_000_000_000})
    recorder.ask("GET sys/rotate/config")
    recorder.ask("LIST auth/token/accessors")
    recorder.ask("GET sys/auth")
    # A mount that goes takes the tokens of its logins along, and the answers that were wrapped of it.
    recorder.ask("DELETE sys/auth/approle", 204, last=True)
    recorder.ask("GET plain/app", 403, by="of a role", last=True)
    recorder.ask("GET plain/app", by="of a user", last=True)
    recorder.ask("POST sys/wrapping/unwrap", 400, by="wrapped, and left", last=True)


def after_an_upgrade(recorder: QuestionRecorder) -> None:
    """Add some objects of each type to a cluster of an earlier version, and change records of that version."""
    recorder.put("sys/policies/acl/app", {"policy": APP})
    recorder.put("sys/auth/token/tune", {"description": "tuned", "default_lease_ttl": TTL})
    recorder.ask("GET sys/auth/token/tune")
    recorder.put("auth/token/renew", {"token": recorder.tokens["reader"], "increment": "1100000h"})
    recorder.put("secret/data/Grüße und Küsse", {"data": {"n": 3}})
    rotate(recorder, "upgraded")
    for kind in ("approle", "userpass"):
        recorder.put(f"sys/auth/{kind}", {"type": kind})
    role(recorder, "app", token_policies=["app"], token_ttl=TTL)
    login(recorder, "of a role", "approle/login", secret_id(recorder, "app", "of the upgraded"))
    user(recorder, "ann", token_policies=["app"], token_ttl=TTL)
    login(recorder, "of a user", "userpass/login/ann", {"password": "password of ann"})
    recorder.ask("GET plain/app", by="of a role")
    wrapped(recorder, "wrapped secret", "GET", "plain/app", data=as_read(VALUES))
    recorder.put("sys/rotate/config", {"interval": LONG})
    recorder.ask("GET sys/rotate/config")
    recorder.ask("GET sys/auth")


def rotate(recorder: QuestionRecorder, name: str) -> None:
    """Rotate the data key, and write a secret with the new one."""
    recorder.put("sys/rotate")
    recorder.put(f"plain/after {name}", {"after": name})
    recorder.ask(f"GET plain/after {name}", data={"after": name})


def key_status(recorder: QuestionRecorder) -> None:
    """Add a question about the current data key. It does not apply to a snapshot, because a restore rotates the key."""
    used = recorder.put("sys/key-status", method="GET").data["encryptions"]
    recorder.ask("GET sys/key-status", fields=("term", "install_time"), least={"encryptions": used}, members=True)


def role(recorder: QuestionRecorder, name: str, mount: str = "approle", **settings: Any) -> None:
    """Create a role. Its default role ID is "id of NAME"."""
    recorder.put(f"auth/{mount}/role/{name}", {"role_id": f"id of {name}", **settings})
    recorder.ask(f"GET auth/{mount}/role/{name}")
    recorder.ask(f"GET auth/{mount}/role/{name}/role-id")


def secret_id(recorder: QuestionRecorder, role: str, name: str, status: int = 200, **settings: Any) -> dict[str, str]:
    """Create a secret ID and return the body of its login. `status` is 200 if it will still exist, or else 204."""
    path = f"auth/approle/role/{role}"
    created = recorder.put(f"{path}/secret-id", settings).data
    recorder.ask(f"POST {path}/secret-id/lookup", status, body={"secret_id": created["secret_id"]}, of=f" ({name})")
    accessor = {"secret_id_accessor": created["secret_id_accessor"]}
    recorder.ask(
        f"POST {path}/secret-id-accessor/lookup", 200 if status == 200 else 404, body=accessor, of=f" ({name})"
    )
    return {"role_id": f"id of {role}", "secret_id": created["secret_id"]}


def user(recorder: QuestionRecorder, name: str, mount: str = "userpass", **settings: Any) -> None:
    """Create a user. Its default password is "password of NAME"."""
    recorder.put(f"auth/{mount}/users/{name}", {"password": f"password of {name}", **settings})
    recorder.ask(f"GET auth/{mount}/users/{name}")


def login(recorder: QuestionRecorder, name: str, path: str, body: dict[str, str]) -> None:
    """Log in, store the token as `name`, and add the same login as a question."""
    auth = recorder.server.require("POST", f"auth/{path}", body, "").json["auth"]
    recorder.tokens[name] = auth["client_token"]
    recorder.ask("POST auth/token/lookup", body={"token": auth["client_token"]}, of=f" ({name})")
    recorder.ask("POST auth/token/lookup-accessor", body={"accessor": auth["accessor"]}, of=f" ({name})")
    same = {key: auth[key] for key in ("policies", "metadata", "renewable", "orphan", "num_uses")}
    same |= {"entity_id": auth["entity_id"]} if auth["entity_id"] else {}
    later(recorder, name, path, body, 200, answer={"auth": same})


def later(recorder: QuestionRecorder, name: str, path: str, body: dict[str, str], *statuses: int, **extra: Any) -> None:
    """Add a final login for each status."""
    recorder.tokens["nobody"] = ""
    for status in statuses:
        recorder.ask(f"POST auth/{path}", status, by="nobody", body=body, of=f" ({name})", last=True, **extra)


def wrapped(
    recorder: QuestionRecorder, name: str, method: str, path: str, body: Any = None, ttl: str = LONG, **unwrapped: Any
) -> dict[str, Any]:
    """Create the wrapping token `name`, and return its wrap_info. `unwrapped` is its expected content."""
    info: dict[str, Any] = recorder.server.require(method, path, body, headers={"X-Vault-Wrap-TTL": ttl}).json[
        "wrap_info"
    ]
    recorder.tokens[name] = info["token"]
    if unwrapped:
        _unwrapped(recorder, name, info, **unwrapped)
    return info


def _unwrapped(recorder: QuestionRecorder, name: str, info: dict[str, Any], **unwrapped: Any) -> None:
    recorder.ask("POST sys/wrapping/lookup", body={"token": info["token"]}, of=f" ({name})")
    recorder.ask("POST auth/token/lookup-accessor", body={"accessor": info["accessor"]}, of=f" ({name})")
    recorder.ask("POST sys/wrapping/unwrap", by=name, last=True, **unwrapped)
    recorder.ask("POST sys/wrapping/unwrap", 400, by=name, last=True)


def _methods(recorder: QuestionRecorder) -> None:
    times = {"default_lease_ttl": "650000h", "max_lease_ttl": "1200000h"}
    lists = (
        "audit_non_hmac_request_keys",
        "audit_non_hmac_response_keys",
        "passthrough_request_headers",
        "allowed_response_headers",
    )
    lockout = {"lockout_threshold": 3, "lockout_duration": LONG, "lockout_counter_reset_duration": "1000000h"}
    recorder.put("sys/auth/approle", {"type": "approle", "description": "für Programme", "config": times})
    recorder.put("sys/auth/approle/tune", {"user_lockout_config": {"lockout_disable": True}})
    recorder.put(
        "sys/auth/userpass", {"type": "userpass", "local": True, "seal_wrap": True, "options": {"kept": "yes"}}
    )
    tuned = {
        "description": "tuned",
        "listing_visibility": "unauth",
        "token_type": "service",
        "user_lockout_config": lockout,
    }
    recorder.put("sys/auth/userpass/tune", times | tuned | {name: [f"{name}-1", f"{name}-2"] for name in lists})
    recorder.put("sys/auth/team/strict", {"type": "approle", "config": times | {"force_no_cache": True}})
    recorder.put("sys/auth/team/strict/tune", {"user_lockout_config": lockout | {"lockout_threshold": 2}})
    recorder.put("sys/auth/lenient", {"type": "userpass", "config": times})
    recorder.put(
        "sys/auth/token/tune", {"default_lease_ttl": "600000h", "max_lease_ttl": LONG, "description": "tuned too"}
    )
    for mount in ("approle", "userpass", "team/strict", "token"):
        recorder.ask(f"GET sys/auth/{mount}/tune")
    recorder.token("of the tuned mount", policies=["app"])
    recorder.put("sys/auth/away", {"type": "approle", "config": times})
    recorder.put(
        "auth/away/role/app",
        {"role_id": "away", "bind_secret_id": False, "token_bound_cidrs": [HERE], "token_policies": ["app"]},
    )
    recorder.tokens["of a disabled method"] = recorder.put("auth/away/login", {"role_id": "away"}).json["auth"][
        "client_token"
    ]
    recorder.put("sys/auth/away", method="DELETE")
    recorder.put("sys/auth/away", {"type": "approle"})
    recorder.ask("LIST auth/away/role", 404)
    recorder.ask("GET plain/app", 403, by="of a disabled method")


def _roles(recorder: QuestionRecorder) -> None:
    all_fields = {
        "token_policies": ["app", "other"],
        "token_ttl": TTL,
        "token_max_ttl": MAX_TTL,
        "token_period": PERIOD,
    }
    all_fields |= {
        "token_explicit_max_ttl": EXPLICIT,
        "token_num_uses": 3,
        "token_no_default_policy": True,
        "token_type": "service",
    }
    all_fields |= {"token_bound_cidrs": [HERE, "2001:db8::/32"], "secret_id_bound_cidrs": [HERE, ELSEWHERE]}
    role(recorder, "every-field", secret_id_num_uses=9, secret_id_ttl=ID_TTL, local_secret_ids=True, **all_fields)
    login(recorder, "with every field", "approle/login", secret_id(recorder, "every-field", "as the role says"))
    recorder.put("plain/app", by="with every field", method="GET")
    for status in (200, 200, 403):
        recorder.ask("GET plain/app", status, by="with every field", last=True)
    role(recorder, "older_names.1", policies=["app"], period=PERIOD, bound_cidr_list=[HERE])
    login(recorder, "by older names", "approle/login", secret_id(recorder, "older_names.1", "by older names"))
    role(recorder, "app", token_policies=["app"], token_max_ttl=MAX_TTL)
    login(recorder, "of a role", "approle/login", secret_id(recorder, "app", "plain"))
    recorder.token("child of a login", by="of a role", policies=["app"])
    recorder.ask("POST auth/token/renew-self", by="of a role", last=True)
    role(
        recorder,
        "no-secret",
        bind_secret_id=False,
        secret_id_bound_cidrs=[HERE],
        token_policies=["app"],
        token_strictly_bind_ip=True,
    )
    login(recorder, "bound to its address", "approle/login", {"role_id": "id of no-secret"})
    role(recorder, "tokens-elsewhere", token_policies=["app"], token_bound_cidrs=[ELSEWHERE])
    login(recorder, "bound elsewhere", "approle/login", secret_id(recorder, "tokens-elsewhere", "for tokens elsewhere"))
    recorder.token("child of a bound token", by="bound to its address", policies=["app"])
    for name, status in (
        ("of a role", 200),
        ("child of a login", 200),
        ("bound to its address", 200),
        ("bound elsewhere", 403),
    ):
        recorder.ask("GET plain/app", status, by=name)
    role(recorder, "logins-elsewhere", secret_id_bound_cidrs=[ELSEWHERE])
    later(
        recorder,
        "role bound elsewhere",
        "approle/login",
        secret_id(recorder, "logins-elsewhere", "of a role elsewhere"),
        400,
    )
    role(recorder, "renamed")
    credentials = secret_id(recorder, "renamed", "older than the id of its role")
    recorder.put("auth/approle/role/renamed/role-id", {"role_id": "Kennung ü/2"})
    later(recorder, "former id of a role", "approle/login", credentials, 400)
    later(recorder, "new id of a role", "approle/login", credentials | {"role_id": "Kennung ü/2"}, 200)
    recorder.ask("POST auth/approle/role/twin", 400, body={"role_id": "id of app"}, last=True)
    for name in ("removed", "made-again"):
        recorder.put(f"auth/approle/role/{name}", {"role_id": name, "token_policies": ["app"]})
        credentials = {
            "role_id": name,
            "secret_id": recorder.put(f"auth/approle/role/{name}/secret-id").data["secret_id"],
        }
        recorder.tokens[f"of the role {name}"] = recorder.put("auth/approle/login", credentials).json["auth"][
            "client_token"
        ]
        recorder.put(f"auth/approle/role/{name}", method="DELETE")
        later(recorder, f"role {name}", "approle/login", credentials, 400)
    recorder.put("auth/approle/role/made-again", {"role_id": "made-again"})
    recorder.ask("GET auth/approle/role/removed", 404)
    recorder.ask("GET plain/app", by="of the role removed")
    recorder.ask("POST auth/token/renew-self", 400, by="of the role removed", last=True)
    recorder.ask("LIST auth/approle/role")


def _secret_ids(recorder: QuestionRecorder) -> None:
    path = "auth/approle/role/app"
    own = {
        "metadata": '{"Team": "Küche", "host": "a"}',
        "cidr_list": [HERE],
        "token_bound_cidrs": ["127.0.0.0/24"],
        "ttl": OWN_TTL,
    }
    login(
        recorder,
        "of a secret id with every field",
        "approle/login",
        secret_id(recorder, "app", "with every field", num_uses=7, **own),
    )
    credentials = secret_id(recorder, "app", "limited", num_uses=3)
    recorder.put("auth/approle/login", credentials)
    later(recorder, "limited", "approle/login", credentials, 200, 200, 400)
    later(
        recorder,
        "bound elsewhere",
        "approle/login",
        secret_id(recorder, "app", "bound elsewhere", cidr_list=[ELSEWHERE]),
        400,
    )
    recorder.put(f"{path}/custom-secret-id", {"secret_id": "mein eigenes Geheimnis ü"})
    recorder.ask(f"POST {path}/secret-id/lookup", body={"secret_id": "mein eigenes Geheimnis ü"}, of=" (custom)")
    later(recorder, "custom", "approle/login", {"role_id": "id of app", "secret_id": "mein eigenes Geheimnis ü"}, 200)
    gone = {
        name: secret_id(recorder, "app", name, 204, **extra)
        for name, extra in (("used up", {"num_uses": 1}), ("destroyed", {}))
    }
    recorder.put("auth/approle/login", gone["used up"])
    recorder.put(f"{path}/secret-id/destroy", {"secret_id": gone["destroyed"]["secret_id"]})
    gone["expired"] = secret_id(recorder, "app", "expired", 204, ttl="1s")  # which is still stored
    time.sleep(1.1)
    for name, credentials in gone.items():
        later(recorder, name, "approle/login", credentials, 400)
    for name in ("app", "every-field"):
        recorder.ask(f"LIST auth/approle/role/{name}/secret-id")
    # Tidying takes none that is valid.
    recorder.ask("POST auth/approle/tidy/secret-id", 202, last=True)
    later(recorder, "after tidy", "approle/login", secret_id(recorder, "every-field", "outlives tidy"), 200)


def _users(recorder: QuestionRecorder) -> None:
    all_fields = {
        "token_policies": ["app", "other"],
        "token_ttl": TTL,
        "token_max_ttl": MAX_TTL,
        "token_period": PERIOD,
    }
    all_fields |= {
        "token_explicit_max_ttl": EXPLICIT,
        "token_num_uses": 4,
        "token_no_default_policy": True,
        "token_type": "service",
    }
    user(recorder, "every.field", password="Paßwort mit Zeilenende\n", token_bound_cidrs=[HERE], **all_fields)
    login(
        recorder, "of a user with every field", "userpass/login/Every.Field", {"password": "Paßwort mit Zeilenende\n"}
    )
    user(recorder, "older-names", policies=["app"], ttl=TTL, max_ttl=MAX_TTL, bound_cidrs=[ELSEWHERE])
    later(recorder, "bound elsewhere", "userpass/login/older-names", {"password": "password of older-names"}, 403)
    user(recorder, "ann", token_policies=["app"], token_strictly_bind_ip=True)
    recorder.put("auth/userpass/users/ann/password", {"password": "her second password"})
    later(recorder, "former password", "userpass/login/ann", {"password": "password of ann"}, 400)
    login(recorder, "of a user", "userpass/login/ann", {"password": "her second password"})
    recorder.put("auth/token/renew-self", {"increment": TTL}, by="of a user")
    recorder.ask("POST auth/token/renew-self", by="of a user", last=True)
    user(
        recorder, "imported", password="", password_hash="$2b$05$s.pmdm4Ipt1un.TEpQPLeOlJnt6luKuV9LoXsnaYeuze1JzjdTIYe"
    )
    later(recorder, "hashed elsewhere", "userpass/login/imported", {"password": "hashed elsewhere"}, 200)
    recorder.put("auth/userpass/users/removed", {"password": "removed"})
    recorder.put("auth/userpass/users/removed", method="DELETE")
    later(recorder, "removed", "userpass/login/removed", {"password": "removed"}, 400)
    recorder.ask("LIST auth/userpass/users")


def _lockouts(recorder: QuestionRecorder) -> None:
    def fail(path: str, body: dict[str, str]) -> None:
        wait_for(
            lambda: recorder.server.ask("POST", f"auth/{path}", body, "").status == 403, "failed logins must lock out"
        )

    accessors = {path[:-1]: about["accessor"] for path, about in recorder.put("sys/auth", method="GET").data.items()}
    for name in ("locked", "unlocked"):
        user(recorder, name)
        fail(f"userpass/login/{name}", {"password": "wrong"})
    recorder.put(f"sys/locked-users/{accessors['userpass']}/unlock/unlocked")
    later(recorder, "unlocked", "userpass/login/unlocked", {"password": "password of unlocked"}, 200)
    later(recorder, "locked", "userpass/login/locked", {"password": "password of locked"}, 403)
    recorder.ask(f"POST sys/locked-users/{accessors['userpass']}/unlock/locked", 204, last=True)
    later(recorder, "locked until now", "userpass/login/locked", {"password": "password of locked"}, 200)
    for name, role_id in (("locked", "id of locked"), ("by-its-hash", "no//part of a path")):
        role(recorder, name, "team/strict", role_id=role_id)
        credentials = {
            "role_id": role_id,
            "secret_id": recorder.put(f"auth/team/strict/role/{name}/secret-id").data["secret_id"],
        }
        fail("team/strict/login", credentials | {"secret_id": "wrong"})
        later(recorder, f"role {name}", "team/strict/login", credentials, 403)
    # A lockout that is over, and still stored.
    user(recorder, "waited", "lenient")
    fail("lenient/login/waited", {"password": "wrong"})
    recorder.put("sys/auth/lenient/tune", {"user_lockout_config": {"lockout_duration": "1s"}})
    time.sleep(1.1)
    later(recorder, "has waited", "lenient/login/waited", {"password": "password of waited"}, 200)
    for mount in ("userpass", "team/strict", "lenient"):
        recorder.ask(f"GET sys/locked-users?mount_accessor={accessors[mount]}")


def _wrapping(recorder: QuestionRecorder) -> None:
    wrapped(
        recorder,
        "wrapped secret",
        "GET",
        "plain/app",
        data=as_read(VALUES),
        answer={"lease_duration": 2764800, "renewable": False},
    )
    wrapped(
        recorder, "wrapped by hand", "POST", "sys/wrapping/wrap", {"für": ["dich"]}, OWN_TTL, data={"für": ["dich"]}
    )
    inner = {"client_token": "a-token-in-a-wrapper", "policies": ["app", "default"], "metadata": {"a": "b"}}
    body = {"id": inner["client_token"], "policies": ["app"], "meta": {"a": "b"}}
    wrapped(recorder, "wrapped token", "POST", "auth/token/create", body, answer={"auth": inner})
    path, credentials = "auth/approle/role/app/custom-secret-id", {"secret_id": "a secret id in a wrapper"}
    wrapped(recorder, "wrapped secret id", "POST", path, credentials, data=credentials)
    later(recorder, "was wrapped", "approle/login", {"role_id": "id of app", **credentials}, 200)
    wrapped(recorder, "wrapped with a status", "POST", "auth/team/strict/tidy/secret-id", status=202)
    wrapped(recorder, "wrapped for an old client", "GET", "plain/after methods")
    recorder.ask("GET cubbyhole/response", by="wrapped for an old client", last=True)
    wrapped(recorder, "wrapped, and left", "GET", "auth/approle/role/app")
    recorder.ask(
        "POST sys/wrapping/lookup", body={"token": recorder.tokens["wrapped, and left"]}, of=" (wrapped, and left)"
    )
    gone = {
        name: wrapped(recorder, name, "LIST", "plain/")
        for name in ("rewrapped away", "unwrapped", "wrapped and revoked")
    }
    gone["wrapped and expired"] = wrapped(recorder, "wrapped and expired", "GET", "plain/app", ttl="1s")
    info = recorder.put("sys/wrapping/rewrap", {"token": recorder.tokens["rewrapped away"]}).json["wrap_info"]
    recorder.tokens["rewrapped"] = info["token"]
    _unwrapped(recorder, "rewrapped", info, data=recorder.put("sys/wrapping/unwrap", by="unwrapped").data)
    recorder.put("auth/token/revoke-accessor", {"accessor": gone["wrapped and revoked"]["accessor"]})
    ended = gone["wrapped and expired"]["accessor"]
    wait_for(
        lambda: ended not in recorder.put("auth/token/accessors", method="LIST").data["keys"], "expired tokens must go"
    )
    for name in gone:
        recorder.ask("POST sys/wrapping/unwrap", 400, by=name)
    recorder.put("sys/policies/acl/wrapped-only", {"policy": WRAPPED_ONLY})
    recorder.token("wrapped only", policies=["wrapped-only"], ttl=LONG)
    recorder.ask("GET plain/app", 403, by="wrapped only")
    for ttl, status in (("10s", 403), ("10m", 200), ("2h", 403)):
        recorder.ask(
            "GET plain/app", status, by="wrapped only", headers={"X-Vault-Wrap-TTL": ttl}, of=f" (for {ttl})", last=True
        )
    recorder.ask("GET sys/policies/acl/default")


def _audit(recorder: QuestionRecorder) -> None:
    """Enable devices without a file, because every later check would write to a stored path."""
    options = {
        "file_path": "stdout",
        "prefix": "enabled ",
        "hmac_accessor": "false",
        "elide_list_responses": "true",
        "format": "json",
    }
    recorder.put("sys/audit/team/enabled", {"type": "file", "description": "by the API", "options": options})
    options = {"file_path": "discard", "log_raw": "true", "mode": "0640", "skip_test": "true"}
    recorder.put("sys/audit/local", {"type": "file", "local": True, "options": options})
    recorder.put("sys/audit/disabled", {"type": "file", "options": {"file_path": "discard"}})
    recorder.put("sys/audit/disabled", method="DELETE")
    recorder.ask("GET sys/audit")
    recorder.ask("POST sys/audit-hash/disabled", 400, body={"input": "Grüße"})
    recorder.ask("DELETE sys/audit/declared", 400, last=True)
    for name, hashed in (("X-Clear", False), ("X-Hashed", True), ("X-Removed", True)):
        recorder.put(f"sys/config/auditing/request-headers/{name}", {"hmac": hashed})
    recorder.put("sys/config/auditing/request-headers/X-Removed", method="DELETE")
    recorder.ask("GET sys/config/auditing/request-headers")
    recorder.put(
        "sys/mounts/plain/tune", {"audit_non_hmac_request_keys": ["asker"], "audit_non_hmac_response_keys": ["owner"]}
    )
    recorder.ask("GET sys/mounts/plain/tune")
    recorder.put("plain/audited", {"owner": "in-clear", "password": "to-be-hashed"})
    logged = []
    for device in ("declared", "team/enabled", "local"):
        recorder.ask(f"POST sys/audit-hash/{device}", body={"input": "Grüße"})
    for device in ("declared", "team/enabled"):
        hashes = [
            recorder.put(f"sys/audit-hash/{device}", {"input": text}).data["hash"]
            for text in ("to-be-hashed", "a-header")
        ]
        texts = "".join(f"(?=.*{text})" for text in (*hashes, "in-clear", "as-it-is"))
        logged.append(f"^{re.escape(device.rpartition('/')[2])} {texts}")
    recorder.ask("GET plain/audited", headers={"X-Clear": "as-it-is", "X-Hashed": "a-header"}, logged=logged)
    recorder.ask("DELETE sys/audit/local", 204, last=True)
