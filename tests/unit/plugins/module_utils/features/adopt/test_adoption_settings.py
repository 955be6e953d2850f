# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the exported variables keep every setting, and that any other value is named."""

from __future__ import annotations

import json
import os
import subprocess
import time

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import hcl
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import OPENBAO
from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt import needs
from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt.old_server import OldServer
from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt.setup import Setup
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.diff import has_secret
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.known_settings import is_known
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import text_of
from ansible_collections.holdfast.raft.tests.unit.plugins import old_hosts

SECRET = "s3cr3t-value"
PROCESS_OBSTACLES = OldServer.process_obstacles  # The simulated host replaces it.


def change(host, configuration="", unit="", environment="", flags=""):
    """Add text to the files of the layout `vault_package`."""
    host.edit(f"{host.root}/etc/vault.d/vault.hcl", r"\Z", f"\n{configuration}\n")
    host.edit(host.layout.unit_file, r"\[Install\]", f"{unit}\n[Install]")
    host.edit(host.layout.unit_file, r" server ", f" server {flags} ")
    host.write(f"{host.root}/etc/vault.d/vault.env", environment)


def test_the_variables_of_each_layout_change_nothing(any_host):
    files = any_host.files()
    assert any_host.export()["obstacles"] == []
    assert any_host.differences(any_host.options()) == []
    assert any_host.files() == files


def test_an_autopilot_block_is_left_out_because_it_has_no_effect(host):
    host.edit(
        f"{host.root}/etc/vault.d/vault.hcl", r'storage "raft" \{', 'storage "raft" {\nautopilot { min_quorum = 3 }'
    )
    assert "autopilot" not in host.options().get("storage_settings", {})
    assert host.differences(host.options()) == []


def test_standbys_that_answer_reads_are_a_difference_unless_the_inventory_keeps_them(tmp_path, monkeypatch):
    monkeypatch.setattr(old_hosts, "VERSION", "2.6.2")
    host = old_hosts.OldHost("openbao_package", tmp_path, monkeypatch)
    assert [difference["name"] for difference in host.export()["differences"]] == ["disable_standby_reads"]
    options = host.options()
    assert host.differences({**options, "settings": {**options["settings"], "disable_standby_reads": False}}) == []


def test_the_defaults_of_the_collection_would_be_differences(host):
    names = ("unit", "storage_path", "node_id", "api_addr", "user", "group", "prefix", "config_dir", "service_manager")
    options = {name: value for name, value in host.options().items() if name in (*names, "listener_settings")}
    differences = host.differences(options)
    assert {"ui", "cluster_name", "log_format", "storage.raft.retry_join"} <= set(differences)
    assert {"listener.[::]:8200.address", "telemetry.disable_hostname"} <= set(differences)


@pytest.mark.parametrize(
    ("additions", "variable", "expected"),
    [
        ({"flags": "-log-level Debug", "environment": "VAULT_LOG_LEVEL=warn"}, "node_log_level", "debug"),
        ({"configuration": 'log_level = "Err"'}, "node_log_level", "error"),
        ({"environment": "VAULT_RAFT_NODE_ID='from the environment'"}, "node_id", "from the environment"),
        ({"unit": 'Environment="A=b c" D=e', "environment": "D=f\r\n"}, "environment", {"A": "b c", "D": "f"}),
        ({"environment": "VAULT_API_ADDR=https://lb.example"}, "node_settings", {"api_addr": "https://lb.example"}),
        ({"environment": "VAULT_CLUSTER_ADDR=https://10.0.0.1:9201"}, "node_cluster_addr", "https://10.0.0.1:9201"),
        ({"configuration": 'seal "awskms" {}'}, "seal", {"awskms": {}}),
        (
            {"configuration": 'user_lockout "all" { lockout_threshold = 7 }'},
            "node_settings",
            {"user_lockout": [{"all": {"lockout_threshold": 7}}]},
        ),
        (
            {"configuration": f'service_registration "consul" {{ token = "{SECRET}" }}'},
            "node_hcl",
            f'service_registration "consul" {{\n  token = "{SECRET}"\n}}\n',
        ),
        (
            {"configuration": f'telemetry {{ circonus_api_token = "{SECRET}" }}'},
            "node_hcl",
            f'telemetry = {{ "circonus_api_token" = "{SECRET}", }}\n',
        ),
        (
            {"configuration": 'pid_file = "/run/vault/pid"', "unit": "RuntimeDirectory=vault\nLimitNOFILE=99"},
            "node_unit_settings",
            {"RuntimeDirectory": "vault", "LimitNOFILE": "99", "ReadWritePaths": None},
        ),
        (
            {"configuration": 'log_file = "/proc/server/"'},
            "node_unit_settings",
            {"ReadWritePaths": "/proc/server", "UMask": "0022"},
        ),
        (
            {"environment": "A=a,\\\nb\\ c \n# B='\nexport C=d\nE=\nF=\"g\" 'h'\nI=it's"},
            "environment",
            {"A": "a,b c", "B": None, "C": None, "E": "", "F": "gh", "I": "it's"},
        ),
        (
            {"environment": "TMPDIR=/proc/a\nVAULT_PLUGIN_TMPDIR=/proc/b"},
            "node_unit_settings",
            {"ReadWritePaths": "/proc/a /proc/b"},
        ),
        (
            {"environment": "VAULT_CLUSTER_ADDR=https://VAULT01.example:8201"},
            "node_settings",
            {"cluster_addr": "https://VAULT01.example:8201"},
        ),
        ({"unit": "LimitNOFILE="}, "node_unit_settings", {"LimitNOFILE": "524288"}),
        (
            {"unit": "ConfigurationDirectory=a\nCacheDirectory=b\nMemoryAccounting=yes"},
            "node_unit_settings",
            {"ConfigurationDirectory": "a", "CacheDirectory": "b", "MemoryAccounting": "yes"},
        ),
        ({"unit": "After=data.mount \\\n  network.target"}, "node_unit_settings", {"After": "data.mount"}),
    ],
)
def test_other_settings_are_kept(host, additions, variable, expected):
    change(host, **additions)
    value = host.export()["variables"][f"holdfast_{variable}"]
    if isinstance(expected, dict):
        value = {name: value.get(name) for name in expected}
    assert value == expected
    assert host.differences(host.options()) == []


@pytest.mark.parametrize(("pattern", "replacement"), [("storage", "backend"), ("tls_key", "tls_disable = 1\ntls_key")])
def test_older_spellings_and_unused_certificates_are_no_differences(host, pattern, replacement):
    host.edit(f"{host.root}/etc/vault.d/vault.hcl", pattern, replacement)
    assert host.differences(host.options()) == []


@pytest.mark.parametrize(
    "additions",
    [
        {"unit": "ExecReload=\nExecReload=/bin/kill --signal HUP"},
        {"unit": "ExecReload=\nExecReload=/usr/bin/env kill -s SIGHUP $MAINPID"},
        {"unit": "ExecReload=\nExecReload=/bin/kill --signal -HUP $MAINPID"},
        {"unit": "ExecStartPre=/sbin/setcap 'cap_ipc_lock=+ep' /usr/bin/vault"},
        {"unit": "PrivateTmp=no", "environment": "TMPDIR=/tmp"},
    ],
)
def test_harmless_lines_of_handwritten_units_are_no_obstacles(host, additions):
    change(host, **additions)
    assert host.export()["obstacles"] == []
    assert "unit_settings" not in host.options()
    assert host.differences(host.options()) == []


def test_an_empty_argument_is_ignored_only_at_the_end(host):
    host.edit(host.layout.unit_file, r"\nLimitNOFILE", " ${UNSET}\nLimitNOFILE")
    assert host.differences(host.options()) == []
    change(host, flags="${UNSET}")
    assert "an argument that is not a flag" in host.export()["obstacles"][0]


def test_an_empty_value_in_retry_join_is_no_difference(host):
    host.edit(f"{host.root}/etc/vault.d/vault.hcl", "leader_api_addr", 'leader_tls_servername = ""\nleader_api_addr')
    assert host.differences(host.options()) == []


def test_addresses_in_the_storage_block_count_unless_the_top_level_has_them(host):
    file = f"{host.root}/etc/vault.d/vault.hcl"
    host.edit(file, "cluster_addr .*", "")
    host.edit(file, "node_id ", 'cluster_addr = "https://a:9201"\nredirect_addr = "https://unused"\nnode_id')
    options = host.options()
    assert options["cluster_addr"] == "https://a:9201"
    assert "api_addr" not in options["settings"]
    assert host.differences(options) == []


def test_a_line_of_a_long_secret_does_not_become_the_name_of_a_variable(host):
    change(host, environment='KEY="first line\nc2VjcmV0==\nlast line"\nNEXT=1')
    exported = host.export()
    assert list(exported["variables"]["holdfast_environment"]) == ["KEY", "NEXT"]
    assert "its variable KEY has several lines" in exported["obstacles"][0]


def test_root_keeps_its_access_to_the_files_of_other_accounts():
    setup = Setup.of(OPENBAO, (), {})
    assert needs.unit_settings(setup, {})["CapabilityBoundingSet"] == "CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER"
    assert (
        "CAP_CHOWN" not in needs.unit_settings(setup, {"CapabilityBoundingSet": ["~CAP_CHOWN"]})["AmbientCapabilities"]
    )
    assert needs.unit_settings(setup, {"User": ["openbao"]}) == {"LimitNOFILE": "524288"}
    assert needs.unit_settings(setup, {"CapabilityBoundingSet": ["CAP_SYSLOG"]}) == {"LimitNOFILE": "524288"}


@pytest.mark.parametrize(
    ("value", "is_secret"),
    [
        ([{"auto_join": "provider=aws tag_key=role tag_value=vault"}], False),
        ([{"auto_join": "provider=aws secret_access_key=a"}], True),
        ({"telemetry": {"circonus_api_url": "https://ada:a@example.com/"}}, True),
        ('[{"leader_client_key": "-----BEGIN EC PRIVATE KEY-----"}]', True),
        ({"tls_key_file": "/a"}, False),
    ],
)
def test_a_secret_is_found_inside_a_value(value, is_secret):
    assert has_secret(value) == is_secret


def test_a_difference_shows_no_secret(host):
    seal = f'seal "transit" {{ address = "{SECRET}" }}\ntelemetry {{ circonus_api_token = "{SECRET}" }}'
    change(host, configuration=seal, unit=f"ExecStartPost=/bin/notify {SECRET}", environment=f"A={SECRET}")
    options = {**host.options(), "seal": "{}", "hcl": "", "service_environment": "{}"}
    result = host.run(options, "adopt", "planned")
    names = {difference["name"] for difference in result["adoption"]["differences"]}
    assert {"seal.transit.address", "telemetry.circonus_api_token", "unit.ExecStartPost", "environment.A"} <= names
    assert SECRET not in json.dumps(result)


def with_directory(host, files):
    """Let the unit name its configuration directory, and add files to that."""
    host.edit(host.layout.unit_file, r"-config=\S+", f"-config={host.root}/etc/vault.d")
    for name, text in files.items():
        host.write(f"{host.root}/etc/vault.d/{name}", text)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("init.json", json.dumps({"unseal_keys_b64": [SECRET], "unseal_shares": 1, "root_token": SECRET})),
        ("init.json", json.dumps({"keys": [SECRET], "keys_base64": [SECRET], "recovery_keys": None})),
        ("init.json", json.dumps({"cluster_name": "a", "data": {"recovery_keys_hex": [SECRET]}, "note": SECRET})),
        ("keys.hcl", f'first = "{SECRET}"'),
        ("admin.hcl", f'path "{SECRET}" {{ capabilities = ["read"] }}\npath "b" {{ capabilities = ["list"] }}'),
        ("account.json", json.dumps({"type": "service_account", "project": {"name": SECRET}})),
    ],
)
def test_a_file_that_is_no_configuration_is_named_and_left_out(host, name, text):
    with_directory(host, {name: text})
    exported = host.export()
    options = host.options()
    assert [note.split()[0] for note in exported["notes"]] == [f"{host.root}/etc/vault.d/{name}"]
    assert host.differences(options) == []
    result = host.run(options, "adopt", "restarted")
    assert SECRET not in json.dumps([exported, result]) + text_of(result["configuration"])


@pytest.mark.parametrize("text", [f'["{SECRET}"]', f"Unseal Key 1: {SECRET}"])
def test_a_file_with_which_the_old_unit_cannot_start_is_an_obstacle(host, text):
    with_directory(host, {"keys.json": text})
    exported = host.export()
    assert exported["variables"]
    assert "keys.json is no configuration" in exported["obstacles"][0]
    assert SECRET not in json.dumps(exported)


@pytest.mark.parametrize(
    ("name", "is_named"),
    [("UNSEAL_KEY_1", True), ("VAULT_RECOVERY_KEYS", True), ("ROOT_TOKEN", True), ("AWS_SECRET_ACCESS_KEY", False)],
)
def test_keys_in_the_environment_are_named(host, name, is_named):
    change(host, environment=f"{name}={SECRET}")
    exported = host.export()
    assert [name in note for note in exported["notes"]] == ([True] if is_named else [])
    assert SECRET not in json.dumps(exported["notes"])
    assert exported["variables"]["holdfast_environment"] == {name: SECRET}


def test_only_a_configuration_must_be_older_than_the_process(host):
    with_directory(host, {"init.json": '{"keys": []}', "emptied.hcl": "# ui = true"})
    files = OldServer.read(host.layout.unit_file, text_of(host.layout.unit_file)).files
    assert {"init.json", "emptied.hcl"} & set(map(os.path.basename, files)) == {"emptied.hcl"}


def test_an_inventory_of_an_earlier_version_may_have_what_is_now_left_out(host):
    with_directory(host, {"other.json": '{"colour": "red"}'})
    options = host.options()
    options["settings"].update(colour="red", size=1)
    assert host.differences(options) == ["size"]


def test_the_error_about_a_repeated_setting_names_the_files(host):
    with_directory(host, {"z.hcl": "ui = false"})
    directory = f"{host.root}/etc/vault.d"
    assert f"sets ui more than once (in {directory}/vault.hcl, {directory}/z.hcl)" in host.export()["obstacles"][0]


@pytest.mark.parametrize(
    ("pattern", "replacement"),
    [
        ("storage", f'note = "{SECRET}"\nstorage'),
        ("storage", f'cache_size {{ note = "{SECRET}" }}\nstorage'),
        ("storage", f'telemetry {{ note = ["{SECRET}"] }}\nstorage'),
        ("storage", f'user_lockout "all" {{ note = "{SECRET}" }}\nstorage'),
        ("storage", f'listener "unix" {{\naddress = "/run/own/a"\nnote = "{SECRET}"\n}}\nstorage'),
        ("tls_key_file", f'note = "{SECRET}"\ntls_key_file'),
        ("tls_key_file", f'telemetry {{ note = "{SECRET}" }}\ntls_key_file'),
        ("node_id ", f'note = "{SECRET}"\nnode_id '),
        ("node_id ", f'retry_join {{ auto_join = "provider=os login={SECRET}" }}\nnode_id '),
    ],
)
def test_an_unknown_setting_is_kept_but_private(host, pattern, replacement):
    options_without_it = host.options()
    host.edit(f"{host.root}/etc/vault.d/vault.hcl", pattern, replacement)
    assert SECRET not in json.dumps(host.export()["variables"]["holdfast_node_settings"])
    assert host.differences(host.options()) == []

    differences = host.run(options_without_it, "adopt", "planned")["adoption"]["differences"]
    assert differences
    assert SECRET not in json.dumps(differences)
    options = host.options()
    host.run(options, "adopt", "restarted")
    result = host.run({**options, "log_format": "json", "_ansible_diff": True}, "", "restarted")
    assert SECRET in text_of(result["configuration"])
    assert "storage" in json.dumps(result["diff"])
    assert result["invocation"] == {}
    assert SECRET not in json.dumps(result)


def test_the_settings_of_each_layout_are_known(any_host):
    setup = OldServer.read(any_host.layout.unit_file, text_of(any_host.layout.unit_file)).setup
    blocks = [(block.name, block.body) for block in setup.blocks if block.name in ("listener", "storage")]
    assert [name for name, value in [*setup.settings.items(), *blocks] if not is_known([name], value)] == []


@pytest.mark.parametrize(
    "directive",
    [
        "ExecStartPost=/bin/unseal",
        "ExecStartPre=/sbin/setcap cap_ipc_lock=+ep /usr/bin/vault\nExecStartPre=/bin/fetch",
        "LoadCredential=a:/b",
        "AmbientCapabilities=CAP_DAC_OVERRIDE",
        "ConditionPathExists=/mnt/a",
        "WantedBy=a.mount",
    ],
)
def test_an_unknown_directive_is_a_difference(host, directive):
    change(host, unit=directive)
    name = directive.partition("=")[0]
    assert name in host.export()["obstacles"][0]
    assert host.differences(host.options()) == [f"unit.{name}"]


def test_an_unknown_directive_can_be_copied(host):
    change(host, unit="ExecStartPost=/bin/a\nExecStartPost=/bin/b\nBindsTo=a.mount")
    options = {**host.options(), "unit_settings": {"ExecStartPost": ["/bin/a", "/bin/b"], "BindsTo": "a.mount"}}
    assert host.differences(options) == []
    host.run(options, "adopt", "restarted")
    unit_section, service_section = host.running.split("[Service]")
    assert "BindsTo=a.mount\n" in unit_section
    assert "ExecStartPost=/bin/a\nExecStartPost=/bin/b\n" in service_section


@pytest.mark.parametrize(
    ("additions", "obstacle"),
    [
        ({"unit": "ExecStart=\nExecStart=/usr/bin/docker run vault server"}, "A container or a wrapper"),
        ({"unit": "ExecStart=\nExecStart=/bin/sh -c '. /etc/a; exec vault server'"}, "a shell script"),
        ({"flags": "-config=/etc/%i.hcl"}, "has a specifier"),
        ({"unit": "ExecStart=\nExecStart=/bin/sh -c 'exec vault server >> /a.log 2>&1'"}, "=append:/a.log"),
        ({"unit": "ExecStart=\nExecStart=/bin/sh -c $UNSET"}, "starts nothing"),
        ({"flags": "-recovery"}, "the flag -recovery"),
        ({"flags": "-config=/missing.hcl"}, "/missing.hcl is missing"),
        ({"unit": "EnvironmentFile=/missing"}, "/missing was not found"),
        ({"unit": "User=nobody-has-this-name"}, "does not exist"),
        ({"configuration": "ui = false"}, "sets ui more than once"),
        ({"configuration": "ui = maybe"}, "is not valid HCL"),
        ({"configuration": 'seal "gcpckms" { credentials = "/home/vault/key.json" }'}, "a path in /home"),
        ({"configuration": 'log_file = "vault.log"'}, "log_file is a relative path"),
        ({"configuration": 'listener "tcp" { tls_acme_domains = ["a"] }'}, "One with ACME"),
        ({"environment": "TPM=/dev/tpm0"}, "environment.TPM is a path in /dev"),
    ],
)
def test_a_server_that_is_not_understood_has_an_obstacle(host, additions, obstacle):
    change(host, **additions)
    assert obstacle in "".join(host.export()["obstacles"])


def test_other_storage_and_other_editions_are_refused(host):
    host.edit(f"{host.root}/etc/vault.d/vault.hcl", '"raft"', '"file"')
    assert "Move from file storage to Raft" in host.export()["obstacles"][0]
    host.install_program("1.19.0+ent")
    assert "Enterprise" in host.export()["obstacles"][0]


def test_one_inspection_has_all_obstacles_and_differences(host):
    options = {**host.options(), "log_format": "json"}
    host.install_program("1.0.0")
    os.mkdir(f"{host.our_unit}.d")
    os.symlink("missing", f"{host.our_unit}.d/override.conf")
    report = host.run(options, "adopt", "planned")["adoption"]
    assert ["must be Vault 2.1.0" in report["obstacles"][0], "drop-in" in report["obstacles"][1]] == [True, True]
    assert report["differences"] == [{"name": "log_format", "old": '"standard"', "new": '"json"'}]


def test_the_files_must_describe_the_running_process(host):
    server = OldServer.read(host.layout.unit_file, text_of(host.layout.unit_file))
    assert "not running" in PROCESS_OBSTACLES(server, 0)[0]
    pipe = subprocess.PIPE
    with subprocess.Popen(["/bin/cat", "-"], stdin=pipe, stdout=pipe, bufsize=0, env={"A": "1"}) as process:
        process.stdin.write(b"ready\n")
        process.stdout.readline()  # Popen can return before /proc shows the arguments and the environment.
        assert "another program" in PROCESS_OBSTACLES(server, process.pid)[0]
        server.command = ["/bin/cat", "-"]
        assert PROCESS_OBSTACLES(server, process.pid) == []
        server.command = ["/bin/cat"]
        server.environment = {"A": SECRET}
        arguments, environment = PROCESS_OBSTACLES(server, process.pid)
        assert ("other arguments" in arguments, "values for A " in environment, SECRET in environment) == (1, 1, 0)
        os.utime(server.files[-1], (0, time.time() + 60))
        assert "vault.hcl is newer than its process" in PROCESS_OBSTACLES(server, process.pid)[0]


@pytest.mark.parametrize(
    ("text", "data"),
    [
        ("a = 0640", 0o640),
        ("a = 1.5", 1.5),
        ('a = ["1", true]', ["1", True]),
        (r'a = "\x41\U0001F511\t\\n${b\n}"', "A\U0001f511\t\\n${b\\n}"),
        ("a = <<-END\n    b\n     c\n    END", "b\n c\n"),
        ('a "b" { X-Name = 1\n c {}\n c {} }', {"b": {"X-Name": 1, "c": [{}, {}]}}),
        ('{"a": {"b": 1}, "a": {"b": 2}}', [{"b": 1}, {"b": 2}]),
    ],
)
def test_values_keep_their_types_and_repeated_blocks_are_not_lost(text, data):
    assert [item.data for item in hcl.read(text)] == [data]
