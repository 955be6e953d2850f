# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the search for the user's playbooks, and for the variables beside them, with Ansible's own loaders."""

from __future__ import annotations

import json

import pytest
from ansible import context
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.invocation import read_invocation
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.paths import PLAYBOOKS
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.unseen import (
    UnseenVariables,
    import_warnings,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.repeated import SELECTING, WORKING
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import find_playbook

BUILD_VARIABLES = find_playbook("build").all_variables
BUILD = {"ansible.builtin.import_playbook": "holdfast.raft.build"}
PLAY = {"hosts": "web"}
SEVEN = {"holdfast_secret_shares": 7}
NINE = {"holdfast_secret_shares": 9}
ENCRYPTED = "$ANSIBLE_VAULT;1.1;AES256\n3132\n"


def write(directory, files):
    for name, content in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(content if isinstance(content, str) else json.dumps(content))


@pytest.mark.parametrize(
    ("arguments", "site", "directories", "is_direct"),
    [
        (["holdfast.raft.build", str(PLAYBOOKS / "status.yml")], [], [], True),
        (["site.yml"], [BUILD], ["."], True),
        (["site.yml"], [BUILD, PLAY], ["."], False),
        (["site.yml"], [BUILD, BUILD], ["."], True),
        (["site.yml"], [BUILD, {**BUILD, "vars": {"holdfast_group": "staging"}}], ["."], False),
        (["site.yml"], [{"import_playbook": "{{ playbook_dir }}/vault/main.yml"}], ["vault", "."], True),
        (["site.yml"], [{"import_playbook": "{{ part | default('vault') }}/main.yml"}], ["vault", "."], True),
        (["site.yml"], [{"import_playbook": "{{ part }}/main.yml", "vars": {"part": "vault"}}], ["vault", "."], True),
        (["site.yml"], [{**BUILD, "when": "wanted"}], ["."], False),
        (["site.yml"], [{**BUILD, "tags": "vault"}], ["."], False),
        (["site.yml"], [{"import_playbook": "{{ name }}"}], ["."], False),
        (
            ["site.yml"],
            [{"import_playbook": "vault/main.yml"}, {"import_playbook": "web/main.yml"}],
            ["vault", "."],
            False,
        ),
        (["web/main.yml", "vault/main.yml"], [], ["vault"], False),
    ],
)
def test_the_imports_are_followed(tmp_path, monkeypatch, arguments, site, directories, is_direct):
    write(tmp_path, {"site.yml": site, "vault/main.yml": [BUILD], "web/main.yml": [PLAY]})
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(context, "CLIARGS", {"args": arguments})
    invocation = read_invocation(DataLoader())
    assert invocation.directories == [str(tmp_path / name) for name in directories]
    assert invocation.is_direct is is_direct


def search(directory, files, import_variables):
    write(directory, files)
    (directory / "inventory").mkdir(exist_ok=True)
    loader = DataLoader()
    loader.set_basedir(str(PLAYBOOKS))
    inventory = InventoryManager(loader, sources=[str(directory / "inventory")], parse=False)
    inventory.add_group("holdfast")
    for host in ("n1", "n2"):
        inventory.add_host(host, group="holdfast")
    manager = VariableManager(loader, inventory)
    unseen = UnseenVariables(loader, HostVars(inventory, manager, loader), import_variables, BUILD_VARIABLES)
    unseen.search(str(directory), ["n1", "n2"])
    assert loader.get_basedir() == str(PLAYBOOKS)
    return unseen


@pytest.mark.parametrize(
    ("files", "finding", "has_settings"),
    [
        ({"group_vars/holdfast.yml": SEVEN}, "holdfast_secret_shares in ./group_vars/holdfast.yml", True),
        ({"group_vars/all/vault/main": SEVEN}, "holdfast_secret_shares in ./group_vars/all/vault/main", True),
        ({"host_vars/n2.json": SEVEN}, "holdfast_secret_shares in ./host_vars/n2.json", True),
        ({"group_vars/all.yml": SEVEN, "inventory/group_vars/all.yml": NINE}, "holdfast_secret_shares in", True),
        (
            {
                "group_vars/all.yml": {"devices": [1]},
                "inventory/group_vars/all.yml": {"holdfast_audit": "{{ devices | default([]) }}"},
            },
            "devices in",
            True,
        ),
        ({"group_vars/all.yml": ENCRYPTED, "group_vars/holdfast.yml": SEVEN}, "holdfast_secret_shares in", True),
        ({"group_vars/all.yml": ENCRYPTED}, "all.yml, which cannot be read", False),
        ({"group_vars/all.yml": {"holdfast_of_my_own": 1}}, "holdfast_of_my_own in", False),
        ({"group_vars/all.yml": {"holdfast_snapshot_keep": 7}}, "holdfast_snapshot_keep in", False),
    ],
)
def test_an_unseen_variable_is_named_with_its_file(tmp_path, files, finding, has_settings):
    unseen = search(tmp_path, files, {})
    assert finding in unseen.message("inventory").replace(str(tmp_path), ".")
    assert unseen.has_settings is has_settings


@pytest.mark.parametrize(
    ("files", "import_variables"),
    [
        ({"group_vars/web.yml": SEVEN, "host_vars/web1.yml": SEVEN}, {}),
        ({"group_vars/all.yml": {"ntp_server": "a", "holdfast_api": {}}, "group_vars/holdfast.yml": ""}, {}),
        ({"group_vars/all.yml": SEVEN, "inventory/group_vars/all.yml": SEVEN}, {}),
        ({"group_vars/all.yml": SEVEN, "inventory/group_vars/holdfast.yml": NINE}, {}),
        ({"group_vars/all.yml": SEVEN}, NINE),
    ],
    ids=["other hosts", "other variables", "same value", "the inventory wins", "the import wins"],
)
def test_a_variable_that_would_change_nothing_is_not_reported(tmp_path, files, import_variables):
    unseen = search(tmp_path, files, import_variables)
    assert (unseen.message("inventory"), unseen.has_settings) == ("", False)


def test_variables_that_do_not_work_in_an_import_are_named():
    warnings = import_warnings(["holdfast_group", "holdfast_node_non_voter", "holdfast_node_cluster_name"])
    assert [warning.split()[0] for warning in warnings] == ["holdfast_node_non_voter", "holdfast_node_cluster_name"]


def test_each_variable_of_build_is_refused_in_an_import_or_repeated_or_meant_for_one_run():
    """A new variable of build needs this decision, or a printed command may undo it."""
    refused = {name for name in BUILD_VARIABLES if import_warnings([name])}
    assert {"holdfast_audit", "holdfast_seal", "holdfast_release", "holdfast_node_settings"} <= refused
    of_one_run = (
        "adopt_home allow_ephemeral config_drift_ignore config_resend config_resend_only config_show_drift "
        "config_show_policies confirm "
        "force leave_sealed node_backup_id node_restart_pending override pgp_keys pki_new_ca remove report_file "
        "restart secret_shares secret_threshold state_dir token wait_timeout"
    )
    assert BUILD_VARIABLES - refused - {*SELECTING, *WORKING} == {f"holdfast_{name}" for name in of_one_run.split()}


def test_a_variable_that_a_lasting_setting_uses_is_refused_in_an_import():
    imported = {"devices": [], "stage": "a", "holdfast_cluster_name": "a"}
    inventory = {
        "holdfast_audit": "{{ all_devices }}",
        "all_devices": "{{ devices | default([]) }}",
        "holdfast_home": "/{{ stage }}",
        "holdfast_node_instance": "{{ holdfast_cluster_name }}",
    }
    (warning,) = import_warnings(imported, [imported, {**inventory, **imported}])
    assert warning.startswith("devices does not work")
