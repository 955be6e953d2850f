# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the refusal of misspelt variables and keys."""

from __future__ import annotations

import random
import re
import string

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory import server_keys
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.unknown import (
    INTERNAL,
    foreign_variable_warnings,
    host_errors,
    unused_option_errors,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import known


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("holdfast_log_level", "holdfast_node_log_level"),
        ("holdfast_settings", "holdfast_node_settings"),
        ("holdfast_api_addr", "holdfast_node_api_addr"),
        ("holdfast_loglevel", "holdfast_node_log_level"),
        ("holdfast_valid_days", "holdfast_pki_valid_days"),
        ("holdfast_node_release", "holdfast_release"),
        ("holdfast_node_node_id", "holdfast_node_id"),
        ("holdfast_tls_ca_src", "holdfast_ca_cert"),
        ("holdfast_data_dir", "holdfast_node_data_dir"),
        ("holdfast_local_dirs", "holdfast_local_dir"),
        ("holdfast_item_to", "holdfast_items_to"),
        ("holdfast_restore_form", "holdfast_restore_from"),
        ("holdfast_sael", "holdfast_seal"),
        ("holdfast_apii", "holdfast_api"),
        ("holdfst_items_to", "holdfast_items_to"),
        ("Holdfast_Items_To", "holdfast_items_to"),
    ],
)
def test_a_name_like_one_of_ours_is_refused_with_the_right_name(name: str, meant: str) -> None:
    (error,) = host_errors({name: "", "ansible_host": "n1"})
    assert name in error
    assert f"did you mean {meant}" in error
    assert foreign_variable_warnings({name: ""}) == []


def test_one_typing_error_in_any_variable_is_refused() -> None:
    generator = random.Random(1)
    names = known()
    for name in sorted(names - INTERNAL):
        for _attempt in range(4):
            at = generator.randrange(len(name) - 1)
            letter = generator.choice(string.ascii_lowercase)
            for ending in (name[at + 1 :], letter + name[at:], name[at + 1] + name[at] + name[at + 2 :]):
                misspelt = name[:at] + ending
                assert misspelt in names or host_errors({misspelt: "x"}), misspelt


OWN_WORDS = (
    "color team ticket_url app_database address version config_base policies mounts ui port url host ip users "
    "root_token unseal_keys config_extra release_notes snapshot_bucket cluster_names_by_site"
)


@pytest.mark.parametrize("name", [f"holdfast_{word}" for word in OWN_WORDS.split()])
def test_a_name_that_is_no_close_spelling_is_accepted(name: str) -> None:
    assert host_errors({name: "x", "threshold": 1, "last_seal": 2}) == []
    (warning,) = foreign_variable_warnings({name: "x", "threshold": 1})
    assert "If it is your own, give it another prefix" in warning


@pytest.mark.parametrize("name", ["holdfast_configs", "holdfast_settings", "holdfast_team"])
@pytest.mark.parametrize(
    "template", ["{{ NAME }}", "{% if NAME %}a{% endif %}", "{{ hostvars.n1.NAME }}", "{{ lookup('vars', 'NAME') }}"]
)
def test_a_name_that_a_template_uses_is_the_teams_own(name: str, template: str) -> None:
    user = {"anything": [{"value": template.replace("NAME", name)}]}
    assert host_errors({name: "x", **user}) == []
    assert host_errors({name: "x"}, others=[{}, user]) == []
    assert foreign_variable_warnings({name: "x", **user}) == []


def test_plain_text_and_a_longer_name_are_no_use() -> None:
    assert host_errors({"holdfast_configs": 1, "note": "holdfast_configs", "other": "{{ holdfast_configs_a }}"})


@pytest.mark.parametrize(
    ("name", "value", "meant"),
    [
        ("holdfast_seal", {"statik": {}}, "static"),
        ("holdfast_seal", {"static": {"curent_key": "planted"}}, "current_key"),
        ("holdfast_audit", [{"type": "file", "options": {"hmac_acessor": "planted"}}], "hmac_accessor"),
        ("holdfast_node_settings", {"max_lease_tll": "planted"}, "max_lease_ttl"),
        ("holdfast_node_settings", {"user_lockout": {"all": {"lockout_treshold": 3}}}, "lockout_threshold"),
        ("holdfast_node_listener_settings", {"telemetry": {"disalow_metrics": True}}, "disallow_metrics"),
        ("holdfast_node_storage_settings", {"max_entry_szie": 1}, "max_entry_size"),
    ],
)
def test_a_misspelt_setting_of_the_server_is_refused(name: str, value: object, meant: str) -> None:
    (error,) = host_errors({name: value})
    assert error.startswith(name)
    assert error.endswith(f"did you mean {meant}?")
    assert "planted" not in error


def test_settings_of_other_products_are_accepted() -> None:
    variables = {
        "holdfast_seal": {"pkcs11": {"pin": "1", "key_id": "a", "token_label": "b"}, "static": None},
        "holdfast_node_settings": {"log_file": "/a", "UI": True, "telemetry": {"statsd_address": "a"}},
        "holdfast_audit": "{{ devices }}",
    }
    assert host_errors(variables) == []


@pytest.mark.parametrize("name", ["holdfast_node_storage_settings", "holdfast_node_ha_storage_settings"])
def test_consuls_autopilot_block_is_refused(name: str) -> None:
    (error,) = host_errors({name: {"autopilot": {"min_quorum": 3}, "autopilot_reconcile_interval": "5s"}})
    assert "raft_autopilot" in error


def test_every_setting_of_our_server_is_checked() -> None:
    reference = (ROOT / "docs/generated/server.md").read_text()
    settings = reference.partition("### Top level")[2].partition("### Unsupported settings")[0]
    settings = re.sub(r"(?s)### `retry_join`.*?###", "###", settings)  # The role refuses all unknown keys there.
    documented = set(re.findall(r"(?m)^\| `(\w+)`", settings))
    checked = {key for tables in server_keys.KEYS.values() for table in tables.values() for key in table.split()}
    assert "max_lease_ttl" in documented
    assert documented - checked == set()


def test_the_collections_own_variables_are_accepted() -> None:
    facts = re.findall(r'(?m)^ {16}"(holdfast_\w+)":', (ROOT / "plugins" / "inventory" / "cluster.py").read_text())
    assert "holdfast_version" in facts
    playbooks = "".join(
        path.read_text() for place in ("playbooks", "roles", "awx") for path in (ROOT / place).rglob("*.yml")
    )
    defined = re.findall(r"(?m)(?:register: |^ *)(_?holdfast_\w+)(?::|$)", playbooks)
    assert {"holdfast_plan", "holdfast_result_snapshot"} <= set(defined)
    names = {*known(), *facts, *defined} - {"holdfast_retired"}
    assert host_errors(dict.fromkeys(names)) == []
    assert foreign_variable_warnings(dict.fromkeys(names)) == []


def test_the_reference_names_real_variables() -> None:
    common = (ROOT / "docs" / "variables.md").read_text().partition("## All variables")[0]
    assert set(re.findall(r"holdfast_\w+", common)) - known() == set()


def test_an_unknown_option_is_refused_unless_a_template_uses_it():
    given = ["holdfast_dry_run", "holdfast_site", "holdfast_wipe", "colour"]
    (error,) = unused_option_errors(given, {"holdfast_zone": "{{ holdfast_site }}"})
    assert error.startswith("there is no variable holdfast_dry_run")
