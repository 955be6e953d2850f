# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of holdfast_node with a configuration that someone has edited or damaged on the host."""

from __future__ import annotations

import json
import random
import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import hcl
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import blocks
from ansible_collections.holdfast.raft.plugins.module_utils._host.changes import Changes, Owner
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import ownership
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import audit_blocks, diff
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.config_file import ConfigFile
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.plugins import PluginSetup
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host

STATIC = {"current_key_id": "one", "current_key": "a1" * 32}
OPTIONS = {
    "seal": {"static": STATIC, "transit": {"token": "first", "key_name": "unseal", "disabled": True}},
    "retry_join": [{"leader_api_addr": "https://127.0.0.1:3"}, {"auto_join": "provider=mdns"}],
}
DATABASE = {"storage": "postgresql", "postgresql_url": "postgres://u@127.0.0.1:1/n"}


def as_json(text):
    return json.dumps(hcl.parse(f"all {{\n{text}}}")[0].data, indent=2)


SPELLINGS = {
    "no spaces": lambda text: text.replace(" = ", "=").replace(" {", "{"),
    "indented": lambda text: text.replace("\n", "\n\t"),
    "one line": lambda text: re.sub(r"(?m)^#.*\n", "", text).replace("\n", " "),
    "comments": lambda text: '/*\nstorage "planted" {\n}\n*/' + text.replace("{\n", '{ # token = "planted" }\n'),
    "quoted keys": lambda text: re.sub(r"(?m)^( *)(\w+)", r'\1"\2"', text),
    "upper case": lambda text: re.sub(r"(?m)^ {0,2}\w+", lambda match: match[0].upper(), text),
    "bare labels": lambda text: re.sub(r'"(\w+)" \{', r"\1 {", text),
    "nested": lambda text: re.sub(r'("\w+") \{', r"= { \1 = {", text).replace("\n}", "\n}}"),
    "Windows": lambda text: "\ufeff" + text.replace("\n", "\r\n"),
    "JSON": as_json,
    "JSON with trailing commas": lambda text: as_json(text).replace('"\n', '",\n'),
}
DAMAGE = {
    "open block": lambda text: text + 'listener "tcp" {\n  address = "planted"',
    "missing braces": lambda text: text.replace("\n}", ""),
    "stray words": lambda text: text.replace("\n\n", "\nplanted\n") + "planted",
    "open string": lambda text: text.replace('"first"', '"planted'),
    "overwritten": lambda _text: "planted\0\0",
}


def install(root, **options):
    """Return a host whose server has data, and its configuration file."""
    host = Host(root)
    host.run(**options)
    (root / "data/a/raft").mkdir()
    (root / "data/a/raft/journal").touch()
    return host, root / "config/a/holdfast.hcl"


def test_every_spelling_gives_the_same_result(tmp_path):
    host, file = install(tmp_path, **OPTIONS)
    text = file.read_text()
    rotated = text.replace("current_key", "previous_key")
    rotated = rotated.replace('"static" {', f'"static" {{ current_key_id = "two" current_key = "{"b2" * 32}"')
    expected = host.run("restarted", check=True, log_format="standard", **OPTIONS)
    for name, respell in SPELLINGS.items():
        edited = respell(text)
        file.write_text(edited)
        assert host.run("restarted", check=True, log_format="standard", **OPTIONS) == expected, name
        assert not diff.needs_reload(ConfigFile(edited), ConfigFile(text)), name
        assert ConfigFile(edited).data_dir == str(tmp_path / "data/a"), name
        assert ownership.reason_to_keep(edited, ownership.CLUSTER, "holdfast", running=False) == "", name
        assert blocks.describe(blocks.for_rollback(edited, rotated)) == blocks.describe(rotated), name


def test_a_diff_shows_no_secret_that_was_added_on_the_host(tmp_path):
    host, file = install(tmp_path, **OPTIONS)
    text = file.read_text()
    for old, new in (
        ('token = "first"', 'token="planted"'),
        ('"first"', "<<END\n}\nplanted\nEND"),
        ("{\n", '{\nunheard_of = "planted"\nmap { planted = 1 }\n'),
        ("provider=mdns", "provider=mdns secret_access_key=planted"),
        ("provider=mdns", r"provider=mdns \"api_token\"=planted"),
        ("https://", "https://user:planted@"),
        ("https://", "https://user:a/planted@"),
        ("log_level", 'kms "planted" { a = "planted" }\nnote = ["planted"]\nlog_level'),
    ):
        for spell in (str, as_json):
            file.write_text(spell(text.replace(old, new)))
            for state, result_key in (("restarted", "diff"), ("present", "pending_diff")):
                shown = str(host.run(state, check=True, log_format="standard", **OPTIONS)[result_key])
                assert 'log_format = "json"' in shown
                assert "planted" not in shown, new


@pytest.mark.parametrize(
    "line",
    [
        "Environment=A=planted",
        "# planted",
        "ExecStartPre=/bin/a \\\nplanted=",
        "ExecStart=env TOKEN=planted a",
        "ExecStart=env BAO_HSM_PIN=planted a",
        "ExecStart=/wrapper --token planted",
        "ExecStart=/wrapper planted",
    ],
)
def test_a_diff_shows_no_secret_that_was_added_to_the_unit(line):
    wanted = "Environment=HOLDFAST_CONFIG_HASH=new\nExecStart=/new\n"
    old = wanted.replace("new", "old")
    shown = diff.masked_unit(old + line, wanted)
    assert shown.startswith(old)
    assert "planted" not in shown


def test_a_diff_shows_no_secret_of_the_wanted_unit():
    wanted = "Environment=VAULT_TOKEN=planted\nEnvironment=BAO_HSM_PIN=planted\nNice=1\n"
    assert diff.masked_unit(wanted, wanted) == "Environment=…\nEnvironment=…\nNice=1\n"
    command = "ExecStartPost=/bin/unseal planted\n"
    assert diff.masked_unit(command, command) == "ExecStartPost=…\n"


def test_a_diff_shows_no_command_that_was_added_to_a_system_file(tmp_path):
    file = tmp_path / "rotation"
    file.write_text("  rotate 7\n  postrotate\n    curl -u me:planted\n")
    changes = Changes(None, dry=True)
    changes.system_file(str(file), "  rotate 9\n  postrotate\n", Owner(None, None, 0o644))
    assert changes.diff[0]["before"] == "  rotate 7\n  postrotate\n…\n"


def test_only_another_value_in_the_environment_file_changes_the_seal(tmp_path):
    options = {**OPTIONS, "service_environment": {"BAO_TOKEN": "planted"}}
    host, file = install(tmp_path, **options)
    for text, changes in (("# The token\nBAO_TOKEN=planted\n", False), ("BAO_TOKEN='planted too'", True)):
        file.with_name("environment").write_text(text)
        result = host.run(check=True, log_format="standard", **options)
        assert result["seal"]["changes"] is changes
        assert "planted" not in str(result["pending_diff"])


def test_a_block_may_have_its_type_as_a_setting():
    listeners = [{"type": "unix", "address": "/socket"}, {"type": "tcp", "address": "127.0.0.1:1"}]
    devices = [{"type": "syslog", "path": "a"}, {"type": "syslog", "path": "b"}]
    plugins = [{"type": "auth", "name": "a"}, {"type": "auth", "name": "b"}]
    configuration = ConfigFile(json.dumps({"listener": listeners, "audit": devices, "plugin": plugins}))
    assert configuration.listen_addresses == ["127.0.0.1:1"]
    assert list(audit_blocks.declared(configuration.text)) == ["a/", "b/"]
    assert [plugin.name for plugin in PluginSetup.of(configuration.items).declarations] == ["a", "b"]


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_file_is_repaired_but_permits_no_unsafe_change(tmp_path, damage):
    host, file = install(tmp_path, **OPTIONS)
    text = file.read_text()
    file.write_text(DAMAGE[damage](text))
    for change in (DATABASE, {"storage_path": str(tmp_path / "elsewhere")}):
        with pytest.raises(ModuleFailed, match=r"has its data in|unknown whether the server would keep its storage"):
            host.run("restarted", **OPTIONS, **change)
    assert "cannot be identified" in host.run("absent", remove_only="left")["kept"]

    seal = host.run("planned", log_format="standard", **OPTIONS)["seal"]
    protection = blocks.Protection("static", "one")
    other_key = blocks.describe(text.replace('"one"', '"two"').replace("a1a1", "b2b2"))
    assert blocks.change_error(seal["wanted"], [seal["configured"]], protection) == ""
    assert "no longer has it" in blocks.change_error({}, [seal["configured"]], protection)
    assert "not among the keys" in blocks.change_error(other_key, [seal["configured"]], protection)

    repaired = host.run(**OPTIONS)
    assert file.read_text() == text
    assert re.fullmatch(r"# This file is not shown, because line \d+ .*\n", repaired["diff"][0]["before"])
    assert "planted" not in str(repaired)


@pytest.mark.parametrize("text", ["?", "ui = true"])
def test_a_server_with_a_database_and_an_illegible_file_keeps_its_table(tmp_path, text):
    host, file = install(tmp_path, **DATABASE)
    file.write_text(text)
    for options in ({}, {**DATABASE, "postgresql_table": "other"}):
        with pytest.raises(ModuleFailed, match="unknown whether the server would keep its storage"):
            host.run(**options)
    assert host.run(**DATABASE)["done"] == ["reload"]


def test_any_text_can_be_read():
    rng = random.Random(2)
    pieces = [*'{}[]=:,"\n #', "seal ", "storage ", '"raft"', "a = 1", "/*", "<<A\n", "A\n", "null", "\ufeff"]
    for _number in range(2000):
        text = "".join(rng.choices(pieces, k=rng.randrange(12)))
        configuration = ConfigFile(text)
        assert (blocks.UNKNOWN in blocks.describe(text)) == bool(configuration.error)
        assert ("not shown" in diff.masked_configuration(text, configuration)) == bool(configuration.error)
