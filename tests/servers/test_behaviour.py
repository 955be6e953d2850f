# SPDX-License-Identifier: GPL-3.0-or-later
"""The proof of the table of differences: servers differ in an experiment exactly where its row says so."""

from __future__ import annotations

import pathlib

import pytest
from framework import experiments
from framework.products import LIVE
from framework.single_server import HOLDFAST, SingleServer
from test_migration_proof import product

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour import rows
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour.model import Server
from tools import live_server

# The experiments in which a row's releases differ from holdfast. In all other experiments, every server must agree.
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
    rows.RULE_IN_CAPITALS: (
        "granted capitals in sys/policies/acl",
        "granted capitals in auth/approle/role",
        "granted capitals in auth/userpass/users",
    ),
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
    rows.TEMPLATE_VALUES: ("empty value grants", "empty value denies"),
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
        version = server.call("sys/health", "GET")["version"]
        return Server(product(program), version), experiments.run(server)


@pytest.fixture(scope="module")
def usual(tmp_path_factory: pytest.TempPathFactory) -> dict[str, object]:
    return results_of(HOLDFAST, tmp_path_factory.mktemp("holdfast"))[1]


@pytest.mark.gate
@pytest.mark.parametrize("release", [*(["BAO_BIN"] if LIVE else []), "1.19.0", live_server.OLDER, live_server.VERSION])
def test_a_server_behaves_as_the_table_says(release: str, usual: dict[str, object], tmp_path: pathlib.Path) -> None:
    program = LIVE if release == "BAO_BIN" else live_server.vault(release)
    if not program:
        pytest.skip(live_server.NONE)
    server, results = results_of(program, tmp_path)
    deviations = {row for row in rows.TABLE if row.deviates(server) == {True}}
    expected = dict(usual)
    for row in deviations:
        expected.update({name: not usual[name] for name in PROOFS.get(row, ())})
    # These depend on several rows.
    for name in ("slash", "star", "plus"):
        expected[f"{name} value denies"] = expected[f"{name} value grants"] or rows.TEMPLATE_ERRORS in deviations
    expected["allowed empty list"] = rows.PARAMETER_LISTS not in deviations
    expected["400 levels"] = rows.MANY_ENTRIES not in deviations
    # No stored data shows who depends on these. docs/compatibility.md names them.
    expected["long string"] = rows.MANY_ENTRIES not in deviations
    expected["own nonce"] = server.product == "openbao"
    assert results == expected
