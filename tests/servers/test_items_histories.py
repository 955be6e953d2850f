# SPDX-License-Identifier: GPL-3.0-or-later
"""The promises of recover_secrets, after random histories of writes, deletions, settings and snapshots.

Each value is a serial number, so the test knows which is newer without the rules of the code under test.
"""

from __future__ import annotations

import dataclasses
import random
import re
from urllib.parse import quote

import pytest
from framework.products import PRODUCTS
from framework.recovered_items import Run
from framework.single_server import SingleServer
from framework.waiting import until

SEEDS = [1, 2, *(pytest.param(seed, marks=pytest.mark.gate) for seed in range(3, 41))]
NAMES = ("db", "pasted", "pasted ", "team/a,b", "team/\u00e4 ?#%", "data/config")
SETTINGS = {"max_versions": (0, 1, 2, 3, 12), "cas_required": (True, False), "delete_version_after": ("0s", "9h")}
SECRET_SETTINGS = {**SETTINGS, "custom_metadata": ({"owner": "a"}, {"team": "b"})}
SMALLEST_POLICY = """
path "kv/data/*" { capabilities = ["read", "create", "update"] }
path "kv/metadata/*" { capabilities = ["read", "create", "update"] }
"""
UNFORESEEN_NOTE = r"; [^;]+ left empty [^;]+ \)$"
EMPTY = 0  # Stands for the serial number of a version without keys.


@dataclasses.dataclass
class Secret:
    """A secret at one moment. `surviving` has the serial numbers of the versions that are not destroyed."""

    current: int = 0
    settings: dict = dataclasses.field(default_factory=dict)
    readable: dict = dataclasses.field(default_factory=dict)
    surviving: dict = dataclasses.field(default_factory=dict)
    created: dict = dataclasses.field(default_factory=dict)

    @property
    def value(self):
        return self.readable.get(self.current)


def path(endpoint, name):
    return f"kv/{endpoint}/all/{quote(name)}"


class History:
    """The users of one mount."""

    def __init__(self, server, seed):
        self.server = server
        self.random = random.Random(seed)
        self.serial = 0
        self.serials_by_creation = {}
        self.replace_mount()

    def replace_mount(self):
        self.server.call("sys/mounts/kv", "DELETE")
        self.server.call("sys/mounts/kv", type="kv-v2")
        until(lambda: self.server.request("PUT", path("data", "anchor"), {"data": {"serial": -1}}).ok)

    def setting(self, choices):
        name = self.random.choice(["max_versions", *choices])
        return {name: self.random.choice(choices[name])}

    def change(self, name, action):
        current = (self.server.read(path("metadata", name)) or {}).get("current_version", 0)
        if action == "write":
            for cas in range(current, current + self.random.choice([1, 1, 1, 2, 3, 11])):
                self.serial += 1
                response = self.server.call(path("data", name), data={"serial": self.serial}, options={"cas": cas})
                self.serials_by_creation[name, response["data"]["created_time"]] = self.serial
        elif action == "configure":
            self.server.call(path("metadata", name), **self.setting(SECRET_SETTINGS))
        elif action == "purge":
            self.server.call(path("metadata", name), "DELETE")
        elif current:
            number = max(1, current - self.random.choice([0, 0, 0, 1, 2]))
            self.server.call(path(action, name), versions=[number])

    def advance(self, last_actions):
        """Change each secret a few times, and then with one of `last_actions`."""
        if self.random.random() < 0.1:
            self.replace_mount()
        self.server.call("kv/config", **self.setting(SETTINGS))
        actions = ["write", "write", "configure", "delete", "undelete", "destroy", "purge"]
        for name in NAMES:
            for action in self.random.choices(actions, k=self.random.randrange(4)):
                self.change(name, action)
            self.change(name, self.random.choice(last_actions))

    def inspect(self, name):
        metadata = self.server.read(path("metadata", name))
        if not metadata:
            return Secret()
        secret = Secret(metadata["current_version"], {field: metadata[field] or None for field in SECRET_SETTINGS})
        for number, record in metadata["versions"].items():
            if record["destroyed"]:
                continue
            creation = (name, record["created_time"])
            if version := self.server.read(f"{path('data', name)}?version={number}"):
                secret.readable[int(number)] = self.serials_by_creation[creation] = version["data"].get("serial", EMPTY)
            secret.surviving[int(number)] = self.serials_by_creation[creation]
            secret.created[int(number)] = record["created_time"]
        return secret

    def state(self):
        return {name: self.inspect(name) for name in NAMES}


def check_nothing_is_lost(saved, before, after):
    assert before.surviving.items() <= after.surviving.items()
    assert before.readable.items() <= after.readable.items()
    if before.settings:
        assert after.settings == before.settings
    last_value = before.surviving[max(before.surviving)] if before.surviving else EMPTY
    if before.value or last_value > (saved.value or EMPTY):
        assert after == before


def check_numbers_keep_their_meaning(saved, before, after, line):
    for number, value in after.readable.items():
        if number <= before.current:
            assert value == before.surviving[number]
        elif value == EMPTY and number not in saved.readable:
            assert "left empty" in line
        elif number <= saved.current:
            assert value == saved.readable[number]
        else:
            assert f"version {saved.current} is now {number}" in line


def check_the_value_is_back(saved, before, after, line, overwrite):
    has_only_saved_versions = before.created.items() <= saved.created.items()
    if overwrite or "(recovered" in line or (before.value is None and has_only_saved_versions):
        assert after.value == saved.value
    elif after.value is None:
        assert "kv undelete" in line or "kv rollback" in line
    if overwrite or not before.settings:
        assert after.settings == saved.settings
    if not before.settings:
        assert saved.readable.items() <= after.readable.items()
    expected_numbers = before.surviving.keys() if before.current else saved.readable.keys()
    if expected_numbers - after.surviving.keys():
        assert "max_versions removes" in line or "max_versions may remove" in line


@pytest.fixture(scope="module", params=PRODUCTS)
def server(request, tmp_path_factory):
    with SingleServer(request.param, tmp_path_factory.mktemp("server")) as product:
        product.call("sys/policies/acl/smallest", policy=SMALLEST_POLICY)
        yield product


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_a_recovery_keeps_its_promises(server, seed):
    history = History(server, seed)
    limited_token = server.call("auth/token/create", policies=["smallest"])["auth"]["client_token"]
    snapshots = []
    for _round in range(3):
        history.advance(["write", "write", "write", "configure"])
        snapshots.append((Run(server, "kv/all/"), history.state()))
        history.advance(["delete", "destroy", "purge"])
        run, saved = history.random.choice([*snapshots, snapshots[-1]])
        overwrite = history.random.random() < 0.25
        token = history.random.choice([server.token, limited_token])

        before = history.state()
        preview = run(overwrite, token, check=True)
        lines = run(overwrite, token)
        after = history.state()
        for planned, done in zip(preview, lines, strict=True):
            # OpenBao and Vault do not say in advance whether a token may destroy a name with a final space.
            reported = re.sub(UNFORESEEN_NOTE, ")", done) if "left empty" not in planned else done
            assert planned.replace("would be recovered", "recovered") == reported
        assert "would be recovered" not in str(run(overwrite, token, check=True))
        for name in NAMES:
            line = "".join(line for line in lines if f": kv/all/{name} (" in line)
            states = (saved[name], before[name], after[name])
            print(repr(name), line, *states, sep="\n  ")
            if not overwrite:
                check_nothing_is_lost(*states)
            if saved[name].value:
                check_numbers_keep_their_meaning(*states, line)
                check_the_value_is_back(*states, line, overwrite)
