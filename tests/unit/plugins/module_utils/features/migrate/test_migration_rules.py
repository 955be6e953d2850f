# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules of the proof of a move: what counts as equal, what a report excuses, and what an error status means."""

from __future__ import annotations

import contextlib
import json
import pathlib
import ssl
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.reader import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import record
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.check import unknown_to_openbao
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.comparison import Comparison, Expected
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.inventory import Survey, sample_paths
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.record import Hasher, Inventory, Item
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub, Request, server_context

HASHER, NOW = Hasher("key"), 1000
TOKEN = Item("token", "acc", {"policies": "1"}, owner="auth/github/login")
USER = Item("user", "auth/userpass/users/bob", {})
SECRET = Item("secret", "kv/a", {"value of version 1": "1"})
PERIODIC = Item("token role", "auth/token/roles/nomad", {"token_period": "72"})
WITH_OLD_NAME = PERIODIC._replace(fields={"period": "72", "token_period": "72"})


def left(name: str, accepted: bool = True) -> dict[str, t.Any]:
    return {"left_behind": [{"name": name, "accepted": accepted}]}


@pytest.mark.parametrize(
    ("old", "new", "report", "equal"),
    [
        (TOKEN, None, {}, False),
        (None, TOKEN, {}, False),
        (TOKEN._replace(expires={"": NOW - 1}), None, {}, True),
        (TOKEN._replace(expires={"": NOW + 60}), None, {}, False),
        (TOKEN, None, {"kept_tokens": []}, True),
        (TOKEN, None, {"kept_tokens": ["acc"]}, False),
        (TOKEN, TOKEN, {"kept_tokens": []}, False),
        (TOKEN, None, left("auth/github/"), True),
        (TOKEN, None, left("auth/github/", accepted=False), False),
        (USER, None, {"log_in_again": [{"name": USER.name}]}, True),
        (USER, USER, {"log_in_again": [{"name": USER.name}]}, False),
        (SECRET, None, left("k/"), False),
        (SECRET, None, left("k"), False),
        (SECRET, None, left("kv/"), True),
        (Item("quota", "sys/quotas/rate-limit/a", {}), None, {}, True),
        (Item("audit device", "sys/audit/file/", {}), None, {}, False),
        (None, Item("mount", "agent-registry/", {}), {}, False),
        (USER._replace(owner="mfa"), None, left("mfa"), True),
        (SECRET, SECRET._replace(fields={"value of version 1": "2"}), {}, False),
        (SECRET._replace(expires={"value of version 1": NOW - 1}), SECRET._replace(fields={}), {}, True),
        (SECRET._replace(expires={"value of version 1": NOW + 60}), SECRET._replace(fields={}), {}, False),
        (USER._replace(fields={"alias_metadata": "1"}), USER, {}, False),
        (USER._replace(fields={"alias_metadata": "1"}), USER, {"accepted": [f"{USER.name}:alias_metadata"]}, True),
        (USER._replace(fields={"token_bound_cidrs": "1"}), USER, {}, False),
        (WITH_OLD_NAME, PERIODIC, {}, True),
        (PERIODIC, WITH_OLD_NAME, {}, True),
        (WITH_OLD_NAME._replace(fields={"period": "1", "token_period": "72"}), PERIODIC, {}, False),
        (WITH_OLD_NAME, PERIODIC._replace(fields={}), {}, False),
        (Item("policy", "sys/policies/acl/default", {"text": "1"}), None, {"replaced_policies": ["default"]}, False),
    ],
)
def test_what_is_a_difference(old: Item | None, new: Item | None, report: dict[str, t.Any], equal: bool) -> None:
    before, after = (
        Inventory(product, "", items=[item] if item else []) for product, item in (("vault", old), ("holdfast", new))
    )
    assert len(Comparison(before, after, Expected.of(report), NOW).differences) == (not equal)


def test_an_inventory_with_only_the_names_of_namespaces_still_proves_a_move() -> None:
    pay = Item("namespace", "pay/", {}, owner="namespaces")
    token = TOKEN._replace(owner="pay/auth/approle/login", created=NOW)
    contents = [pay._replace(name="pay/eu/"), SECRET._replace(name="pay/kv/a"), token]
    new = Inventory("openbao", "", items=[pay, SECRET, *contents])
    old = Inventory("openbao", "", items=[pay], settings_only=["pay/"], busy_since=NOW, ended=NOW)
    comparison = Comparison(old, new, Expected(), NOW)
    assert [entry["name"] for entry in comparison.differences] == [SECRET.name]
    assert comparison.stale_tokens == []

    whole = Inventory("openbao", "", items=[pay])
    assert len(Comparison(whole, new, Expected(), NOW).differences) == 4


@pytest.mark.parametrize(
    ("old", "new", "equal"),
    [
        ("2026-01-01T00:00:00.999999999Z", "2026-01-01T00:00:01Z", True),
        ("2026-01-01T00:00:00.499999999Z", "2026-01-01T00:00:00.5Z", True),
        ("2026-01-01T01:30:00+01:30", "2025-12-31T23:00:00-01:00", True),
        ("2026-01-01T00:00:00.7Z", "2026-01-01T00:00:01.7Z", False),
        ("0001-01-01T00:00:00Z", "", True),
        (["a", "b"], ["b", "a"], True),
        (None, [], True),
        (1, 0, False),
    ],
)
def test_settings_are_compared_by_meaning(old: object, new: object, equal: bool) -> None:
    assert record.same(*(HASHER.settings("name", {"field": value}).get("field") for value in (old, new))) == equal


def test_a_field_is_ignored_only_between_different_products() -> None:
    before, after = (
        Inventory("openbao", "", items=[item]) for item in (USER._replace(fields={"alias_metadata": "1"}), USER)
    )
    assert len(Comparison(before, after, Expected(), NOW).differences) == 1


def test_policies_are_scanned() -> None:
    assert sample_paths('path "a/+/b*" {}\n# path "c" {}\npath "d/{{identity.entity.id}}" {}') == ["a/x/bx"]
    assert sample_paths('path "sys/seal" {} path "sys/Mounts" {} path "kv/Web/" {}') == ["kv/Web/", "sys/seal"]
    assert sample_paths('{"path": {"a/*": {"capabilities": ["read"]}}}') == ["a/x"]
    policy = (
        'path "subscribe" { /* subscribe_event_types = []\n*/ capabilities = ["read",\n"subscribe"]\n'
        'subscribe_event_types = ["*"] }'
    )
    assert unknown_to_openbao(policy) == [(3, "subscribe"), (4, "subscribe_event_types")]


@pytest.mark.parametrize(
    "content", ["", "[]", '{"format": 1, "items": []}', '{"format": 1, "product": "vault", "items": [["a"']
)
def test_a_damaged_inventory_is_refused(content: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "file").write_text(content)
    with pytest.raises(RaftError, match="is damaged"):
        record.load(str(tmp_path / "file"))


ANSWERS: dict[str, t.Any] = {
    "sys/seal-status": {},
    "sys/health": {},
    "sys/mounts": {"kv/": {"type": "kv", "options": {"version": "2"}}},
    "sys/auth": {},
    "sys/audit": {},
    "sys/policies/acl/": {"keys": []},
    "auth/token/accessors/": {"keys": ["acc"]},
    "auth/token/lookup-accessor": {"path": "auth/token/root"},
    "auth/token/lookup-self": {"policies": ["root"]},
    "kv/config": {},
    "kv/metadata/": {"keys": ["a"]},
    "kv/metadata/a": {"versions": {"1": {}}},
    "kv/data/a": {"data": {"n": "NUMBER"}},
}


class Server:
    """A server with one secret, which answers the paths in `broken` with their status."""

    broken: t.ClassVar[dict[str, int]] = {}
    number = "1"

    def respond(self, request: Request) -> tuple[int, bytes, dict[str, str]]:
        path = request.path[len("/v1/") :].partition("?")[0]
        answer = {"errors": ["a stored value"]} if path in self.broken else {"request_id": "", "data": ANSWERS[path]}
        if path == "sys/seal-status":
            answer = {"sealed": False, "version": "1.21.4"}
        return self.broken.get(path, 200), json.dumps(answer).replace('"NUMBER"', self.number).encode(), {}


@pytest.fixture
def client(tls: pathlib.Path) -> t.Iterator[Client]:
    with HttpStub(Server().respond, server_context(tls)) as stub:
        yield Client(stub.url, Settings(token="t", ca_cert=str(tls / "ca.pem")))


def surveyed(client: Client) -> tuple[Inventory, dict[str, str]]:
    with Reader(client) as reader:
        survey = Survey(reader, HASHER, ["vault"], ())
        return survey.take(), survey.unreadable


@pytest.mark.parametrize("status", [404, 500])
@pytest.mark.parametrize(
    "path", ["kv/metadata/", "kv/metadata/a", "kv/data/a", "auth/token/lookup-accessor", "sys/audit"]
)
@pytest.mark.usefixtures("clock")
def test_an_error_is_not_an_empty_answer(
    client: Client, monkeypatch: pytest.MonkeyPatch, path: str, status: int
) -> None:
    monkeypatch.setattr(Server, "broken", {path: status})
    assert surveyed(client)[1] == {path: f"cannot be read (status {status})"}


@pytest.mark.parametrize(
    ("denial_count", "later_error", "token_count", "is_unreadable"),
    [(2, "invalid accessor", 0, False), (2, "", 1, False), (1000, "", 0, True)],
    ids=["revoked", "readable again", "denied for good"],
)
@pytest.mark.usefixtures("clock")
def test_a_denied_lookup_is_repeated(
    tls: pathlib.Path, denial_count: int, later_error: str, token_count: int, is_unreadable: bool
) -> None:
    lookups = []

    def respond(request: Request) -> tuple[int, bytes, dict[str, str]]:
        if request.path.endswith("lookup-accessor"):
            lookups.append(request)
            if len(lookups) <= denial_count:
                return 403, b'{"errors": ["permission denied"]}', {}
            if later_error:
                return 400, json.dumps({"errors": [later_error]}).encode(), {}
        return Server().respond(request)

    with HttpStub(respond, server_context(tls)) as stub:
        inventory, unreadable = surveyed(Client(stub.url, Settings(token="t", ca_cert=str(tls / "ca.pem"))))
    assert len([item for item in inventory.items if item.name == "acc"]) == token_count
    assert bool(unreadable) is is_unreadable


@pytest.mark.usefixtures("clock")
def test_no_lookup_is_repeated_after_a_lasting_denial(tls: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(ANSWERS, "auth/token/accessors/", {"keys": [f"acc{number:02}" for number in range(100)]})
    monkeypatch.setattr(Server, "broken", {"auth/token/lookup-accessor": 403})
    bodies = []

    def respond(request: Request) -> tuple[int, bytes, dict[str, str]]:
        bodies.append(request.body)
        return Server().respond(request)

    with HttpStub(respond, server_context(tls)) as stub:
        _inventory, unreadable = surveyed(Client(stub.url, Settings(token="t", ca_cert=str(tls / "ca.pem"))))
    assert list(unreadable) == ["auth/token/lookup-accessor"]
    assert len([body for body in bodies if b"acc99" in body]) == 1


def test_every_digit_of_a_secret_counts(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    found = []
    for number in ("0.10000000000000000001", "0.10000000000000000002"):
        monkeypatch.setattr(Server, "number", number)
        found.append(surveyed(client)[0])
    assert [entry["name"] for entry in Comparison(*found, Expected(), NOW).differences] == ["kv/a"]


def test_a_bulk_connection_verifies_the_server(client: Client) -> None:
    ca = client.settings.ca_cert
    with contextlib.closing(client.bulk_connection()) as connection:
        assert connection.request("GET", "sys/health", None).status == 200
    for settings in (Settings(), Settings(ca_cert=ca, tls_server_name="other.test")):
        with pytest.raises(ssl.SSLCertVerificationError):
            Client(client.url, settings).bulk_connection().request("GET", "sys/health", None)


def test_use_proxy_gives_the_same_inventory(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", "*")
    proxied = Client(client.url, Settings(token="t", ca_cert=client.settings.ca_cert, use_proxy=True))
    assert sorted(surveyed(proxied)[0].items) == sorted(surveyed(client)[0].items)


def test_an_inventory_is_read_whole_or_not_at_all(client: Client, tmp_path: pathlib.Path) -> None:
    inventory, path = surveyed(client)[0], tmp_path / "inventory"
    record.save(inventory, str(path))
    lines = path.read_text().splitlines(keepends=True)
    loaded = record.load(str(path))
    assert [item[:3] for item in loaded.items] == [item[:3] for item in inventory.items]
    assert record.unpack(record.pack(inventory)) == loaded
    path.write_text(json.dumps(json.loads("".join(lines))))  # Version 0.4.0 writes one line.
    assert record.load(str(path)) == loaded
    for length in range(len(lines)):
        path.write_text("".join(lines[:length]))
        with pytest.raises(RaftError, match="is damaged"):
            record.load(str(path))
