# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that Ansible's private names are used only in plugin_utils/_ansible."""

from __future__ import annotations

import re

import pytest
from framework import ROOT

# Every plugin of a kind needs these, so ansible-core keeps them.
USUAL_NAMES = {
    "action": "_connection _display _execute_module _loader _play_context _task _templar",
    "callback": "_get_diff _handle_warnings _host _result _uuid",
    "inventory": "_add_host_to_composed_groups _add_host_to_keyed_groups _cache _read_config_data _set_composite_vars",
    "module": "_diff",
    "Python": "_asdict _exit _fields _getframe _replace",
}
# These have no underscore, but are no more public.
UNPROMISED = r"\b(CLIARGS|PlayContext|get_variable_manager|load_extra_vars|parse_kv|raw_get|set_basedir|split_args)\b"
ALLOWED = set(" ".join(USUAL_NAMES.values()).split())


def foreign_private_names(source):
    """Return the private attributes that a file uses, but does not define."""
    source = re.sub(r"(?m)^ *(from \.|- holdfast\.raft\.)\S*", "", source)  # imports and doc fragments
    used = re.findall(r"\.(?<=[\w)\]]\.)(_[a-z]\w*)", source)
    return {
        name
        for name in set(used) - ALLOWED
        if not re.search(rf"(def {name}\(|(self\.|    ){name}(:|(, \S+)? =))", source)
    }


@pytest.mark.parametrize(
    ("source", "names"),
    [
        ("self._task._role", {"_role"}),
        ("self._make_tmp_path()", {"_make_tmp_path"}),
        ("from ansible._internal import errors", {"_internal"}),
        ("from ..plugin_utils._plan import plan", set()),
        ("self._own = 1", set()),
    ],
)
def test_private_names_are_recognised(source, names):
    assert foreign_private_names(source) == names


def test_only_one_package_uses_further_private_names():
    elsewhere = {"_ansible", "module_utils"}  # The latter never gets the controller's objects.
    paths = [path for path in (ROOT / "plugins").rglob("*.py") if elsewhere.isdisjoint(path.parts)]
    assert paths
    assert {path: names for path in paths if (names := foreign_private_names(path.read_text()))} == {}
    assert [path for path in paths if re.search(UNPROMISED, path.read_text())] == []
