# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the check for values that -e has cut at a space."""

from __future__ import annotations

import json
import shlex

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.extra_vars import (
    cut_value_error,
    refusal_of,
)


@pytest.mark.parametrize(
    ("option", "meant"),
    [
        ("holdfast_items_before=2026-03-01 14:30", {"holdfast_items_before": "2026-03-01 14:30"}),
        ("holdfast_items=apps/team/db, legacy/mail", {"holdfast_items": "apps/team/db, legacy/mail"}),
        ("a=b holdfast_release=openbao 2.6.2 c=d", {"holdfast_release": "openbao 2.6.2"}),
        ("holdfast_remove= n4\nn5", {"holdfast_remove": "n4 n5"}),
        ("holdfast_node_data_dir=/my disk/a=b", {"holdfast_node_data_dir": "/my disk/a=b"}),
    ],
)
def test_the_error_shows_the_right_quoting(option, meant):
    advice = cut_value_error(option).partition("write -e ")[2]
    assert json.loads(shlex.split(advice)[0]) == meant


@pytest.mark.parametrize(
    "option",
    [
        "holdfast_token=planted planted",
        "holdfast_shares_command=keeper --password=planted",
        "holdfast_postgresql_url=host=db password=planted",
        "holdfast_auto_join=provider=aws secret_access_key=planted",
        "holdfast_release=https://ada:planted@mirror.example/my file.zip",
    ],
)
def test_a_secret_is_not_repeated(option):
    error = cut_value_error(option)
    assert option.partition("=")[0] in error
    assert "planted" not in error


@pytest.mark.parametrize(
    "option",
    [
        "",
        "@my file.yml",
        "holdfast_cluster_name=t , other=1",
        '{"holdfast_release": "openbao 2.6.2"}',
        "holdfast_release='openbao 2.6.2'",
        " holdfast_force=true  holdfast_wipe=no other=1 ",
        "holdfast_home={{ inventory_dir }}/keys",
        "holdfast_force=true message=not ours",
        "holdfast_of_my_own=two words",
        "holdfast_auto_join=provider=mdns holdfast_force=true",
        "holdfast_postgresql_url='host=db user=a' other=1",
        "holdfast_postgresql_url=postgresql://db/x?sslmode=require other=1",
    ],
)
def test_whole_values_and_other_variables_are_accepted(option):
    assert cut_value_error(option) == ""


@pytest.mark.parametrize(
    ("variables", "ending"),
    [
        ({"holdfast_forc": True}, "did you mean holdfast_force? Nothing was changed"),
        ({"holdfast_secret_shares": 0}, "at least 1, not 0. Nothing was changed"),
    ],
)
def test_a_refusal_ends_each_sentence_once(variables, ending):
    assert refusal_of(variables).endswith(ending)
    assert refusal_of({}) == ""
