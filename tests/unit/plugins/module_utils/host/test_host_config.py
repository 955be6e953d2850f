# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the server and systemd correctly read the generated startup files."""

from __future__ import annotations

import dataclasses
import importlib
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import typing as t
from unittest import mock

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT, Product
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config as files
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import rendering, unit_file
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.config_file import ConfigFile
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.diff import masked_configuration
from ansible_collections.holdfast.raft.plugins.modules.holdfast_node import SPEC

KEY = "-----BEGIN PRIVATE KEY-----\nTUlJ\n-----END PRIVATE KEY-----\n"
PEM = "-----BEGIN CERTIFICATE-----\nTUlJ\n-----END CERTIFICATE-----\n"


def options(**given: t.Any) -> dict[str, t.Any]:
    """Return the options as the module sees them."""
    about = {"version": "1", "extras": [], "path": "", "tls": False, "ca": False}
    found = ArgumentSpecValidator(SPEC).validate(
        {"node_id": "n1", "api_addr": "https://10.0.0.1:8200", "_given": about, **given}
    )
    assert not found.error_messages
    return t.cast("dict[str, t.Any]", found.validated_parameters)


def written(directory: pathlib.Path, **given: t.Any) -> pathlib.Path:
    """Write the configuration for these options and return its path."""
    wish = options(config_dir=str(directory), **given)
    places = files.InstancePaths.of(wish)
    path = directory / "holdfast.hcl"
    path.write_text(rendering.configuration(wish, places, rendering.joins(wish, places)))
    return path


def read(path: pathlib.Path, expression: str, **environment: str) -> t.Any:
    """Load a configuration with the server's parser, and evaluate `expression` on it."""
    with (
        mock.patch.object(sys, "path", [str(ROOT / "node" / "src"), *sys.path]),
        mock.patch.dict(os.environ, environment),
    ):
        config = importlib.import_module("holdfast.config.load").load_config(path)
    value = eval(expression, {"config": config, "dataclasses": dataclasses})  # pylint: disable=eval-used
    return json.loads(json.dumps(value))


JOINS = "[config.storage.retry_join_as_non_voter, [dataclasses.asdict(s) for s in config.storage.retry_join]]"


def test_every_retry_join_key_reaches_the_server(tmp_path: pathlib.Path) -> None:
    (tmp_path / "default").mkdir()
    (tmp_path / "default" / "ca.pem").write_text("the CA of the listeners")
    (tmp_path / "cert.pem").write_text(PEM)
    (tmp_path / "key.pem").write_text(KEY)
    expression = 'provider=dns host="a \\"b\\" ${c} \\\\ d"'
    whole = {
        "leader_api_addr": "https://[fd00::1]:8200",
        "auto_join": expression,
        "auto_join_scheme": "http",
        "auto_join_port": "8300",
        "leader_tls_servername": "a.example",
        "leader_ca_cert": PEM,
        "leader_client_cert": PEM,
        "leader_client_key": KEY,
    }
    short = {
        "auto_join": "provider=dns host=a",
        "leader_client_cert_file": str(tmp_path / "cert.pem"),
        "leader_client_key_file": str(tmp_path / "key.pem"),
    }
    given = {"version": "1", "extras": [], "path": "", "tls": False, "ca": True}
    path = written(tmp_path, non_voter=True, retry_join=[whole, short], _given=given)
    assert read(path, JOINS) == [
        True,
        [
            {**whole, "auto_join_port": 8300},
            {
                "leader_api_addr": "",
                "auto_join": "provider=dns host=a",
                "auto_join_scheme": "https",
                "auto_join_port": 8200,
                "leader_tls_servername": "",
                "leader_ca_cert": "the CA of the listeners",
                "leader_client_cert": PEM,
                "leader_client_key": KEY,
            },
        ],
    ]


def test_retry_join_stanzas_are_optional(tmp_path: pathlib.Path) -> None:
    """A non-voter needs none, because the playbooks join it."""
    assert read(written(tmp_path, non_voter=True), JOINS) == [False, []]


def test_the_database_url_stays_out_of_the_configuration(tmp_path: pathlib.Path) -> None:
    """The URL is only in the process environment. The configuration names the storage location."""
    url = "postgres://u:planted@db.example/name"
    wish = {"storage": "postgresql", "postgresql_url": url, "postgresql_table": 'a "b".c'}
    more = {"storage_settings": {"max_parallel": 4}, "ha_storage_settings": {"performance_multiplier": 2}}
    path = written(tmp_path, **wish, **more)
    assert "planted" not in path.read_text()
    assert unit_file.variables(options(**wish)) == {"BAO_PG_CONNECTION_URL": url}
    described, parallel = read(
        path, "[config.storage.describe(), config.storage.data.settings.max_parallel]", BAO_PG_CONNECTION_URL=url
    )
    assert described == 'postgresql (table: a "b".c), ha_storage raft (path: /var/lib/holdfast/default)'
    assert parallel == 4
    assert ConfigFile(path.read_text()).storage == 'postgresql a "b".c'
    assert ConfigFile(written(tmp_path).read_text()).storage == "raft"


def test_settings_with_lists_and_mappings(tmp_path: pathlib.Path) -> None:
    listening = {
        "custom_response_headers": {"default": {"X-A": ["a"]}, "404": {"X-B": ["b", "c"], "X-C": ["d"]}},
        "x_forwarded_for_authorized_addrs": ["10.0.0.0/8", "::1"],
        "x_forwarded_for_hop_skips": 2,
    }
    path = written(tmp_path, settings={"telemetry": None, "disable_cache": True}, listener_settings=listening)
    first = "config.listeners[0]"
    headers = f"[[k.decode(), v.decode()] for k, v in {first}.custom_response_headers['404']]"
    found = read(path, f"[list(config.warnings), {headers}, config.log_level, {first}.proxies.hop_skips]")
    assert found == [[], [["x-b", "b; c"], ["x-c", "d"]], "info", 2]


def test_addresses_are_derived_from_the_api_address(tmp_path: pathlib.Path) -> None:
    """`https://{{ ansible_host }}:8200` produces an IPv6 address without brackets, which must also work."""
    path = written(tmp_path, api_addr="https://2001:db8::11:8200")
    text = " ".join(path.read_text().split())
    assert 'api_addr = "https://[2001:db8::11]:8200" cluster_addr = "https://[2001:db8::11]:8201"' in text
    assert 'address = "[::]:8200" cluster_address = "[::]:8201"' in text
    read(path, "[]")
    addresses = files.Addresses.of
    assert addresses(options(api_addr="n1", cluster_addr="https://n1:9000")) == (
        "https://n1:8200",
        "https://n1:9000",
        "0.0.0.0:8200",
        "0.0.0.0:9000",
    )
    assert addresses(options(listen_address="127.0.0.1:1", cluster_listen_address="127.0.0.1:2"))[2:] == (
        "127.0.0.1:1",
        "127.0.0.1:2",
    )


def test_the_environment_and_its_digest() -> None:
    values = unit_file.variables(options(service_environment={"B": 5, "A": 'a "b" $c `d` \\ e', "_c": ""}))
    assert unit_file.environment_file(values) == 'A="a \\"b\\" \\$c \\`d\\` \\\\ e"\nB="5"\n_c=""\n'
    digest = unit_file.environment_digest
    assert digest({}, "n1") == ""
    assert (
        digest({"A": "1", "B": "2"}, "n1") == digest({"B": "2", "A": "1"}, "n1") != digest({"A": "1", "B": "3"}, "n1")
    )
    assert digest({"A": "1"}, "n1") != digest({"A": "1"}, "n2")


def test_only_a_python_without_scrypt_has_another_digest(monkeypatch: pytest.MonkeyPatch) -> None:
    """The digest is in the unit, so a new one would restart servers."""
    digest = unit_file.environment_digest
    assert digest({"A": "1"}, "n1") == "b1a1889accff62af94e4959db987f43e"
    monkeypatch.setattr(unit_file, "PBKDF2_ITERATIONS", 1000)
    monkeypatch.setattr(unit_file.hashlib, "scrypt", mock.Mock(side_effect=ValueError("unsupported")))
    first = digest({"A": "1"}, "n1")
    assert len({first, digest({"A": "2"}, "n1"), digest({"A": "1"}, "n2")}) == 3
    monkeypatch.delattr(unit_file.hashlib, "scrypt")
    assert digest({"A": "1"}, "n1") == first


def unit(
    home: str = "/opt/holdfast/1-abi", environment: bool = False, extras: t.Sequence[str] = (), **given: t.Any
) -> str:
    wish = options(**given)
    return unit_file.unit(wish, files.InstancePaths.of(wish), "holdfast", home, environment, extras, "0123abcd")


def test_the_unit_has_the_required_directives() -> None:
    text = unit()
    assert "Environment=HOLDFAST_CONFIG_HASH=0123abcd\n" in text
    assert "Type=notify\nNotifyAccess=main\n" in text, "started means that it listens"
    assert "TimeoutStartSec=300\n" in text, "a large journal takes longer to read than systemd would wait"
    assert "EnvironmentFile" not in text
    assert "EnvironmentFile=/etc/holdfast/default/environment\n" in unit(environment=True)
    assert "RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX\n" in text
    assert "AF_UNIX AF_NETLINK\n" in unit(extras=["mdns"]), "mdns lists the interfaces"
    assert "Group=vault\n" in unit(group="vault")


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd-analyze is not installed")
@pytest.mark.slow
def test_systemd_understands_the_unit(tmp_path: pathlib.Path) -> None:
    program = tmp_path / "bin" / "holdfast"
    program.parent.mkdir(parents=True)
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    path = tmp_path / "holdfast.service"

    def complaints(text: str) -> list[str]:
        path.write_text(text)
        done = subprocess.run(["systemd-analyze", "verify", str(path)], capture_output=True, text=True, check=False)
        return [line for line in (done.stdout + done.stderr).splitlines() if "holdfast" in line]

    text = unit(str(tmp_path)).replace("User=holdfast\nGroup=holdfast", "User=daemon\nGroup=daemon")
    assert complaints(text) == []
    assert "ExecStrat" in "".join(complaints(text.replace("ExecStart=", "ExecStrat=")))


SEAL = {"transit": {"address": "https://other:8200", "token": "s.planted", "tls_skip_verify": False}}
AUDIT = [{"type": "file", "path": "log", "options": {"file_path": "/var/log/openbao/audit.log"}}]


def test_seal_and_audit_blocks_are_written_but_never_shown() -> None:
    wish = options(
        seal=SEAL, audit=AUDIT, retry_join=[{"leader_api_addr": "https://n2:8200", "leader_client_key": KEY}]
    )
    places = files.InstancePaths.of(wish, OPENBAO)
    text = rendering.configuration(wish, places, rendering.joins(wish, places))
    assert text.endswith(
        """
seal "transit" {
  address = "https://other:8200"
  tls_skip_verify = false
  token = "s.planted"
}

audit "file" "log" {
  options = { "file_path" = "/var/log/openbao/audit.log", }
}
"""
    )
    shown = masked_configuration(text, ConfigFile(text))
    assert "planted" not in shown
    assert "TUlJ" not in shown
    assert '  token = "…"\n' in shown
    assert "audit" not in rendering.protected(wish, VAULT), "it is told by the API"
    assert rendering.audit_directories(wish) == ["/var/log/openbao"]
    assert f"ReadWritePaths={places.data} /var/log/openbao\n" in unit_file.unit(
        wish, places, "openbao", "/opt", False, [], ""
    )


def test_two_seals_are_written_during_a_migration() -> None:
    wish = options(seal={"static": {"current_key": "k", "disabled": True}, "awskms": {"kms_key_id": "alias/a"}})
    text = rendering.protected(wish, OPENBAO)
    assert text.index('seal "awskms" {') < text.index('seal "static" {')
    assert "  disabled = true\n" in text


def test_every_string_reaches_the_server_unchanged(tmp_path: pathlib.Path) -> None:
    """The seal settings are random strings of HCL's special characters."""
    rng = random.Random(18)
    fragments = [
        '"',
        "\\",
        "${",
        "$",
        "{",
        "}",
        "%{",
        "\n",
        "\t",
        "\x00",
        "\x7f",
        "ü",
        "\u2028",
        "🚀",
        "\\u0041",
        "#",
        "//",
        "/*",
        "a",
    ]
    strings = {f"k{number}": "".join(rng.choices(fragments, k=rng.randrange(8))) for number in range(500)}
    path = written(tmp_path, cluster_name="Prod München 🚀")
    assert read(path, "config.cluster_name") == "Prod München 🚀"
    text = rendering.protected(options(seal=json.dumps({"any": strings})), OPENBAO)
    program = "import json, sys; from holdfast.hcl.parser import parse_hcl\n"
    program += "print(json.dumps(dict(parse_hcl(sys.stdin.read(), '')['seal'][0]['any'][0])))"
    surroundings = {**os.environ, "PYTHONPATH": str(ROOT / "node" / "src")}
    done = subprocess.run(
        [sys.executable, "-c", program], input=text, env=surroundings, capture_output=True, text=True, check=True
    )
    assert json.loads(done.stdout) == strings


@pytest.mark.parametrize("kind", [HOLDFAST, OPENBAO, VAULT], ids=lambda kind: kind.name)
def test_the_unit_disables_swap_and_keeps_names_on_one_line(kind: Product) -> None:
    wish = options(cluster_name="a\nUser=root\\")
    lines = unit_file.unit(wish, files.InstancePaths.of(wish, kind), "bao", "/opt", False, [], "digest").splitlines()
    assert "MemorySwapMax=0" in lines
    assert f"Description={kind.name} node n1 of a?User=root?" in lines


BIND = "CAP_NET_BIND_SERVICE"
CAPABILITY_SETS = ("AmbientCapabilities", "CapabilityBoundingSet")


@pytest.mark.parametrize(
    ("settings", "count"),
    [
        ({}, 0),
        ({"api_addr": "https://vault1:1024"}, 0),
        ({"api_addr": "https://vault1:443"}, 1),
        ({"api_addr": "https://vault1:443", "listen_address": ":8200", "cluster_addr": "https://vault1:8201"}, 0),
        ({"settings": {"api_addr": "https://balancer:443"}}, 0),
        ({"listen_address": "[::]:1023"}, 1),
        ({"cluster_listen_address": "0.0.0.0:444"}, 1),
        ({"settings": {"listener": {"tcp": {"address": "127.0.0.1:80"}}}}, 1),
        ({"settings": {"listener": {"type": "tcp", "address": "127.0.0.1:80"}}}, 1),
        ({"hcl": 'listener "tcp" { address = "{{ GetPrivateIP }}:443" }'}, 1),
        ({"hcl": 'listener "unix" { address = "/run/vault/api" }'}, 0),
        ({"hcl": 'seal "transit" { address = "https://other:443" }'}, 0),
        ({"listen_address": ":443", "unit_settings": dict.fromkeys(CAPABILITY_SETS, BIND)}, 1),
        ({"listen_address": ":443", "unit_settings": dict.fromkeys(CAPABILITY_SETS, "CAP_IPC_LOCK")}, 1),
    ],
)
def test_only_a_listener_on_a_privileged_port_gets_the_capability(settings, count):
    lines = unit(**settings).splitlines()
    for name in CAPABILITY_SETS:
        effective_lines = lines[lines.index(f"{name}=") :]
        assert effective_lines.count(f"{name}={BIND}") == count
