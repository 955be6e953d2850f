# SPDX-License-Identifier: Apache-2.0
"""Tests of configuration files, environment variables and their error messages."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from holdfast.config import ConfigError, load_config
from holdfast.hcl.values import duration, integer
from holdfast.storage.registry.inmem import InmemConfig
from holdfast.storage.registry.raft import RaftConfig

from .conftest import load, minimal, refusal, write

FULL = """
# a server
ui = false
api_addr = "https://10.0.0.1:8200"
cluster_name = "prod"
log_level = "WARN"
log_format = "json"
disable_mlock = true
default_lease_ttl = "1h"
max_lease_ttl = 7200
storage "raft" {
  path    = "/var/lib/holdfast"
  node_id = "n1"
  performance_multiplier = 2
  snapshot_threshold = "1000"
  max_entry_size = 2097152
  autopilot_reconcile_interval = "3s"
  retry_join {
    leader_api_addr = "https://10.0.0.2:8200"
    leader_tls_servername = "node2"
  }
  retry_join {
    auto_join = "provider=x key=y"
    auto_join_scheme = "http"
  }
}
listener "tcp" {
  address = "0.0.0.0:8200"
  cluster_address = "[::1]:8301"
  tls_disable = "true"
  max_request_size = 1000
  max_request_json_memory = 2000
  max_request_json_strings = -1
  max_request_duration = "10s"
}
"""


def test_full_hcl(tmp_path: Path) -> None:
    config = load(tmp_path, FULL)
    storage = config.storage
    assert isinstance(storage, RaftConfig)
    assert (storage.path, storage.node_id, storage.performance_multiplier) == (Path("/var/lib/holdfast"), "n1", 2)
    assert (storage.snapshot_threshold, storage.max_entry_size) == (1000, 2097152)
    assert storage.autopilot_reconcile_interval == 3.0
    first, second = storage.retry_join
    assert first.params(True) == {
        "leader_api_addr": "https://10.0.0.2:8200", "leader_tls_servername": "node2", "retry": False, "non_voter": True,
    }  # fmt: skip
    assert second.params(False) == {
        "auto_join": "provider=x key=y", "auto_join_scheme": "http", "auto_join_port": 8200,
        "retry": False, "non_voter": False,
    }  # fmt: skip
    (listener,) = config.listeners
    assert (listener.address, listener.cluster_address) == (("0.0.0.0", 8200), ("::1", 8301))
    assert (listener.tls_disable, listener.max_request_size, listener.max_request_duration) == (True, 1000, 10.0)
    assert (listener.max_request_json_memory, listener.max_request_json_strings) == (2000, -1)
    assert (config.log_level, config.log_format, config.cluster_name) == ("warn", "json", "prod")
    assert (config.default_lease_ttl, config.max_lease_ttl) == (3600.0, 7200.0)
    assert (config.api_addr, config.cluster_addr) == ("https://10.0.0.1:8200", "https://10.0.0.1:8201")
    assert config.warnings == ()


def test_retry_join_as_a_json_string(tmp_path: Path) -> None:
    """Helm charts write the setting in this form."""
    text = r'retry_join = "[{\"leader_api_addr\": \"http://a:1\"}, {\"auto_join\": \"provider=mdns\"}]"'
    storage = load(tmp_path, minimal(f'path = "/data"\n{text}')).storage
    assert isinstance(storage, RaftConfig)
    assert [stanza.leader_api_addr or stanza.auto_join for stanza in storage.retry_join] == [
        "http://a:1",
        "provider=mdns",
    ]
    assert load(tmp_path, minimal('path = "/data"\nretry_join = ""')) == load(tmp_path, minimal('path = "/data"'))
    for wrong in ("[1]", "{", "7"):
        with pytest.raises(ConfigError, match="retry_join must be"):
            load(tmp_path, minimal(f'path = "/data"\nretry_join = "{wrong}"'))


def test_json_is_read_like_hcl(tmp_path: Path) -> None:
    text = (
        '{"storage": {"raft": {"path": "/data", "node_id": "n1", "retry_join": [{"leader_api_addr": "http://a:1"}]}},'
        ' "listener": [{"tcp": {"address": "127.0.0.1:1234", "tls_disable": 1}}], "log_level": "debug"}'
    )
    config = load(tmp_path, text, "server.json")
    assert isinstance(config.storage, RaftConfig)
    assert config.storage.retry_join[0].leader_api_addr == "http://a:1"
    assert (config.api_addr, config.cluster_addr) == ("http://127.0.0.1:1234", "https://127.0.0.1:1235")
    assert load(tmp_path, text, "config-without-suffix") == config


def test_directory(tmp_path: Path) -> None:
    write(tmp_path, 'storage "inmem" {}\n', "a.hcl")
    write(tmp_path, '{"listener": {"tcp": {"tls_disable": true}}}', "b.json")
    write(tmp_path, 'listener "tcp" {\n address = "127.0.0.1:9000"\n tls_disable = true\n}\n', "c.hcl")
    write(tmp_path, "not read", "readme.txt")
    config = load_config(tmp_path, {})
    assert isinstance(config.storage, InmemConfig)
    assert [listener.address[1] for listener in config.listeners] == [8200, 9000]


def test_an_empty_directory(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="contains no"):
        load_config(tmp_path, {})


def test_the_last_file_wins_for_a_repeated_key(tmp_path: Path) -> None:
    write(tmp_path, 'storage "inmem" {}\nlog_level = "loud"\nlistener "tcp" {\n tls_disable = true\n}\n', "a.hcl")
    write(tmp_path, 'storage "raft" {\n path = "/d"\n}\nlog_level = "debug"\n', "b.hcl")
    write(tmp_path, "not read", ".#b.hcl")  # an editor's lock file
    config = load_config(tmp_path, {})
    assert isinstance(config.storage, RaftConfig)
    assert config.log_level == "debug"
    write(tmp_path, '\nlog_level = "noisy"\ncolour = 1', "c.hcl")
    with pytest.raises(ConfigError, match="not noisy"):
        load_config(tmp_path, {})


RAFT = 'storage "raft"\n{\n  path = "/d"\n  node_id = "h"\n}\n'


@pytest.mark.parametrize(
    ("text", "path", "node_id", "size", "joins"),
    [
        (RAFT, "/d", "h", None, []),
        ('storage "raft" { path="/d", node_id="n1" }', "/d", "n1", None, []),
        ('"storage" "raft" {\n "path" = "/a"\n path = "/d"\n max_entry_size = 0x200000\n}', "/d", "", 2097152, []),
        (
            'storage = {\n raft = {\n path = "/d"\n retry_join = {\n leader_api_addr = "http://a"\n }\n'
            ' retry_join {\n leader_api_addr = "http://b"\n }\n }\n}',
            "/d", "", None, ["http://a", "http://b"],
        ),
    ],
)  # fmt: skip
def test_the_forms_of_a_block(
    tmp_path: Path, text: str, path: str, node_id: str, size: int | None, joins: list[str]
) -> None:
    config = load(tmp_path, f'{text}\nui = true\nui = false\nlistener "tcp"\n{{ tls_disable = 1 }}')
    storage = config.storage
    assert isinstance(storage, RaftConfig)
    assert (str(storage.path), storage.node_id, storage.max_entry_size) == (path, node_id, size)
    assert [stanza.leader_api_addr for stanza in storage.retry_join] == joins
    assert config.warnings == ()


def test_environment(tmp_path: Path) -> None:
    config = load(
        tmp_path,
        minimal('path = "/data"\n node_id = "file"\n retry_join {\n leader_api_addr = "http://a:1"\n }'),
        BAO_RAFT_PATH="/env",
        VAULT_RAFT_PATH="/vault",
        VAULT_RAFT_NODE_ID="env-id",
        BAO_RAFT_RETRY_JOIN_AS_NON_VOTER="true",
        BAO_API_ADDR="https://e:1",
        VAULT_CLUSTER_ADDR="e:7",
        BAO_LOG_LEVEL="trace",
    )
    storage = config.storage
    assert isinstance(storage, RaftConfig)
    assert (storage.path, storage.node_id, storage.retry_join_as_non_voter) == (Path("/env"), "env-id", True)
    assert (config.api_addr, config.cluster_addr, config.log_level) == ("https://e:1", "https://e:7", "trace")


def test_unknown_keys_are_named(tmp_path: Path) -> None:
    config = load(
        tmp_path,
        minimal(
            'path = "/data"\n  colour = "red"', "tls_disable = true\n  frobnicate = 1", "nonsense = 2\nlog_file = 1"
        ),
    )
    warnings = [warning.rsplit("/", 1)[-1] for warning in config.warnings]
    assert warnings == [
        "server.hcl:9: unknown or unsupported key nonsense",
        "server.hcl:10: log_file has no effect in holdfast: the log goes to standard error",
        'server.hcl:3: unknown or unsupported key colour in storage "raft"',
        'server.hcl:7: unknown or unsupported key frobnicate in listener "tcp"',
    ]


@pytest.mark.parametrize(("text", "ui"), [("", False), ("ui = true", True), ('ui = "true"', True)])
def test_the_ui_is_off_by_default(tmp_path: Path, text: str, ui: bool) -> None:
    config = load(tmp_path, minimal('path = "/data"', "tls_disable = true", text))
    assert (config.ui, config.warnings) == (ui, ())


def test_pem_files_and_heredocs(tmp_path: Path) -> None:
    pem = write(tmp_path, "-----BEGIN X-----\nabc\n", "ca.pem")
    config = load(
        tmp_path,
        minimal(f'path = "/d"\n retry_join {{\n leader_api_addr = "https://a:1"\n leader_ca_cert_file = "{pem}"\n }}\n'
                ' retry_join {\n  leader_api_addr = "https://b:1"\n  leader_ca_cert = <<EOT\nline1\nline2\nEOT\n }'),
    )  # fmt: skip
    assert isinstance(config.storage, RaftConfig)
    first, second = config.storage.retry_join
    assert first.leader_ca_cert == "-----BEGIN X-----\nabc\n"
    assert second.leader_ca_cert == "line1\nline2\n"
    assert "secret" not in repr(first)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "server.hcl: there is no storage block"),
        ('storage "raft" {\n path = \n}', "server.hcl:2: this is not valid HCL near 'path': a value is expected"),
        ('storage "raft" {\n path = "a"', "server.hcl:2: this is not valid HCL near 'path'"),
        (
            'storage "consul" {}\n',
            'server.hcl:1: storage "consul" is not supported, use "raft" or "file" or "inmem" or "postgresql"',
        ),
        ('storage "inmem" {}\nstorage "raft" {\n path = "x"\n}\n', "server.hcl:2: only one storage block is possible"),
        ("storage {}\n", "server.hcl:1: storage needs a label"),
        ("storage = 5\n", "server.hcl:1: storage must be a block, not a value"),
        ('storage "inmem" {}\n', 'server.hcl: there is no listener "tcp" block'),
        ('storage "inmem" {}\nlistener "unix" {}\n', 'server.hcl:2: listener "unix" is not supported, use "tcp"'),
        (minimal(""), 'server.hcl:1: storage "raft" needs a path'),
        (minimal('path = "a"\n  path {}'), "server.hcl:3: path is both a value and a block"),
        (minimal('path = "a"\n  max_entry_size = "big"'), "server.hcl:3: max_entry_size: a whole number is expected"),
        (minimal('path = "a"\n  trailing_logs = -1'), "server.hcl:3: trailing_logs: the number must not be negative"),
        (
            minimal(listener="tls_disable = maybe"),
            "server.hcl:5: this is not valid HCL near 'tls_disable': a string needs quotes",
        ),
        (minimal(listener='tls_disable = "maybe"'), "server.hcl:5: tls_disable: true or false is expected"),
        (minimal(listener='address = "a:b:c"'), "server.hcl:5: address: an address such as 10.0.0.1:8200 is expected"),
        (
            minimal(listener='address = "{{ GetPrivateIp }}:1"'),
            "server.hcl:5: address: the template function GetPrivateIp",
        ),
        (minimal(top='api_addr = "https://a:1/vault"'), "server.hcl: api_addr: the address must end after its port"),
        (minimal(listener='tls_disable = true\n  address = ":1"'), "server.hcl: api_addr must be set, because"),
        (minimal('path = "a"\n  disable_clustering = true'), "server.hcl:3: disable_clustering cannot be honoured"),
        (minimal(listener='http_idle_timeout = "5 minutes"'), "server.hcl:5: http_idle_timeout: a duration such as"),
        (minimal(listener=""), 'server.hcl: listener "tcp" 127.0.0.1:8200 needs tls_cert_file'),
        (
            minimal(listener='tls_cert_file = "/nope/c"\n  tls_key_file = "/nope/k"'),
            'server.hcl: listener "tcp" 127.0.0.1:8200: tls_cert_file /nope/c does not exist or is not readable',
        ),
        (minimal(listener="tls_cert_logins = true"), "tls_cert_logins needs tls_client_ca_file"),
        (minimal(listener="tls_cert_logins = true\ntls_disable = true"), "conflicts with tls_disable;"),
        (minimal(listener="tls_cert_logins = true\ntls_disable_client_certs = true"), "with tls_disable_client_certs"),
        (minimal(listener='tls_min_version = "tls10"'), "must be tls12 or tls13, not tls10"),
        (minimal(listener='tls_disable = true\n  address = "0.0.0.0:1"'), "server.hcl: api_addr must be set, because"),
        (minimal(top='api_addr = "http://0.0.0.0:1"'), "server.hcl: api_addr: 0.0.0.0 is not an address"),
        (
            minimal(top='api_addr = "ftp://a:1"'),
            "server.hcl: api_addr: the address must begin with https:// or http://",
        ),
        (minimal(top='cluster_addr = "https://[::]:1"'), "server.hcl: cluster_addr: :: is not an address"),
        (minimal(top='api_addr = "http://a:65535"'), "server.hcl: cluster_addr: port 65536 is out of range"),
        (minimal(top='log_level = "loud"'), "server.hcl: log_level must be one of trace, debug, info, warn, error"),
        (minimal(top='log_format = "xml"'), "server.hcl: log_format must be standard or json, not xml"),
        (minimal(top='seal "ocikms" {}'), 'server.hcl:7: seal "ocikms" is not supported, use one of awskms, shamir'),
        (minimal(top='seal "shamir" {\n  key = "x"\n}'), "the Shamir seal has no setting key; remove it"),
        (minimal(top='audit "http" {}'), 'server.hcl:7: there is no audit device "http" here; this server has: file'),
        (minimal(top='seal "shamir" {}\nseal "shamir" {}'), "there are 2 seal blocks; keep one"),
        (minimal(top='default_lease_ttl = "9999h"'), "default_lease_ttl must not be greater than max_lease_ttl"),
        (
            minimal('path = "a"\n  retry_join {\n  auto_join = "b"\n  auto_join_scheme = "ftp"\n  }'),
            'server.hcl:5: invalid scheme "ftp"; must either be http or https',
        ),
        (
            minimal('path = "a"\n  retry_join {\n  auto_join = "b"\n  auto_join_port = 65536\n  }'),
            "server.hcl:5: invalid auto_join_port 65536; must be between 1 and 65535",
        ),
        (
            minimal('path = "a"\n  retry_join {\n  auto_join = "b"\n  auto_join_port = -1\n  }'),
            "server.hcl:5: auto_join_port: ",
        ),
        (
            minimal('path = "a"\n  retry_join {\n  leader_api_addr = "a"\n  leader_client_cert = "x"\n  }'),
            "server.hcl:3: leader_client_cert and leader_client_key must be given together",
        ),
        (
            minimal('path = "a"\n  retry_join {\n  leader_api_addr = "a"\n  leader_ca_cert_file = "/nope"\n  }'),
            "server.hcl:5: cannot read leader_ca_cert_file /nope: No such file or directory",
        ),
        (minimal('path = "a"\n  retry_join_as_non_voter = true'), "retry_join_as_non_voter needs a retry_join stanza"),
    ],
)
def test_invalid_configurations_are_refused(tmp_path: Path, text: str, message: str) -> None:
    assert message in refusal(tmp_path, text)
    assert list(tmp_path.iterdir()) == [tmp_path / "server.hcl"]


def test_a_stanza_may_have_address_and_auto_join_and_empty_values_use_defaults(tmp_path: Path) -> None:
    config = load(
        tmp_path,
        minimal(
            'path = "a"\n retry_join {\n leader_api_addr = "https://[::1]:8200"\n'
            ' auto_join = "provider=x secret=hunter2"\n'
            ' auto_join_scheme = ""\n auto_join_port = 0\n leader_ca_cert = ""\n }'
        ),
    )
    (stanza,) = config.storage.retry_join
    assert stanza.params(False) == {
        "leader_api_addr": "https://[::1]:8200", "auto_join": "provider=x secret=hunter2",
        "auto_join_scheme": "https", "auto_join_port": 8200, "retry": False, "non_voter": False,
    }  # fmt: skip
    assert "hunter2" not in repr(config)


def test_an_empty_stanza_is_ignored_with_a_warning(tmp_path: Path) -> None:
    config = load(tmp_path, minimal('path = "a"\n retry_join {}\n retry_join_as_non_voter = true'))
    assert config.storage.retry_join == ()
    assert any("retry_join has neither leader_api_addr nor auto_join" in warning for warning in config.warnings)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("{", "c.json:1: this is not valid JSON"),
        ("[]", "c.json: the configuration must be a JSON object"),
        ('{"a": 1, "a": 2}', "c.json: a is set twice"),
        ("[" * 100_000, "c.json: this is not valid JSON: nested too deeply"),
    ],
)
def test_invalid_json_configurations_are_refused(tmp_path: Path, text: str, message: str) -> None:
    assert message in refusal(tmp_path, text, "c.json")


def test_an_unreadable_file_is_reported(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"cannot read the configuration .*No such file"):
        load_config(tmp_path / "none.hcl", {})
    (tmp_path / "binary.hcl").write_bytes(b"\xff\xff")
    with pytest.raises(ConfigError, match="not text in UTF-8"):
        load_config(tmp_path / "binary.hcl", {})


def test_bad_environment_names_the_variable(tmp_path: Path) -> None:
    text = refusal(tmp_path, minimal(), BAO_RAFT_RETRY_JOIN_AS_NON_VOTER="perhaps")
    assert text == (
        "environment variable BAO_RAFT_RETRY_JOIN_AS_NON_VOTER: retry_join_as_non_voter: true or false is expected"
    )


def test_error_messages_contain_no_secrets(tmp_path: Path) -> None:
    text = refusal(tmp_path, 'storage "raft" {\n leader_client_key = "hunter2" "hunter3"\n}')
    assert "hunter" not in text


@pytest.mark.parametrize(
    ("value", "seconds"),
    [
        ("10", 10),
        (10, 10),
        ("1h30m", 5400),
        ("500ms", 0.5),
        ("24h0m0s", 86400),
        ("1.5s", 1.5),
        ("2d", 172800),
        (".5h", 1800),
        ("+1h", 3600),
    ],
)
def test_durations(value: Any, seconds: float) -> None:
    assert duration(value) == pytest.approx(seconds)


EMPTY = {
    "top": (
        "default_lease_ttl",
        "max_lease_ttl",
        "disable_clustering",
        "default_max_request_duration",
        "disable_mlock",
    ),
    "raft": (
        "performance_multiplier",
        "snapshot_threshold",
        "max_entry_size",
        "max_transaction_size",
        "autopilot_reconcile_interval",
    ),
    "listener": (
        "tls_min_version",
        "tls_max_version",
        "http_idle_timeout",
        "max_request_size",
        "x_forwarded_for_hop_skips",
    ),
}


def test_empty_strings_count_as_unset(tmp_path: Path) -> None:
    top, raft, listener = ("\n".join(f'{key} = ""' for key in EMPTY[name]) for name in EMPTY)
    plain = load(tmp_path, minimal('path = "/data"', "tls_disable = true"))
    assert load(tmp_path, minimal(f'path = "/data"\n{raft}', f"tls_disable = true\n{listener}", top)) == plain


def test_zero_selects_the_default_for_listener_limits(tmp_path: Path) -> None:
    """Taken literally, 0 would reject every body and wait forever for incomplete headers."""
    names = (
        "max_request_size",
        "max_request_duration",
        "http_read_header_timeout",
        "http_read_timeout",
        "http_idle_timeout",
    )
    zeros = "\n".join(f"{name} = 0" for name in names)
    (plain,) = load(tmp_path, minimal(listener="tls_disable = true")).listeners
    assert load(tmp_path, minimal(listener=f"tls_disable = true\n{zeros}")).listeners == (plain,)
    endless = load(tmp_path, minimal(listener="tls_disable = true\nmax_request_size = -1"))
    assert endless.listeners[0].max_request_size == 64 * 1024 * 1024
    assert "max_request_size cannot be unlimited" in endless.warnings[0]


def test_tls_versions_are_ignored_when_tls_is_disabled(tmp_path: Path) -> None:
    load(tmp_path, minimal(listener='tls_disable = true\ntls_min_version = "tls10"'))


def test_the_seal_type_from_the_environment(tmp_path: Path) -> None:
    assert load(tmp_path, minimal(), BAO_SEAL_TYPE="shamir").seal == load(tmp_path, minimal()).seal
    with pytest.raises(ConfigError, match='environment variable VAULT_SEAL_TYPE: seal "pkcs11" is not supported'):
        load(tmp_path, minimal(), VAULT_SEAL_TYPE="pkcs11")


@pytest.mark.parametrize("value", ["", "x", "1x", "-1s", -1, True, None, "1h x"])
def test_bad_durations(value: Any) -> None:
    with pytest.raises(ValueError, match="duration"):
        duration(value)


@pytest.mark.parametrize(("written", "read"), [(2.0, 2), (1e3, 1000), (2.5, None), (float("inf"), None), (True, None)])
def test_accepted_forms_of_integers(written: float, read: int | None) -> None:
    if read is None:
        with pytest.raises(ValueError, match="a whole number is expected"):
            integer(written)
    else:
        assert repr(integer(written)) == repr(read)
