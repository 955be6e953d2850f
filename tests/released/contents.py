# SPDX-License-Identifier: GPL-3.0-or-later
"""The secrets, policies and tokens of the data sets, with the requests whose responses must not change."""

from __future__ import annotations

import base64
import json
import re
import time
from typing import Any

from faults import Fault
from servers import Response, Server, digest, wait_for
from sets import response_error

LONG = "1314000h"  # 150 years: what is stored has to be of use for long
CHANGING = frozenset({"ttl"})  # fields of an answer that time changes

NAMES = (
    "with space",
    " leading and trailing ",
    "Grüße/Äpfel & Öl",
    "日本/鍵",
    "emoji-🔑",
    "100%25",
    "a+b=c",
    "semi;colon,comma",
    'quote\'s "double"',
    "back\\slash",
    "UPPER",
    "upper",
    "dots...",
    ".hidden",
    "~user@host:22",
    "hash#mark",
    "*",
    "+",
    "[brackets]{braces}",
    "e\u0301 is not \u00e9",
    "\u00e9 is not e\u0301",
    "a/b/c/d/e/f/g/h/i/j/k/l/m/n/o/p",
    "a",
)
VALUES: dict[str, Any] = {
    "password": "correct horse battery staple",
    "empty": "",
    "none": None,
    "yes": True,
    "whole": 12345678901234567890,
    "fraction": 1.10,
    "small": 1e-300,
    "list": [1, "two", [3, {"four": None}], []],
    "nested": {"user": {"name": "Jörg", "tags": {}}},
    "": "a field without a name",
    "binary": base64.b64encode(bytes(range(256))).decode(),
    "control": "".join(map(chr, range(32))) + "\x7f\u2028\ufeff\U0001f511",
    "pem": "-----BEGIN TEST-----\n" + "QUJD" * 16 + "\n-----END TEST-----\n",
    "windows": "one\r\ntwo\r\n",
}
POLICIES = {
    "reader": """
        # HCL, with a glob, one segment and an exception
        path "plain/*" { capabilities = ["read", "list"] }
        path "secret/data/+/config" { capabilities = ["read"] }
        path "secret/metadata/*" { capabilities = ["list"] }
        path "plain/many/7" { capabilities = ["deny"] }
        path "secret/data/app" { capabilities = ["read"]  expiration = "2020-01-01T00:00:00Z" }
    """,
    "writer": json.dumps(
        {
            "path": {
                "secret/data/*": {"capabilities": ["create", "update", "read"]},
                "plain/form": {
                    "capabilities": ["create", "update"],
                    "allowed_parameters": {"colour": ["red", "gr*"], "size": []},
                    "denied_parameters": {"size": ["huge"]},
                    "required_parameters": ["colour"],
                },
            }
        }
    ),
    "team/Über-Admins": 'path "secret/*" { policy = "write" }\npath "sys/seal" { capabilities = ["update", "sudo"] }',
    "templated": """
        path "secret/data/{{identity.entity.id}}/*" { capabilities = ["read"] }
        path "plain/app" { capabilities = ["read"] }
    """,
    "pages": 'path "plain/many/" { capabilities = ["list"]  pagination_limit = 3 }',
}


class QuestionRecorder:
    """A client with the root token, which collects the questions for a manifest. `tokens` has the tokens by name."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.tokens = {"root": server.token}
        self.questions: list[dict[str, Any]] = []

    def put(self, path: str, body: Any = None, by: str = "root", method: str = "POST") -> Response:
        """Send a write, which must succeed."""
        return self.server.require(method, path, body, self.tokens[by])

    def ask(
        self, ask: str, status: int = 200, by: str = "root", body: Any = None, data: Any = None, **extra: Any
    ) -> None:
        """Add a question. `data` is what its response must contain.

        Further options are `last` for a request that changes something, `of` to tell it from similar ones, `fields` to
        keep only these of the response, `headers`, and those that the comparisons in sets.py read.
        """
        self.questions.append({"by": by, "ask": ask, "body": body, "status": status, "data": data, **extra})

    def token(self, name: str, how: str = "create", by: str = "root", **body: Any) -> dict[str, Any]:
        """Create a token, and add questions that look it up by its ID and by its accessor."""
        auth: dict[str, Any] = self.put(f"auth/token/{how}", body, by).json["auth"]
        self.tokens[name] = auth["client_token"]
        self.ask("POST auth/token/lookup", body={"token": self.tokens[name]})
        self.ask("POST auth/token/lookup-accessor", body={"accessor": auth["accessor"]})
        return auth

    def answered(self) -> list[dict[str, Any]]:
        """Return the questions with their current responses. Raise Fault if one differs from what was written."""
        completed, wrong = [], []
        for pending in self.questions:
            question = {key: value for key, value in pending.items() if value is not None and key != "fields"}
            if "last" not in question:
                method, _, path = question["ask"].partition(" ")
                response = self.server.ask(
                    method, path, question.get("body"), self.tokens[question["by"]], question.get("headers")
                )
                data, written = digest(response.data), question.get("data")
                if fault := response_error({**question, "data": None}, response):
                    wrong.append(f"{question}: {fault}: {response.body[:300]!r}")
                if written is not None and data != as_read(written):
                    wrong.append(
                        f"{question['ask'][:80]}: {str(written)[:300]} was written, and {str(data)[:300]} is read"
                    )
                if isinstance(data, dict):
                    data = {key: data[key] for key in pending.get("fields", data) if key not in CHANGING}
                if data is not None:
                    question["data"] = data
            completed.append(
                {**question, "ask": re.sub("x{400,}", lambda long: f"<{len(long[0])} x>", question["ask"])}
            )
        if wrong:
            raise Fault("\n".join(wrong))
        return completed


def as_read(written: Any) -> Any:
    """Return a written value in the form that a manifest stores."""
    return digest(json.loads(json.dumps(written), parse_float=lambda text: f"number {text}"))


def fill(recorder: QuestionRecorder, longest: int, largest: int) -> None:
    """Write what every storage can hold. `longest` is the length of a name, and `largest` that of a value."""
    _version_1(recorder, longest, largest)
    _version_2(recorder)
    _mounts(recorder)
    _policies(recorder)
    _tokens(recorder)


def _version_1(recorder: QuestionRecorder, longest: int, largest: int) -> None:
    recorder.put(
        "sys/mounts/plain",
        {"type": "kv", "description": "Für alle", "config": {"default_lease_ttl": "1h", "max_lease_ttl": "48h"}},
    )
    secrets = {name: {"name": name} for name in NAMES}
    secrets |= {
        "app": VALUES,
        "x" * longest: {"long": "name"},
        "large": {"text": ("Ein langer Text. " * (largest // 17 + 1))[:largest]},
    }
    for name, secret in secrets.items():
        recorder.put(f"plain/{name}", secret)
        recorder.ask(f"GET plain/{name}", data=secret)
    for number in range(40):
        recorder.put(f"plain/many/{number}", {"number": number})
    recorder.ask("GET plain/many/39", data={"number": 39})
    recorder.put("plain/form", {"colour": "green"})
    recorder.put("plain/deleted", {"a": 1})
    recorder.put("plain/deleted", method="DELETE")
    recorder.ask("GET plain/deleted", 404)
    for folder in ("", "many/", "Grüße/"):
        recorder.ask(f"LIST plain/{folder}")
    recorder.ask("LIST plain/deleted", 404)


def _version_2(recorder: QuestionRecorder) -> None:
    recorder.put("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}})
    _until(recorder, "secret/config")
    for number in range(1, 13):  # the oldest two make room
        recorder.put("secret/data/app", {"data": {"version": number}, "options": {"cas": number - 1}})
    for number, status in ((12, 200), (3, 200), (2, 404)):
        recorder.ask(f"GET secret/data/app?version={number}", status)
    recorder.put("secret/data/team/config", {"data": VALUES})
    recorder.put("secret/data/team/config", {"data": {"password": "new", "nested": {"deep": {"er": 1}}}})
    recorder.ask("GET secret/subkeys/team/config")
    for name in ("deleted", "back", "destroyed", "Grüße und Küsse"):
        recorder.put(f"secret/data/{name}", {"data": {"n": 1}})
        recorder.put(f"secret/data/{name}", {"data": {"n": 2}})
    recorder.put("secret/data/deleted", method="DELETE")
    recorder.put("secret/delete/back", {"versions": [1, 2]})
    recorder.put("secret/undelete/back", {"versions": [2]})
    recorder.put("secret/destroy/destroyed", {"versions": [1]})
    for name, first, second in (
        ("deleted", 200, 404),
        ("back", 404, 200),
        ("destroyed", 404, 200),
        ("Grüße und Küsse", 200, 200),
    ):
        recorder.ask(f"GET secret/data/{name}?version=1", first)
        recorder.ask(f"GET secret/data/{name}", second)
    custom = {f"key-{number}": "Wert " * number for number in range(1, 21)}
    recorder.put("secret/metadata/described", {"custom_metadata": custom, "max_versions": 2, "cas_required": True})
    recorder.ask("POST secret/data/described", 400, body={"data": {"without": "cas"}})
    recorder.put("secret/metadata/short", {"delete_version_after": "1s"})
    recorder.put("secret/data/short", {"data": {"lives": "a second"}})
    recorder.put("secret/metadata/late", {"delete_version_after": LONG})
    recorder.put("secret/data/late", {"data": {"lives": "long"}})
    time.sleep(1.1)
    recorder.ask("GET secret/data/short", 404)
    recorder.ask("GET secret/data/late", data=None)
    recorder.put("secret/data/forgotten", {"data": {"a": 1}})
    recorder.put("secret/metadata/forgotten", method="DELETE")
    recorder.ask("GET secret/metadata/forgotten", 404)
    for name in ("app", "team/config", "deleted", "back", "destroyed", "described", "short", "late", "Grüße und Küsse"):
        recorder.ask(f"GET secret/metadata/{name}")
    recorder.ask("LIST secret/metadata/")


def _mounts(recorder: QuestionRecorder) -> None:
    strict = {"type": "kv-v2", "description": "with settings", "local": True, "seal_wrap": True}
    recorder.put(
        "sys/mounts/team/strict", {**strict, "config": {"listing_visibility": "unauth", "max_lease_ttl": "100h"}}
    )
    _until(recorder, "team/strict/config")
    recorder.put("team/strict/config", {"max_versions": 3, "cas_required": True, "delete_version_after": "87600h"})
    recorder.ask("GET team/strict/config")
    recorder.put("team/strict/data/a", {"data": {"a": 1}, "options": {"cas": 0}})
    recorder.ask("GET team/strict/data/a")
    recorder.ask("POST team/strict/data/a", 400, body={"data": {"a": 2}})
    recorder.put(
        "sys/mounts/team/strict/tune", {"description": "tuned", "passthrough_request_headers": ["X-One", "X-Two"]}
    )
    recorder.put("sys/mounts/away", {"type": "kv"})
    recorder.put("away/a", {"a": 1})
    recorder.put("sys/mounts/away", method="DELETE")
    recorder.ask("GET away/a", 404)
    recorder.ask("GET sys/mounts")
    recorder.ask("GET sys/mounts/team/strict/tune")


def _policies(recorder: QuestionRecorder) -> None:
    for name, text in POLICIES.items():
        recorder.put(f"sys/policies/acl/{name}", {"policy": text})
        recorder.ask(f"GET sys/policies/acl/{name}")
    recorder.put(
        "sys/policies/acl/encoded",
        {"policy": base64.b64encode(b'path "plain/app" { capabilities = ["read"] }').decode()},
    )
    recorder.put("sys/policies/acl/careful", {"policy": 'path "x" {}', "cas_required": True, "cas": -1})
    recorder.ask("POST sys/policies/acl/careful", 400, body={"policy": 'path "y" {}'})
    recorder.put("sys/policies/acl/removed", {"policy": 'path "plain/*" { capabilities = ["read"] }'})
    default = recorder.put("sys/policies/acl/default", method="GET").data["policy"]
    recorder.put("sys/policies/acl/default", {"policy": default + '\npath "plain/UPPER" { capabilities = ["read"] }\n'})
    for name in ("encoded", "careful", "default"):
        recorder.ask(f"GET sys/policies/acl/{name}")


def _tokens(recorder: QuestionRecorder) -> None:
    """Create tokens of every type, and record what each may read."""
    recorder.token("reader", policies=["reader"], ttl=LONG, display_name="Leser", meta={"team": "Küche"})
    recorder.token("writer", "create-orphan", policies=["writer", "templated"], ttl=LONG, renewable=False)
    recorder.token("periodic", policies=["pages", "encoded"], period=LONG)
    recorder.token("custom", id="a-token-of-my-own", policies=["team/über-admins"], ttl=LONG, no_default_policy=True)
    recorder.token("parent", policies=["reader", "parent"], explicit_max_ttl=LONG, ttl="876000h")
    recorder.put("sys/policies/acl/parent", {"policy": 'path "auth/token/create" { capabilities = ["update"] }'})
    recorder.token("child", by="parent", policies=["reader"], ttl="700000h")
    recorder.token("second root", policies=["root"])
    recorder.token("limited", policies=["reader"], num_uses=5, ttl=LONG)
    for _ in range(2):
        recorder.put("plain/app", by="limited", method="GET")
    recorder.put("auth/token/renew", {"token": recorder.tokens["reader"], "increment": "1000000h"})
    gone = {
        "used up": {"num_uses": 1},
        "expired": {"ttl": "1s"},
        "revoked": {},
        "without policy": {"policies": ["removed"]},
    }
    accessors = {}
    for name, body in gone.items():
        auth = recorder.put("auth/token/create", {"policies": ["reader"], "ttl": LONG, **body}).json["auth"]
        recorder.tokens[name], accessors[name] = auth["client_token"], auth["accessor"]
        recorder.ask("GET plain/app", 403, by=name)
    recorder.tokens["gone parent"] = recorder.put("auth/token/create", {"policies": ["root"]}).json["auth"][
        "client_token"
    ]
    recorder.token("left behind", by="gone parent", policies=["reader"], ttl=LONG)
    recorder.put("auth/token/revoke-orphan", {"token": recorder.tokens["gone parent"]})
    recorder.ask("GET plain/app", 403, by="gone parent")
    recorder.ask("GET plain/app", by="left behind")
    recorder.put("plain/app", by="used up", method="GET")
    recorder.put("auth/token/revoke", {"token": recorder.tokens["revoked"]})
    recorder.put("sys/policies/acl/removed", method="DELETE")
    # An expired token is removed a moment after its time.
    wait_for(
        lambda: accessors["expired"] not in recorder.put("auth/token/accessors", method="LIST").data["keys"],
        "expired tokens must go",
    )
    for name in ("root", "reader", "child"):
        recorder.put("cubbyhole/mine/Schlüssel", {"of": name}, by=name)
        recorder.ask("GET cubbyhole/mine/Schlüssel", by=name, data={"of": name})
    recorder.ask("GET cubbyhole/mine/Schlüssel", 404, by="writer")
    for by, ask, status, body in (
        ("reader", "GET plain/app", 200, None),
        ("reader", "GET plain/many/7", 403, None),
        ("reader", "GET secret/data/team/config", 200, None),
        ("reader", "GET secret/data/app", 403, None),
        ("reader", "POST plain/app", 403, {"a": 1}),
        ("reader", "GET plain/UPPER", 200, None),
        ("writer", "GET secret/data/app", 200, None),
        ("writer", "GET plain/app", 200, None),
        ("writer", "POST plain/form", 403, {"colour": "blue"}),
        ("writer", "POST plain/form", 403, {"colour": "green", "size": "huge"}),
        ("writer", "POST plain/form", 403, {"size": "small"}),
        ("writer", "POST plain/form", 204, {"colour": "green", "size": "small"}),
        ("periodic", "LIST plain/many/", 200, None),
        ("periodic", "GET plain/app", 200, None),
        ("custom", "GET plain/app", 403, None),
        ("custom", "GET secret/data/back", 200, None),
        ("child", "GET plain/app", 200, None),
        ("second root", "GET sys/policies/acl/reader", 200, None),
    ):
        recorder.ask(ask, status, by=by, body=body)
    recorder.ask("LIST sys/policies/acl")
    recorder.ask("LIST auth/token/accessors")
    # At the very end, for they change what is there.
    for status in (200, 200, 200, 403):
        recorder.ask("GET plain/app", status, by="limited", last=True)
    recorder.ask("POST auth/token/renew-self", 200, by="periodic", last=True)
    recorder.ask("POST auth/token/revoke", 204, body={"token": recorder.tokens["parent"]}, last=True)
    recorder.ask("GET plain/app", 403, by="child", last=True)


def _until(recorder: QuestionRecorder, path: str) -> None:
    """Wait until a new KV version 2 mount is ready."""
    while recorder.server.ask("GET", path).status != 200:
        time.sleep(0.05)
