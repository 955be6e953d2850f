# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the filters that the playbooks use."""

from __future__ import annotations

import pathlib
import pwd
import typing as t

import pytest
from ansible import context
from ansible.errors import AnsibleFilterError
from jinja2 import Undefined

from ansible_collections.holdfast.raft.plugins.filter.cluster import absolute, flag, members, names
from ansible_collections.holdfast.raft.plugins.module_utils._base.address import listener, url
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.package import Packages
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.options import preflight_host
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.command_line import options
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.hosts import Member
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module


def test_members_are_derived_from_host_variables() -> None:
    hostvars: dict[str, dict[str, t.Any]] = {
        "a": {},
        "b": {"ansible_host": "10.0.0.2", "holdfast_node_id": "raft2", "holdfast_node_non_voter": "true"},
        "c": {
            "holdfast_node_api_addr": "https://c.example:8300/",
            "holdfast_node_cluster_addr": "https://c.example:9000",
        },
        "d": {"holdfast_node_api_addr": "https://[::1]:8300"},
    }
    assert [tuple(member.values())[:5] for member in members(hostvars, list(hostvars))] == [
        ("a", "a", "https://a:8200", "https://a:8201", False),
        ("b", "raft2", "https://10.0.0.2:8200", "https://10.0.0.2:8201", True),
        ("c", "c", "https://c.example:8300", "https://c.example:9000", False),
        ("d", "d", "https://[::1]:8300", "https://[::1]:8301", False),
    ]
    assert list(members(hostvars, ["a"])[0]) == ["host", "node_id", "url", "cluster_addr", "non_voter", "names"]


@pytest.mark.parametrize("value", [Undefined(name="hostvars"), "https://{{ ansible_default_ipv4.address }}:8200"])
def test_an_address_that_cannot_be_templated_is_reported(value: t.Any) -> None:
    """The cases show how ansible-core passes such a value before and since 2.19."""
    with pytest.raises(AnsibleFilterError, match="holdfast_node_api_addr of the host a cannot be read"):
        members({"a": {"holdfast_node_api_addr": value}}, ["a"])


def test_certificate_names_are_derived_from_host_variables() -> None:
    hostvars: dict[str, dict[str, t.Any]] = {
        "a": {
            "holdfast_node_api_addr": "https://10.0.0.1:8200",
            "holdfast_pki_subject_alt_names": ["DNS:x", "DNS:localhost"],
        },
        "b": {"ansible_host": "2001:db8::11"},
        "c": {
            "ansible_host": "10.0.0.3",
            "holdfast_pki_api_addr": "vault.example",
            "holdfast_pki_subject_alt_names": "DNS:y, DNS:z",
        },
    }
    local = ["DNS:localhost", "IP:127.0.0.1"]
    assert [member["names"] for member in members(hostvars, list(hostvars))] == [
        ["IP:10.0.0.1", *local, "DNS:x"],
        ["IP:2001:db8::11", *local],
        ["DNS:vault.example", *local, "DNS:y", "DNS:z"],
    ]


def test_the_preflight_gets_the_facts_of_each_host() -> None:
    found = {"running": True, "has_data": True, "restart": True, "ca": "CA", "certificate": "CERTIFICATE"}
    hostvars: dict[str, dict[str, t.Any]] = {
        "a": {"_holdfast_node_seen": found},
        "b": {
            "_holdfast_node_seen": {"running": False, "has_data": False, "restart": False, "ca": "", "certificate": ""}
        },
        "c": {"_holdfast_node_seen": found},  # Left from an earlier play. This host is not in the run.
    }
    seen = {host: preflight_host(Member.of(host, values), values, host != "c") for host, values in hostvars.items()}
    names = ("present", "running", "state", "restart", "ca", "certificate")
    assert [seen["a"][name] for name in names] == [True, True, True, True, "CA", "CERTIFICATE"]
    assert [seen["b"][name] for name in names] == [True, False, False, False, "", ""]
    assert [seen["c"][name] for name in names] == [False, False, False, False, "", ""]


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ("n4, n5", ["n4", "n5"]),
        ("n4 n5,", ["n4", "n5"]),
        ("", []),
        (None, []),
        (["n4", " n5 "], ["n4", "n5"]),
        ([], []),
        ("[n4, n5]", ["n4", "n5"]),
        (""" ["n4",'n5'] """, ["n4", "n5"]),
        ("[]", []),
        ("[::1], [::2]", ["[::1]", "[::2]"]),
    ],
)
def test_lists_of_names_are_parsed(value: t.Any, expected: list[str]) -> None:
    assert names(value) == expected


def test_paths_are_made_absolute(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", "/home/ada")
    given = ["a.snap", "../b", "~/c", "/d/e", "", None]
    assert [absolute(path) for path in given] == [
        f"{tmp_path}/a.snap",
        f"{tmp_path.parent}/b",
        "/home/ada/c",
        "/d/e",
        "",
        "",
    ]


def test_an_unknown_home_directory_is_refused(monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path) -> None:
    """In containers, an account may have no name. Keys must not end up in a relative directory named `~`."""

    def nobody(uid: int) -> t.NoReturn:
        raise KeyError(uid)

    monkeypatch.delenv("HOME")
    monkeypatch.setattr(pwd, "getpwuid", nobody)
    for path in ("~/.holdfast/production", "~", "~nobody-of-this-name/a"):
        with pytest.raises(AnsibleFilterError, match=r"a home directory that is not known here.*set holdfast_home"):
            absolute(path)
    with pytest.raises(RaftError, match="set holdfast_node_archive_cache"):
        Packages("auto", [], "~/.cache/holdfast").described()
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ModuleFailed, match="path: ~/pki begins with a home directory that is not known here"):
        run_module(holdfast_pki.main, {"path": "~/pki"})
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("https://10.0.0.1:8200", "https://10.0.0.1:8200"),
        ("vault6.example.com", "https://vault6.example.com:8200"),
        ("https://vault6.example.com", "https://vault6.example.com:8200"),
        ("https://vault6.example.com:443/", "https://vault6.example.com:443"),
        ("http://n1:80", "http://n1:80"),
        ("2001:db8::11", "https://[2001:db8::11]:8200"),
        ("https://2001:db8::11:8200", "https://[2001:db8::11]:8200"),
        ("https://2001:db8::11", "https://[2001:db8::11]:8200"),
        ("https://[::1]:29500", "https://[::1]:29500"),
        ("[::1]", "https://[::1]:8200"),
    ],
)
def test_urls_are_normalised(given: str, expected: str) -> None:
    assert url(given) == url(expected) == expected
    (member,) = members({"a": {"holdfast_node_api_addr": given}}, ["a"])
    assert member["url"] == expected
    assert member["cluster_addr"] == url(expected, int(expected.rsplit(":")[-1]) + 1, keep=False)


def test_an_ipv6_host_gets_bracketed_default_addresses(tmp_path: pathlib.Path) -> None:
    (member,) = members({"a": {"ansible_host": "2001:db8::11"}}, ["a"])
    assert (member["url"], member["cluster_addr"]) == ("https://[2001:db8::11]:8200", "https://[2001:db8::11]:8201")
    assert [listener(member["url"]), listener("https://10.0.0.1:1"), listener("n1", 5)] == [
        "[::]:8200",
        "0.0.0.0:1",
        "0.0.0.0:5",
    ]


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ({"holdfast_wait_timeout": "2m"}, "holdfast_wait_timeout"),
        ({"holdfast_status_fial": False}, "did you mean holdfast_status_fail"),
    ],
)
def test_wrong_variables_of_the_inventory_are_refused_with_their_host(values: dict[str, t.Any], text: str) -> None:
    with pytest.raises(AnsibleFilterError, match=f"the variables of the host b: .*{text}"):
        members({"a": {}, "b": values}, ["a", "b"])


@pytest.mark.parametrize("default", [True, False])
def test_an_empty_boolean_counts_as_unset(default: bool) -> None:
    assert [flag(value, default) for value in ("", " ", None)] == [default] * 3
    assert [flag(value, default) for value in (False, "no", "false", 0)] == [False] * 4
    assert [flag(value, default) for value in (True, "yes", "true", 1)] == [True] * 4


def test_role_only_variables_are_refused_in_playbooks() -> None:
    hostvars = {"n1": {"holdfast_node_tls_cert_src": "/no/such.pem", "holdfast_node_storage": ""}}
    assert members(hostvars, ["n1"])
    with pytest.raises(
        AnsibleFilterError, match="host n1: holdfast_node_tls_cert_src is for the role alone, use holdfast_tls_cert"
    ):
        members(hostvars, ["n1"], playbook=True)


@pytest.mark.parametrize("host", ["tresor-Übung", "a b", "x" * 65, "-a", "vault/0"])
def test_a_node_id_can_be_any_string(host: str) -> None:
    assert members({host: {}}, [host])[0]["node_id"] == host


@pytest.mark.parametrize("host", ["a\tb", "x" * 256, "ü" * 128])
def test_a_host_name_that_is_an_invalid_node_id_is_refused(host: str) -> None:
    """The error must come before the server is installed and started."""
    with pytest.raises(AnsibleFilterError, match="give it a holdfast_node_id of 1 to 255 bytes"):
        members({host: {}}, [host])
    assert members({host: {"holdfast_node_id": "n1"}}, [host])[0]["node_id"] == "n1"


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ((), ""),
        (("holdfast_home=/srv/keys holdfast_remove=n4",), " -e holdfast_home=/srv/keys"),
        (("holdfast_home='/srv/my keys'",), """ -e '{"holdfast_home": "/srv/my keys"}'"""),
        (('{"holdfast_token": "s.secret", "holdfast_group": "other"}',), " -e holdfast_group=other"),
        (("holdfast_postgresql_url=postgresql://a:secret@b/c holdfast_token=s.secret", "holdfast_home="), ""),
        (
            ('{"holdfast_shares_command": ["keys", "--of", "a b"]}',),
            """ -e '{"holdfast_shares_command": ["keys", "--of", "a b"]}'""",
        ),
        (('{"mine": !unsafe "{{ a }}"}', "mine='"), ""),
        (("@/srv/a b.yml", "holdfast_cluster_name=one"), " -e '@/srv/a b.yml' -e holdfast_cluster_name=one"),
    ],
)
def test_suggested_commands_select_the_same_cluster(
    monkeypatch: pytest.MonkeyPatch, given: tuple[str, ...], wanted: str
) -> None:
    monkeypatch.setattr(context, "CLIARGS", {"extra_vars": given})
    assert options(["/srv/a b", "hosts"]) == " -i '/srv/a b' -i hosts" + wanted
    assert options(None) == wanted
