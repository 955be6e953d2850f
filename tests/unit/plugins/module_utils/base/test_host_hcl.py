# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of plain HCL and of blocks with labels in a server's configuration."""

from __future__ import annotations

import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import hcl
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT, Product
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config, rendering, unit_file
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.config_file import ConfigFile
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.diff import masked_configuration
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import (
    options,
    read,
    written,
)

TEXT = """\ufeff# seal "transit" { is a comment\r
UI = true // and this\r
/* storage "file" {
} */
service_registration consul {
  token = "s3cr3t \\"one\\"", tags = ["s3cr3t-two", { a = 1.5e3 },]
  script = <<-END
    seal "s3cr3t-three" {
    END
  "a.b" = { c = "${f("x")}" }
}
"""


def rendered(kind: Product = OPENBAO, **given: t.Any) -> str:
    wish = options(**given)
    return rendering.configuration(wish, config.InstancePaths.of(wish, kind), [])


def test_comments_strings_and_heredocs_are_not_settings() -> None:
    assert [(item.name, item.labels) for item in hcl.parse(TEXT)] == [("ui", ()), ("service_registration", ("consul",))]


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("a = 1\ntoken = s3cr3t", 2),
        ('a {\n  token = "s3cr3t"\n', 2),
        ('a = "s3cr3t\nb = 1', 1),
        ('a = 1\n}\nb = "s3cr3t"', 2),
        ('a "b" = "s3cr3t"', 1),
        ("a = <<END\ns3cr3t", 1),
        ('{"token": "s3cr3t"}', 1),
        ("token: s3cr3t", 1),
        ("a = " + "[" * 2000, 1),
    ],
    ids=range(9),
)
def test_a_syntax_error_names_only_its_line(text: str, line: int) -> None:
    with pytest.raises(RaftError, match=f"^line {line} is not valid HCL: expected") as caught:
        hcl.parse(text)
    assert "s3cr3t" not in str(caught.value)


def test_values_stay_out_of_diffs_and_messages() -> None:
    wanted = ConfigFile(rendered(hcl=TEXT))
    shown = masked_configuration(wanted.text, wanted)
    assert shown.endswith(f'{rendering.PLAIN_HCL}\nui = "…"\nservice_registration = "…"\n')
    assert "s3cr3t" not in shown + masked_configuration(wanted.text + "} edited by hand", wanted)
    message = 'invalid duration "s3cr3t \\"one\\"", s3cr3t-two in token: seal "s3cr3t-three" {'
    assert hcl.redact(message, TEXT) == 'invalid duration "…", … in token: …'


def test_a_diff_shows_only_the_version_of_a_plugin() -> None:
    old, new = (
        ConfigFile(rendered(settings={"plugin": {"auth": {"ldap": {"version": version, "args": ["s3cr3t"]}}}}))
        for version in ("v0.2.0", "v0.1.0")
    )
    before, after = (set(masked_configuration(file.text, new).splitlines()) for file in (old, new))
    assert (before - after, after - before) == ({'  version = "v0.2.0"'}, {'  version = "v0.1.0"'})
    assert "s3cr3t" not in "".join(before | after)


@pytest.mark.parametrize(
    ("settings", "heads"),
    [
        ({"user_lockout": {"userpass": {"a": 1}, "all": None}}, ['user_lockout "all" {', 'user_lockout "userpass" {']),
        ({"plugin": {"secret": {"a": {"b": 1}, "c": {}}}}, ['plugin "secret" "a" {', 'plugin "secret" "c" {']),
        (
            {"plugin": [{"type": "auth", "name": "a"}, {"secret": {"b": {}}}]},
            ['plugin "auth" "a" {', 'plugin "secret" "b" {'],
        ),
        ({"listener": {"tcp": [{"address": "a"}, {"address": "b"}]}}, ['listener "tcp" {'] * 2),
        ({"service_registration": {"kubernetes": {}}}, ['service_registration "kubernetes" {']),
        # This form has always worked, and rewriting it would restart the servers.
        ({"user_lockout": {"type": "userpass"}}, []),
        ({"user_lockout": None, "telemetry": {"a": {"b": 1}}}, []),
    ],
)
def test_labelled_blocks_follow_the_main_listener(settings: dict[str, t.Any], heads: list[str]) -> None:
    lines = rendered(settings=settings).splitlines()
    assert [line for line in lines if line.endswith(" {")] == ['storage "raft" {', 'listener "tcp" {', *heads]


def test_the_server_reads_labelled_blocks_and_plain_hcl(tmp_path: pathlib.Path) -> None:
    settings = {
        "listener": {"tcp": {"address": "127.0.0.1:9101", "tls_disable": True}},
        "api_addr": "https://balancer:443",
    }
    path = written(
        tmp_path, settings=settings, hcl='listener "tcp" {\n address = "127.0.0.1:9103"\n tls_disable = true\n}'
    )
    assert read(path, "[len(config.listeners), config.api_addr]") == [3, "https://balancer:443"]


def test_plain_hcl_replaces_a_default() -> None:
    """The servers reject a second telemetry block."""
    assert rendered(VAULT, hcl="telemetry {}").count("telemetry") == 1


@pytest.mark.parametrize(
    ("kind", "given", "writable"),
    [
        (OPENBAO, {"settings": {"plugin_directory": "/plugins"}}, False),
        (OPENBAO, {"settings": {"plugin_directory": "/plugins"}, "hcl": "plugin_auto_download = true"}, True),
        (HOLDFAST, {"settings": {"plugin_directory": "/plugins", "plugin_auto_download": True}}, False),
    ],
)
def test_the_unit_may_write_only_plugins_that_it_downloads(
    kind: Product, given: dict[str, t.Any], writable: bool
) -> None:
    wish = options(**given)
    assert (
        " /plugins\n" in unit_file.unit(wish, config.InstancePaths.of(wish, kind), "a", "/opt/a", False, [], "0")
    ) == writable
