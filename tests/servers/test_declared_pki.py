# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of declared and exported CAs, on holdfast and on BAO_BIN."""

from __future__ import annotations

import json

import pytest
import requests
import yaml
from cryptography import x509
from framework import ROOT, configurations
from framework.configurations import apply, entry, exists, settles
from framework.products import IS_VAULT
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.modules import config_export
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

server = configurations.server
warnings = configurations.warnings
SECTION = (ROOT / "docs/use/configure.md").read_text().partition("### An intermediate CA\n\n```yaml")[2]
EXAMPLE = yaml.safe_load(SECTION.partition("```")[0])["holdfast_config"]
*MOUNTS, ROOT_CA, INTERMEDIATE, ROLE = EXAMPLE
UNTUNED = entry("sys/mounts/root-ca", type="pki")
AUTOPILOT = "sys/storage/raft/autopilot/configuration"


@pytest.fixture(autouse=True)
def unmounted(server):
    for mount in MOUNTS:
        server.call(mount["path"], "DELETE")


def changed(declared, **fields):
    return entry(declared["path"], **declared["data"] | fields)


def token_for(server, *paths):
    rules = {path: {"capabilities": ["read", "update", "list"]} for path in paths}
    server.call("sys/policies/acl/ca", policy=json.dumps({"path": rules}))
    return server.call("auth/token/create", policies=["ca"])["auth"]["client_token"]


def assert_issues(server):
    issued = server.call("servers/issue/web", common_name="a.example.com", ttl="1h")["data"]
    chain = "\n".join([issued["certificate"], *issued["ca_chain"]])
    leaf, intermediate, root = x509.load_pem_x509_certificates(chain.encode())
    leaf.verify_directly_issued_by(intermediate)
    intermediate.verify_directly_issued_by(root)
    assert issued["ca_chain"][-1].strip() == server.read("root-ca/cert/ca")["certificate"].strip()


def test_an_intermediate_is_made_once_and_another_on_request(server, warnings):
    settles(server, *MOUNTS, changed(ROOT_CA, not_before_duration="2h"), INTERMEDIATE, ROLE)
    assert_issues(server)
    resend = [INTERMEDIATE["path"]]
    with pytest.raises(ModuleFailed, match="already has its issuer_name"):
        apply(server, INTERMEDIATE, resend=resend)
    signer = f"root-ca/issuer/{server.read('root-ca/issuer/default')['issuer_id']}"
    limits = {"max_path_length": 0, "permitted_dns_domains": "example.com", "ou": "a,b", "alt_names": "ca.example.com"}
    second = changed(INTERMEDIATE, issuer_name="servers-2", signed_by=signer, **limits)
    with pytest.raises(ModuleFailed, match="would generate a new key"):
        apply(server, second)
    apply(server, second, resend=resend)
    server.call("sys/mounts/root-ca", "DELETE")
    assert not apply(server, second)["changed"]
    assert len(server.read("servers/keys?list=true")["keys"]) == 2
    assert not [text for text in warnings if "differs" in text]


@pytest.mark.parametrize(
    ("entries", "message"),
    [
        ([UNTUNED, ROOT_CA], "shorten its ttl to 768h; raise config.max_lease_ttl of sys/mounts/root-ca"),
        ([*MOUNTS, changed(ROOT_CA, ttl="87601h")], "shorten its ttl to 87600h"),
        ([*MOUNTS, changed(ROOT_CA, not_after="soon")], "not_after must be a time"),
        ([*MOUNTS, changed(ROOT_CA, ttl="9h"), INTERMEDIATE], "outlast its signer"),
        ([*MOUNTS, INTERMEDIATE, ROOT_CA], "an earlier entry"),
        ([*MOUNTS, ROOT_CA, changed(INTERMEDIATE, signed_by="root-ca/issuer/other")], "an earlier entry"),
        ([*MOUNTS, changed(INTERMEDIATE, signed_by="identity")], "no PKI mount"),
        ([*MOUNTS, changed(INTERMEDIATE, signed_by="servers")], "another PKI mount"),
        ([*MOUNTS, changed(INTERMEDIATE, signed_by=None)], "needs signed_by"),
        ([*MOUNTS, changed(INTERMEDIATE, issuer_name="a b")], "issuer_name may have"),
    ],
)
def test_an_impossible_ca_is_refused_before_any_change(server, entries, message):
    with pytest.raises(ModuleFailed, match=f"Nothing was configured.*{message}"):
        apply(server, *entries)


def test_a_refused_intermediate_leaves_no_key(server):
    apply(server, *MOUNTS, changed(ROOT_CA, max_path_length=0))
    for fields, message in (({"lifetime": "1h"}, "no field lifetime"), ({}, "path.length")):
        with pytest.raises(ModuleFailed, match=message):
            apply(server, changed(INTERMEDIATE, **fields))
    with pytest.raises(ModuleFailed, match=r"Nothing was configured.*update root-ca/root/sign-intermediate"):
        apply(server, INTERMEDIATE, token=token_for(server, "servers/*", "root-ca/issuer/*"))
    assert not exists(server, "servers/keys?list=true")


def test_the_permissions_of_the_manual_suffice(server):
    apply(server, *MOUNTS, ROOT_CA)
    paths = [f"servers/{path}" for path in ("issuers", "intermediate/*", "issuer/*")]
    settles(server, INTERMEDIATE, token=token_for(server, "root-ca/root/sign-intermediate", *paths))


@pytest.mark.parametrize("step", ["sign-intermediate", "set-signed", "servers/issuer/"])
def test_an_interrupted_intermediate_is_completed(server, monkeypatch, step):
    entries = (*MOUNTS, ROOT_CA, changed(INTERMEDIATE, key_name="own"), ROLE)
    send = requests.Session.request

    def request(session, method, url, **options):
        if method != "GET" and step in url:
            raise requests.ReadTimeout
        return send(session, method, url, **options)

    with monkeypatch.context() as patch:
        patch.setattr(requests.Session, "request", request)
        with pytest.raises(ModuleFailed):
            apply(server, *entries)
    settles(server, *entries)
    assert_issues(server)
    assert len(server.read("servers/keys?list=true")["keys"]) == 1


def test_a_shortened_root_fails_if_the_token_could_not_read_the_limit(server):
    apply(server, UNTUNED)
    shows_limit = IS_VAULT and server.program != HOLDFAST  # Vault shows it to every user of the mount.
    with pytest.raises(ModuleFailed, match="would shorten" if shows_limit else r'ttl \(is "768h.*just made'):
        apply(server, ROOT_CA, token=token_for(server, "root-ca/*"))


def test_a_later_difference_is_refused(server):
    apply(server, *EXAMPLE, entry("sys/mounts/ssh", type="ssh"))
    server.call("ssh/config/ca", key_type="ed25519")
    server.call(ROOT_CA["path"], common_name="Other", issuer_name="other", key_type="ec")
    fields = {"ttl": "99999h", "key_type": "rsa", "key_bits": 384, "ou": "a", "max_path_length": 0}
    fields |= {"permitted_dns_domains": "a.example", "alt_names": "a.example"}
    for declared, differences in (
        (ROOT_CA, fields),
        (INTERMEDIATE, {"signed_by": "root-ca/issuer/other", "not_after": "2099-01-01T00:00:00Z"}),
        (entry("ssh/config/ca"), {"key_type": "rsa"}),
    ):
        with pytest.raises(ModuleFailed, match="Nothing was configured") as failure:
            apply(server, changed(declared, **differences))
        assert [name for name in differences if f" {name} (is " not in failure.value.result["msg"]] == []


def test_an_export_applies_to_an_empty_cluster_or_lists_what_it_needs(server, warnings, tmp_path):
    apply(server, *EXAMPLE)
    for mount in ("servers", "root-ca"):
        issuer = server.read(f"{mount}/issuer/default")["issuer_id"]
        server.call(f"{mount}/roles/web", **ROLE["data"], issuer_ref=issuer)
    server.call("sys/policies/acl/pinned", policy=f'path "root-ca/issuer/{issuer}" {{ capabilities = ["read"] }}')
    server.call(AUTOPILOT, cleanup_dead_servers=True, min_quorum=3)
    listed = {"servers/roles/web (issuer_ref)", "root-ca/roles/web (issuer_ref)", "sys/policies/acl/pinned (policy)"}
    server.call("servers/config/urls", ocsp_servers="http://ca.example/ocsp")
    server.call("servers/config/crl", ocsp_expiry="1h")
    server.call("servers/roles/leased", generate_lease=server.program != HOLDFAST)
    equal = [AUTOPILOT, "servers/config/urls", "servers/config/crl"]
    if server.program != HOLDFAST:
        for mount, issuers in (("servers", "*"), ("root-ca", issuer)):
            server.request("PUT", f"{mount}/config/cluster", {"path": f"{server.url}/v1/{mount}"})
            server.call(
                f"{mount}/config/acme", enabled=True, default_directory_policy="role:web", allowed_issuers=issuers
            )
        server.call("sys/rotate/config", interval="48h")
        server.call("sys/config/ui/headers/X-Team", values=["a"])
        listed |= {"sys/config/ui/headers/X-Team", "root-ca/config/acme", "servers/config/cluster (path)"}
        equal += ["servers/config/acme", "sys/rotate/config"]
        if not IS_VAULT:
            server.call("sys/namespaces/team")
            server.request("PUT", "sys/quotas/rate-limit/team", {"path": "team/", "rate": 100})
            listed.add("sys/quotas/rate-limit/team")

    result = run_module(config_export.main, server.options(path=tmp_path / "config.yml"))

    assert listed <= set(result["left_out"])
    entries = yaml.safe_load((tmp_path / "config.yml").read_text().replace("!unsafe", ""))["holdfast_config"]
    assert {"path": AUTOPILOT, "data": {"cleanup_dead_servers": True, "min_quorum": 3}} in entries
    assert not apply(server, *entries)["changed"]
    with SingleServer(server.program, tmp_path / "empty") as empty:
        apply(empty, *entries)
        assert "was set to servers-1 but no issuing certificate" in " ".join(warnings)
        assert [empty.read(path) for path in equal] == [server.read(path) for path in equal]
        assert empty.read("servers/roles/leased")["generate_lease"] == (server.program != HOLDFAST)
        settles(empty, *entries, ROOT_CA, INTERMEDIATE)
        assert_issues(empty)
