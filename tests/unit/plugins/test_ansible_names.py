# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that this ansible-core has each private name that decision 35 lists. The gate `core` runs it on each version.

An override of a method that is gone would raise no error, and only stop working.
"""

from __future__ import annotations

import functools
import inspect
import pkgutil
import re

from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible import forked
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.versions import CORE

# For each module or class, the names that its source must use.
NAMES = {
    "ansible.context": "CLIARGS",
    "ansible.module_utils.basic:AnsibleModule": "_load_params",
    "ansible.parsing.dataloader:DataLoader": "_FILE_CACHE _vault set_basedir",
    "ansible.parsing.splitter": "parse_kv split_args",
    "ansible.playbook.base": "get_variable_manager",
    "ansible.playbook.play_context": "PlayContext",
    "ansible.playbook.task:Task": "_role",
    "ansible.plugins.action:ActionBase": """
        _compute_environment_string _fixup_perms2 _get_remote_user _low_level_execute_command _make_tmp_path
        _remote_is_local _remove_tmp_path _shared_loader_obj _shell _transfer_file
    """,
    "ansible.plugins.loader:PluginLoader": "_load_name _plugin_instance_cache",
    "ansible.utils.vars": "load_extra_vars",
    "ansible.vars.hostvars:HostVars": "_inventory _variable_manager raw_get",
}
if CORE >= (2, 19):
    NAMES["ansible.parsing.vault"] = "VaultHelper"
if CORE >= (2, 22):
    NAMES["ansible.module_utils.basic:AnsibleModule"] += " _record_module_result _ansible_new_secrets"
CASES = [(owner, name) for owner, names in NAMES.items() for name in names.split()]


@functools.cache
def words_of(owner):
    return set(re.findall(r"\w+", inspect.getsource(pkgutil.resolve_name(owner))))


def test_every_private_name_exists():
    assert [(owner, name) for owner, name in CASES if name not in words_of(owner)] == []
    assert [name for name in forked.NEEDED if not forked._exists(name)] == []


def test_the_decision_lists_them():
    decision = (ROOT / "docs/decisions/0035-modules-in-a-fork.md").read_text()
    assert [name for _owner, name in CASES if f"`{name}`" not in decision] == []
