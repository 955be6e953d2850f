# SPDX-License-Identifier: Apache-2.0
"""`audit` blocks, in the forms that OpenBao reads."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from holdfast.audit.types import DeviceConfig
from holdfast.config import Config, ConfigError, load_config
from holdfast.config.tree import needs_restart

OPTIONS = {"file_path": "/log/a", "log_raw": True}
HCL = 'options { file_path = "/log/a"\n log_raw = true }'


def load(tmp_path: Path, text: str) -> Config:
    (tmp_path / "a.hcl").write_text(
        'storage "inmem" {}\nlistener "tcp" { tls_disable = true }\napi_addr = "http://a:1"'
    )
    (tmp_path / "b.hcl").write_text(text)
    return load_config(tmp_path, {})


@pytest.mark.parametrize(
    "text",
    [
        f'audit "file" "Main" {{ {HCL} }}',
        'audit "file" "Main/" { options = { "file_path" = "/log/a", "log_raw" = "true", } }',
        f'audit {{ type = "file"\n path = "Main"\n {HCL} }}',
        f'audit "file" {{ path = "Main"\n {HCL} }}',
        json.dumps({"audit": {"file": {"Main": {"options": OPTIONS}}}}),
        json.dumps({"audit": [{"file": [{"Main": [{"options": [OPTIONS]}]}]}]}),
        json.dumps({"audit": [{"type": "file", "path": "Main", "options": OPTIONS}]}),
    ],
)
def test_accepted_forms_of_an_audit_block(tmp_path: Path, text: str) -> None:
    config = load(tmp_path, text)
    assert config.audit.declared == (DeviceConfig("Main/", "file", "", {"file_path": "/log/a", "log_raw": "true"}),)
    assert not [warning for warning in config.warnings if "audit" in warning]
    assert needs_restart(load(tmp_path, ""), config) == []


def block(options: str) -> str:
    return f'audit "file" "a" {{ options {{ file_path = "stdout"\n {options} }} }}\n'


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('audit "file" {}', "needs a name"),
        (f'audit "file" {{ {HCL} }}', "needs a name"),
        ('audit "file" "a" {}', "file_path is required"),
        ('audit "syslog" "a" {}', 'no audit device "syslog" here; this server has: file'),
        (block("") * 2, "is declared twice"),
        (block('prefix = "x"'), "needs allow_audit_log_prefixing = true"),
        (block('format = "jsonx"'), 'unknown format type "jsonx"'),
        (block('log_raw = "perhaps"'), "log_raw must be true or false"),
        (block("mode = [6]"), "must be a string or a number"),
        (block("mode = 999"), "file permissions in octal"),
        (block('mode = "4755"'), "file permissions in octal"),
    ],
)
def test_invalid_audit_blocks_are_refused(tmp_path: Path, text: str, says: str) -> None:
    with pytest.raises(ConfigError, match=rf"b\.hcl:\d+: .*{says}"):
        load(tmp_path, text)


def test_opt_in_settings_are_honoured_and_misspelled_options_warn(tmp_path: Path) -> None:
    allowed = "allow_audit_log_prefixing = true\nunsafe_allow_api_audit_creation = true\n"
    config = load(tmp_path, allowed + block('prefix = "x"\n hmac_accesor = false'))
    assert (config.audit.by_api, config.audit.prefixing) == (True, True)
    (warning,) = (warning for warning in config.warnings if "audit" in warning)
    assert "unknown or unsupported key hmac_accesor" in warning


@pytest.mark.parametrize("key", ["allow_audit_log_prefixing", "unsafe_allow_api_audit_creation", "ui"])
def test_a_non_boolean_opt_in_is_refused(tmp_path: Path, key: str) -> None:
    with pytest.raises(ConfigError, match=f"{key}: true or false"):
        load(tmp_path, f'{key} = "on"')


@pytest.mark.parametrize(
    ("option", "text"), [("mode = 0640", "0640"), ("mode = 640", "640"), ("mode = 640.0", "640"), ("log_raw = 0", "0")]
)
def test_a_number_as_an_option_is_read_as_it_was_written(tmp_path: Path, option: str, text: str) -> None:
    (device,) = load(tmp_path, block(option)).audit.declared
    assert device.options[option.split()[0]] == text
