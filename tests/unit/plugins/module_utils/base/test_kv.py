# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules for KV mounts, and how the drill applies them."""

from __future__ import annotations

import time
from unittest import mock

import pytest
from framework.fake_api import FakeApi

from ansible_collections.holdfast.raft.plugins.module_utils._base import kv
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, NotFound, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.contents import Reader

PAST, FUTURE = "2001-09-09T01:46:40.5Z", "2099-01-01T00:00:00Z"


class OneSecret(FakeApi):
    """The API of a server with one KV version 2 secret, which has one version."""

    def __init__(self, deletion_time, readable=True, listed=True, errors=()):
        version = {"deletion_time": deletion_time, "destroyed": False}
        self.errors = list(errors)
        self.data = {
            "sys/mounts": {"kv/": {"type": "kv", "options": {"version": "2"}}},
            "sys/auth": {},
            "kv/metadata/app": {"versions": {"1": version}},
            **({"kv/metadata/?list=true": {"keys": ["app"]}} if listed else {}),
            **({"kv/data/app?version=1": {"data": {"key": "value"}, "metadata": version}} if readable else {}),
        }

    def request(self, _method, path):
        if path.startswith("kv/") and self.errors:
            raise self.errors.pop()
        if path not in self.data:
            raise NotFound("404", 404, path)
        return {"data": self.data[path]}


def read(*args, **options):
    return Reader(OneSecret(*args, **options)).read()


@pytest.mark.parametrize("deletion_time", ["", FUTURE])
def test_the_drill_fails_if_a_version_is_missing_before_its_deletion_time(deletion_time):
    with pytest.raises(NotFound, match="kv/data/app cannot be read"):
        read(deletion_time, readable=False)


def test_the_drill_skips_a_deleted_version():
    assert read(PAST, readable=False).secrets == 0


@pytest.mark.parametrize(
    "later", [{"deletion_time": FUTURE, "listed": False}, {"deletion_time": PAST, "readable": False}]
)
def test_a_rehearsal_fails_if_a_version_is_lost_before_its_deletion_time(later):
    with pytest.raises(RaftError, match=r"differ: kv/app \(version 1\)"):
        read(FUTURE).check_kept_in(read(**later))


def test_a_version_may_expire_during_a_rehearsal(monkeypatch):
    before = read(FUTURE)
    assert before.secrets == 1
    monkeypatch.setattr(time, "time", lambda: 5e9)
    before.check_kept_in(read(FUTURE, readable=False))


@pytest.mark.parametrize(
    ("deletion_time", "deleted"),
    [
        ("", False),
        (None, False),
        ("0001-01-01T00:00:00Z", False),  # Go's zero time
        ("soon", False),
        ("2001-09-09T01:46:39.999999999Z", True),
        ("2001-09-09T01:46:42Z", True),
        ("2001-09-09T01:46:43Z", False),
        ("2001-09-09T03:46:40+02:00", True),
        ("2001-09-09T01:46:40-02:00", False),
    ],
)
def test_only_a_time_that_has_passed_excuses_a_missing_version(deletion_time, deleted):
    assert kv.is_due(kv.deletion_time({"deletion_time": deletion_time}), now=1e9) is deleted


@pytest.mark.parametrize(
    ("mount", "version"),
    [
        ({"type": "kv", "options": {"version": "2"}}, 2),
        ({"type": "kv", "options": {"version": 2}}, 2),
        ({"type": "kv", "options": {"version": "1"}}, 1),
        ({"type": "kv", "options": None}, 1),
        ({"type": "generic"}, 1),
        ({"type": "cubbyhole"}, 1),
        ({"type": "pki", "options": {"version": "2"}}, 0),
        ({}, 0),
    ],
)
def test_the_version_of_a_mount(mount, version):
    assert kv.version(mount) == version


@pytest.mark.parametrize(
    ("path", "quoted"),
    [
        ("kv/a b?c#d%", "kv/a%20b%3Fc%23d%25"),
        ("kv/ü/", "kv/%C3%BC/"),
        ("kv/me@host:1", "kv/me@host:1"),
        ("kv//a", "kv/%2Fa"),
        ("kv///a", "kv/%2F/a"),
    ],
)
def test_a_path_is_quoted(path, quoted):
    assert kv.quoted(path) == quoted


def error(status, text):
    return ApiError(text, status, "kv/", [text])


UPGRADING = error(
    400, "Upgrading from non-versioned to versioned data. This backend will be unavailable for a brief period"
)
WAITING = error(
    400, "Waiting for the primary to upgrade from non-versioned to versioned data. This backend will be unavailable"
)
RATE_LIMIT = error(429, 'request path "kv/metadata/": rate limit quota exceeded')


@pytest.mark.parametrize("temporary", [UPGRADING, WAITING, RATE_LIMIT])
def test_the_drill_waits_for_an_upgrade_and_a_rate_limit(temporary):
    assert read("", errors=[temporary, temporary]).secrets == 1


@pytest.mark.parametrize(
    ("raised", "timeout"), [(RATE_LIMIT, 60), (error(404, 'no handler for route "upgrading/app"'), 60), (UPGRADING, 0)]
)
def test_other_errors_and_the_timeout_end_the_wait(raised, timeout):
    server = OneSecret("", errors=[raised])
    with pytest.raises(ApiError) as caught:
        kv.retry(lambda: server.request("GET", "kv/metadata/app"), timeout)
    assert caught.value is raised


@pytest.mark.parametrize(
    ("current", "targets"), [(1, ["kv/data/app"]), (2, ["kv/data/app", "kv/metadata/app", "kv/data/app?version=1"])]
)
def test_the_drill_reads_each_version_once(current, targets):
    server = OneSecret("")
    server.data["kv/data/app"] = {"data": {"key": "new"}, "metadata": {"version": current}}
    server.data["kv/metadata/app"]["versions"][str(current)] = {}
    server.request = mock.Mock(wraps=server.request)
    assert len(Reader(server).read().hashes) == current
    assert [call.args[1] for call in server.request.call_args_list if "/app" in call.args[1]] == targets
