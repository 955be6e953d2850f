# SPDX-License-Identifier: GPL-3.0-or-later
"""A comparison of who may read what in holdfast and in OpenBao or Vault, after each step of random changes.

The steps write and delete entities, groups, aliases, policies and token roles. Set ACCESS_SEEDS to try more sequences.
"""

from __future__ import annotations

import os
import random
import typing as t

import pytest
import requests

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: access is not compared", allow_module_level=True
    )


from framework.single_server import HOLDFAST, SingleServer

pytestmark = pytest.mark.gate

ENTITIES, GROUPS, POLICIES, ROLES = (
    ["ann", "bob", "cy"],
    ["g1", "g2", "g3", "g4"],
    ["p1", "p2", "p3", "p4"],
    ["r1", "r2"],
)
FOLDERS = ["ann", "bob", "g1", "shared"]
# No value of a template has a slash or a wildcard: docs/compatibility.md lists that as `template-values`.
TEMPLATES = ["entity.name", "entity.metadata.home", "groups.names.g1.name", "groups.names.g2.metadata.home"]
RULE_PATHS = ["kv/*", "kv/+/a", "kv/shared/a", *(f"kv/{name}/*" for name in FOLDERS)]
RULE_PATHS += ["kv/{{identity." + name + "}}/*" for name in TEMPLATES]
STEPS, TOKENS = 150, 6


class Ids(t.NamedTuple):
    """The IDs of these entities or groups, which differ between the servers."""

    kind: str
    names: list[str]


class Side:
    """One server, with the tokens that it has issued."""

    def __init__(self, server: SingleServer) -> None:
        self.server, self.session, self.tokens = server, requests.Session(), []
        self.session.trust_env = False
        self.call("POST", "sys/mounts/kv", {"type": "kv"}).raise_for_status()
        for folder in FOLDERS:
            self.call("POST", f"kv/{folder}/a", {"v": 1}).raise_for_status()
        self.accessor = self.call("GET", "sys/auth").json()["data"]["token/"]["accessor"]

    def call(self, method: str, path: str, body: object = None, token: str = "") -> requests.Response:
        headers = {"X-Vault-Token": token or self.server.token}
        return self.session.request(method, f"{self.server.url}/v1/{path}", json=body, headers=headers, timeout=60)

    def found(self, kind: str, name: str) -> dict[str, t.Any]:
        response = self.call("GET", f"identity/{kind}/name/{name}")
        return response.json()["data"] if response.ok else {}

    def resolved(self, value: t.Any) -> t.Any:
        return (
            [found["id"] for name in value.names if (found := self.found(value.kind, name))]
            if isinstance(value, Ids)
            else value
        )

    def apply(self, method: str, path: str, body: dict[str, t.Any]) -> bool:
        """Carry out one step, and return whether the server accepted it."""
        if path == "alias":  # Give an entity the alias of its name, or take its alias away.
            entity = self.found("entity", body["name"])
            if method == "DELETE" or not entity:
                return all(
                    self.call("DELETE", f"identity/entity-alias/id/{alias['id']}").ok
                    for alias in entity.get("aliases") or ()
                )
            return self.call(
                "POST", "identity/entity-alias", {**body, "mount_accessor": self.accessor, "canonical_id": entity["id"]}
            ).ok
        response = self.call(method, path, {name: self.resolved(value) for name, value in body.items()})
        if response.ok and path.startswith("auth/token/create"):
            self.tokens = [*self.tokens, response.json()["auth"]["client_token"]][-TOKENS:]
        return response.ok

    def access(self) -> list[list[str]]:
        return [
            [folder for folder in FOLDERS if self.call("GET", f"kv/{folder}/a", token=token).ok]
            for token in self.tokens
        ]


def step(draw: random.Random) -> tuple[str, str, dict[str, t.Any]]:
    """Return a random request."""

    def some(names: list[str]) -> list[str]:
        return draw.sample(names, draw.choice([0, 1, 1, 2]))

    def fields(**choices: t.Any) -> dict[str, t.Any]:
        return {name: None if draw.random() < 0.12 else value for name, value in choices.items() if draw.random() < 0.6}

    entity, role, method = draw.choice(ENTITIES), draw.choice(ROLES), "DELETE" if draw.random() < 0.1 else "POST"
    shared = {"policies": some(POLICIES), "metadata": {"home": draw.choice(FOLDERS)}}
    members = {"member_entity_ids": Ids("entity", some(ENTITIES)), "member_group_ids": Ids("group", some(GROUPS)[:1])}
    rules = [
        f'path "{path}" {{ capabilities = ["{draw.choice(["read"] * 3 + ["deny"])}"] }}'
        for path in draw.sample(RULE_PATHS, 2)
    ]
    limits = fields(
        allowed_policies=some(POLICIES),
        disallowed_policies=some(POLICIES)[:1],
        allowed_policies_glob=some(["p*", "*1"]),
    )
    token = {
        "policies": some(POLICIES) or ["default"],
        "ttl": "1h",
        **({"entity_alias": entity} if draw.random() < 0.9 else {}),
    }
    choices = [
        (method, f"identity/entity/name/{entity}", fields(**shared, disabled=draw.random() < 0.15)),
        *[(method, f"identity/group/name/{draw.choice(GROUPS)}", fields(**shared, **members))] * 2,
        (method, "alias", {"name": entity}),
        (method, f"sys/policies/acl/{draw.choice(POLICIES)}", {"policy": "\n".join(rules)}),
        (
            method,
            f"auth/token/roles/{role}",
            {**limits, "allowed_entity_aliases": draw.choice([["*"], ["*"], ENTITIES[:2], None])},
        ),
        ("POST", f"auth/token/create/{role}", token),
    ]
    return (
        ("POST", f"sys/leases/revoke-prefix/auth/token/create/{role}", {})
        if draw.random() < 0.01
        else draw.choice(choices)
    )


@pytest.mark.parametrize("seed", range(int(os.environ.get("ACCESS_SEEDS", "1"))))
def test_the_same_changes_give_the_same_access(tmp_path, seed):
    draw, granted = random.Random(seed), 0
    start = [("POST", path, {"name": name}) for name in ENTITIES for path in ("identity/entity", "alias")]
    start += [("POST", f"auth/token/roles/{name}", {"allowed_entity_aliases": ["*"]}) for name in ROLES]
    history = []
    with (
        SingleServer(HOLDFAST, tmp_path / "own") as own,
        SingleServer(os.environ["BAO_BIN"], tmp_path / "other") as other,
    ):
        sides = Side(own), Side(other)
        for request in [*start, *(step(draw) for _step in range(STEPS))]:
            history.append(request)
            ours, theirs = ((side.apply(*request), side.access()) for side in sides)
            assert ours == theirs, "\n".join(map(str, history))
            granted += any(ours[1])
    assert granted, "no token could ever read anything"
