# SPDX-License-Identifier: GPL-3.0-or-later
"""The proof of the table of differences: servers differ in an experiment exactly where its row says so."""

from __future__ import annotations

import os
import pathlib
import random
import re

import pytest
from framework import experiments, policy_texts
from framework.single_server import HOLDFAST, Api, SingleServer
from test_migration_proof import product

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import version_of
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour import rows
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour.model import Difference, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents import affected, version_changes
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.reader import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from tools import live_server

PROGRAMS = {name: os.environ[name] for name in ("BAO_BIN", "BAO_BIN_OLDER") if os.environ.get(name)}
# The experiments in which a row's releases differ from holdfast. In all other experiments, every server must agree.
# If two rows of a server have the same experiment, the second undoes the first.
PROOFS = {
    rows.PARAMETER_LISTS: ("denied item", "denied item in text", "allowed item"),
    rows.PARAMETER_VALUES: ("denied capitals", "denied capitals in policies", "denied duration", "denied number"),
    rows.DENIED_WILDCARDS: ("denied star",),
    rows.STRICT_MATCHING: ("denied alias", "final slash in sys/policies/acl"),
    rows.IDENTITY_CASE: ("capitals in identity/group/name", "capitals in identity/entity/name"),
    rows.NAME_CASE: (
        "capitals in sys/policies/acl",
        "capitals in auth/approle/role",
        "capitals in auth/userpass/users",
    ),
    rows.RULE_IN_CAPITALS: ("granted capitals in sys/policies/acl", "granted capitals in auth/userpass/users"),
    rows.APPROLE_IN_CAPITALS: ("granted capitals in auth/approle/role",),
    rows.PASSWORD_IN_CAPITALS: ("granted capitals for a password",),
    rows.FINAL_SLASH: ("granted final slash", "final slash in sys/policies/acl"),
    rows.CONTROL_GROUPS: ("two control groups",),
    rows.PARAMETER_FORMS: (
        *("allowed duration", "allowed glob", "required old name"),
        *("denied text", "denied old name", "denied alias", "denied number"),
    ),
    rows.ALIAS_CASE: ("shared entity at a plain mount",),
    rows.ALIAS_SETTING: ("shared entity at a sensitive mount",),
    rows.VERSION_LIMIT: ("versions beyond the secret's limit",),
    rows.KEY_NAMED_PATH: ("key named path",),
    rows.KUBERNETES_RENEWAL: ("renewal without the account",),
    rows.PUBLIC_CLIENTS: ("public client with credentials",),
    rows.FINAL_DOT: ("final dot",),
    rows.SSH_WILDCARDS: ("star in a host",),
    rows.SSH_DEFAULT_USER: ("comma in a default user",),
    rows.LIST_RULES: (
        "list below a denied glob",
        "list below a read-only glob",
        "list below an allowed glob",
        "list of a denied name with +",
        "list of a denied folder with +",
        "list of an allowed + in a glob",
        "list of an allowed + above a glob",
    ),
    rows.REPEATED_ATTRIBUTE: ("repeated attribute",),
    rows.LEASE_PATHS: ("old lease path",),
    rows.TEMPLATE_VALUES: ("empty value grants",),
    rows.TEMPLATE_SLASHES: ("slash value grants",),
    rows.TEMPLATE_WILDCARDS: ("star value grants", "plus value grants"),
    rows.TEMPLATE_ERRORS: tuple(f"{name} value leaves other rules" for name in ("slash", "star", "plus")),
    rows.PKI_TEMPLATES: ("star in a domain", "star in a URI"),
    rows.PKI_TEMPLATE_PLUS: ("plus in a URI",),
    rows.SSH_TEMPLATES: ("comma in a user",),
    rows.NOT_BEFORE: ("backdated",),
    rows.NOT_BEFORE_WITHOUT_ROLE: ("backdated verbatim", "backdated intermediate"),
    rows.ANY_KEY_TYPE: ("chosen key type",),
    rows.CERTIFICATE_LEASES: ("certificate with a lease",),
    rows.RSA_PADDING: ("PKCS #1 padding",),
    rows.NUMERIC_CLAIMS: ("claim with a fraction",),
    rows.NO_DEFAULT_POLICY: ("default policy",),
    rows.ROOT_ROLE_NETWORKS: ("root token from elsewhere",),
    rows.MANY_STRINGS: ("many strings",),
    rows.MANY_ENTRIES: ("long list",),
    rows.DEEP_VALUES: ("200 levels",),
}


def results_of(program: str, home: pathlib.Path) -> tuple[Server, dict[str, object]]:
    with SingleServer(program, home) as server:
        version = version_of(server.call("sys/health", "GET"))
        return Server(product(program), version), experiments.run(server)


@pytest.fixture(scope="module")
def usual(tmp_path_factory: pytest.TempPathFactory) -> dict[str, object]:
    return results_of(HOLDFAST, tmp_path_factory.mktemp("holdfast"))[1]


@pytest.mark.gate
@pytest.mark.parametrize("release", [*PROGRAMS, "1.19.0", live_server.OLDER, live_server.VERSION])
def test_a_server_behaves_as_the_table_says(release: str, usual: dict[str, object], tmp_path: pathlib.Path) -> None:
    program = PROGRAMS.get(release) or live_server.vault(release)
    if not program:
        pytest.skip(live_server.NONE)
    server, results = results_of(program, tmp_path)
    deviations = {row for row in rows.TABLE if row.deviates(server) == {True}}
    expected = dict(usual)
    for row in deviations:
        expected.update({name: not expected[name] for name in PROOFS.get(row, ())})
    # These depend on several rows.
    for name in ("slash", "star", "plus"):
        expected[f"{name} value denies"] = expected[f"{name} value grants"] or rows.TEMPLATE_ERRORS in deviations
    expected["allowed empty list"] = rows.PARAMETER_LISTS not in deviations
    has_own_entity = rows.SECOND_SPELLING in deviations and rows.ALIAS_SETTING not in deviations
    expected["own entity for a second spelling"] = has_own_entity
    expected["400 levels"] = rows.MANY_ENTRIES not in deviations
    # No stored data shows who depends on these. docs/compatibility.md names them.
    expected["long string"] = rows.MANY_ENTRIES not in deviations
    expected["own nonce"] = server.product == "openbao"
    if server.product == "openbao" and b"go1.27" in pathlib.Path(program).read_bytes():
        expected["final dot"] = False  # The change is in Go, so an own build of 2.6 can have it too.
    assert results == expected


def statuses_of(client: Api) -> list[int]:
    """Return the status of a read, and of writes with single values and with lists."""
    values = ("prod", "other", ["prod"], ["dev"], ["prod", "dev"], [])
    bodies = [{name: value} for name in policy_texts.PARAMETERS for value in values]
    url = f"{client.url}/v1/kv/app"
    with client.session() as session:
        responses = [session.get(url, timeout=60), *(session.put(url, json=body, timeout=60) for body in bodies)]
    return [response.status_code for response in responses]


@pytest.mark.gate
def test_the_check_names_the_random_policies_that_an_upgrade_changes(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old_program, new_program = live_server.vault("1.19.0"), live_server.vault()
    if not old_program or not new_program:
        pytest.skip(live_server.NONE)
    chance = random.Random(int(os.environ.get("HOLDFAST_SEED", "1")))
    texts = {f"p{number}": policy_texts.Writer(chance).policy() for number in range(500)}
    monkeypatch.setattr(affected, "MAX_LISTED", len(texts))
    with SingleServer(old_program, tmp_path) as server:
        server.call("sys/mounts/kv", type="kv")
        server.call("kv/app", user="ann")
        clients = {}
        for name, text in texts.items():
            if server.request("PUT", f"sys/policies/acl/{name}", {"policy": text}).ok:
                token = server.call("auth/token/create", policies=[name])["auth"]["client_token"]
                clients[name] = Api(server.url, token)
        before = {name: statuses_of(client) for name, client in clients.items()}
        with Reader(Client(server.url, Settings(token=server.token, user_urls=(server.url,)))) as reader:
            obstacles = [obstacle.text for obstacle in version_changes.examine(reader, live_server.VERSION).obstacles]
        server.stop()
        server.program = new_program
        server.start()
        server.unseal(server.shares())
        after = {name: statuses_of(client) for name, client in clients.items()}

    def named_for(row: Difference) -> set[str]:
        return {name for text in obstacles if row.setting in text for name in re.findall(r"acl/(p\d+)", text)}

    broken = {name for name in clients if before[name][0] != after[name][0]}
    changed = {name for name in clients if before[name] != after[name]} - broken
    unparsable = named_for(rows.REPEATED_ATTRIBUTE)
    possible = named_for(rows.PARAMETER_LISTS) - broken
    print(f"{len(clients)} valid policies: {len(broken)} break, {len(unparsable)} were said to.")
    print(f"{len(changed)} others change, {len(possible)} were said to possibly change.")
    assert min(len(broken), len(changed), len(clients.keys() - broken - changed)) > 30
    assert [texts[name] for name in broken - unparsable] == []
    assert [texts[name] for name in unparsable - broken] == []
    assert [texts[name] for name in changed - possible] == []
    # Another rule can hide a limit from these requests, but a policy without values is never named.
    assert [texts[name] for name in possible if not re.search('"(pro|dev)', texts[name])] == []
