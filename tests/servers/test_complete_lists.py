# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a result which needs a complete list has one or fails, on holdfast and on BAO_BIN."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest
from framework import ROOT, configurations
from framework.configurations import apply, entry
from framework.products import IS_VAULT
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._features.servers import version_checks
from ansible_collections.holdfast.raft.plugins.modules import config_export, raft_info
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

server = configurations.server

ROLES = "auth/approle/role"
ALL = ["create", "read", "update", "delete", "list", "sudo"]
EVERYTHING = {"*": {"capabilities": ALL}}
PAGES = {"pagination_limit": 2}
FILTERED = {"list_scan_response_keys_filter_path": "hidden/{{ .key }}"}
LIMITS = [pytest.param(PAGES, id="pages"), pytest.param(FILTERED, id="filter")]
HIDDEN = {"hidden/*": {"capabilities": ["deny"]}}
STATUS = (ROOT / "playbooks/files/policies/status.hcl").read_text()


@pytest.fixture(autouse=True)
def _roles(server: SingleServer) -> None:
    roles = [entry(f"{ROLES}/app{number}", token_ttl=60) for number in range(3)]
    apply(server, entry("sys/auth/approle", type="approle"), *roles)


@pytest.fixture
def limiting(server: SingleServer) -> SingleServer:
    if server.program != HOLDFAST and IS_VAULT:
        pytest.skip("Vault's policies cannot shorten a list")
    return server


@pytest.fixture
def openbao(limiting: SingleServer) -> SingleServer:
    if limiting.program == HOLDFAST:
        pytest.skip("holdfast has no namespaces")
    for name in ("a", "b", "c"):
        limiting.request("PUT", f"sys/namespaces/{name}", {})
    return limiting


def token_with(server: SingleServer, **policies: t.Any) -> str:
    """Return a token with `default` and these policies, each a text or its rules by path."""
    for name, rules in policies.items():
        server.call(f"sys/policies/acl/{name}", policy=rules if isinstance(rules, str) else json.dumps({"path": rules}))
    return str(server.call("auth/token/create", policies=list(policies))["auth"]["client_token"])


def limited(path: str, limit: t.Mapping[str, t.Any]) -> dict[str, t.Any]:
    return {path: {"capabilities": ALL, **limit}, **HIDDEN}


def exported(server: SingleServer, token: str, directory: pathlib.Path) -> list[str]:
    result = run_module(config_export.main, server.options(token=token, path=directory / "config.yml"))
    return [path for path in result["exported"] if path.startswith(ROLES)]


def pruned(server: SingleServer, token: str, **options: object) -> list[str]:
    return list(apply(server, check=True, token=token, prune=[ROLES], **options)["deleted"])


def status(server: SingleServer, token: str) -> dict[str, t.Any]:
    return run_module(raft_info.main, server.options(token=token))


def failed_probes(server: SingleServer, token: str) -> str:
    findings = status(server, token)["findings"]
    return " ".join(str(finding) for finding in findings if "probe_failed" in finding.values())


@pytest.mark.parametrize("limit", LIMITS)
@pytest.mark.parametrize("path", ["*", "auth/+/role*", f"{ROLES}/"])
def test_the_export_and_pruning_refuse_a_shortened_list(limiting, tmp_path, path, limit):
    token = token_with(limiting, short={**EVERYTHING, **limited(path, limit)})
    refusal = f"policy short has {next(iter(limit))}"
    with pytest.raises(ModuleFailed, match=refusal):
        exported(limiting, token, tmp_path)
    assert not (tmp_path / "config.yml").exists()
    with pytest.raises(ModuleFailed, match=refusal):
        pruned(limiting, token)


@pytest.mark.parametrize("limit", LIMITS)
def test_the_policy_of_a_parent_group_counts(limiting, limit):
    token_with(limiting, staff=limited("auth/approle/*", limit), administrator=EVERYTHING)
    apply(limiting, entry("sys/auth/people", type="userpass"))
    limiting.call("auth/people/users/ann", password="long-enough", token_policies=["administrator"])
    login = limiting.call("auth/people/login/ann", password="long-enough")["auth"]
    limiting.call("identity/group/name/team", member_entity_ids=[login["entity_id"]])
    team = limiting.read("identity/group/name/team")["id"]
    limiting.call("identity/group/name/staff", member_group_ids=[team], policies=["staff"])
    with pytest.raises(ModuleFailed, match="policy staff has"):
        pruned(limiting, login["client_token"])


@pytest.mark.parametrize(
    "rules",
    [
        limited("apps/*", {**PAGES, **FILTERED}),
        limited("auth/*", {"pagination_limit": 4}),
        '# No pagination_limit here\npath "apps/*" { capabilities = ["list"] }',
    ],
    ids=["another path", "a page with space", "a comment"],
)
def test_a_limit_that_shortens_nothing_is_no_obstacle(limiting, tmp_path, rules):
    token = token_with(limiting, administrator=EVERYTHING, other=rules)
    assert len(exported(limiting, token, tmp_path)) == len(pruned(limiting, token)) == 3


def test_pruning_needs_to_read_the_policies_that_could_filter_a_list(server):
    rules = {f"{ROLES}*": {"capabilities": ALL}, "sys/mounts": {"capabilities": ALL}, "sys/auth": {"capabilities": ALL}}
    token = token_with(server, narrow=rules)
    if server.program == HOLDFAST or not IS_VAULT:
        with pytest.raises(ModuleFailed, match="Give it read on sys/policies/acl/default, sys/policies/acl/narrow"):
            pruned(server, token)
        own = {f"sys/policies/acl/{name}": {"capabilities": ["read"]} for name in ("default", "narrow")}
        token = token_with(server, narrow={**rules, **own})
    assert len(pruned(server, token)) == 3


def test_pruning_in_a_namespace_reads_the_policies_where_the_token_is(openbao):
    openbao.call("a/sys/auth/approle", type="approle")
    for number in range(3):
        openbao.call(f"a/{ROLES}/app{number}", token_ttl=60)
    assert len(pruned(openbao, token_with(openbao, short=EVERYTHING), namespace="a")) == 3
    for limit in (PAGES, FILTERED):
        token = token_with(openbao, short={**EVERYTHING, **limited("a/auth/*", limit)})
        with pytest.raises(ModuleFailed, match="policy short has"):
            pruned(openbao, token, namespace="a")


def test_status_needs_no_permission_to_read_policies(server):
    server.request("PUT", "sys/namespaces/a", {})
    result = status(server, token_with(server, status=STATUS))
    assert result["findings"] == status(server, server.token)["findings"]
    assert not [line for line in result["not_checked"] if "sys/policies" in line or "complete" in line]


def test_status_and_the_check_of_mounts_notice_a_full_page_without_reading_policies(openbao):
    token = token_with(openbao, status=STATUS, short=limited("sys/namespaces", PAGES))
    assert "sys/namespaces cannot be listed completely" in failed_probes(openbao, token)
    with pytest.raises(ModuleFailed, match="pagination_limit"):
        run_module(StepFunction(version_checks.read_mounts), openbao.options(token=token))


def test_status_notices_a_filter_that_leaves_no_login_crl(limiting):
    apply(limiting, entry("sys/auth/cert", type="cert"))
    token = token_with(limiting, short={**EVERYTHING, **limited("auth/cert/crls/*", FILTERED)})
    assert "auth/cert/crls/ cannot be listed completely" in failed_probes(limiting, token)


@pytest.mark.parametrize("limit", [{"pagination_limit": 1}, FILTERED], ids=["pages", "filter"])
def test_no_policy_shortens_the_public_list_of_issuers(limiting, limit):
    apply(limiting, entry("sys/mounts/pki", type="pki"))
    for _number in range(2):
        limiting.call("pki/root/generate/internal", common_name="root", key_type="ec")
    token = token_with(limiting, short=limited("pki/*", limit))
    with limiting.session() as session:
        response = session.get(f"{limiting.url}/v1/pki/issuers/?list=true", headers={"X-Vault-Token": token})
    assert response.json()["data"]["keys"] == limiting.read("pki/issuers/?list=true")["keys"]
