# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of which stored fields a configuration sends along, and which values it shows."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.configure import undeclared
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.path_help import PathHelp

NAMES = ("name", "url", "text", "ttl", "token_ttl", "old", "new", "on", "off", "secret_key", "provider_config")
HELP = PathHelp(dict.fromkeys(NAMES, "string"), {"on": True}, ["name"], {"old": "new"})


@pytest.mark.parametrize(
    ("stored", "declared", "sent"),
    [
        ({"name": "a", "computed": 1, "ttl": 0}, {}, {}),
        ({"url": "postgresql://a:xxxxx@db/a", "text": "<redacted>"}, {}, {}),
        ({"url": "host=db password=*****"}, {}, {}),
        ({"text": "*** in use ***"}, {}, {"text": "*** in use ***"}),
        ({"text": {"a": 1}, "url": ["a", "b"]}, {}, {"text": '{"a": 1}', "url": "a,b"}),
        ({"on": False, "off": False}, {}, {"on": False}),
        ({"ttl": 5, "token_ttl": 5}, {}, {"ttl": 5}),
        ({"ttl": 5, "token_ttl": 5}, {"ttl": 6}, {}),
        ({"ttl": 5, "token_ttl": 5}, {"token_ttl": 6}, {}),
        ({"ttl": 5, "token_ttl": 5}, {"lease": 6}, {}),
        ({"new": 5}, {"old": 6}, {}),
    ],
)
def test_the_fields_that_are_sent_along(stored, declared, sent):
    assert undeclared.at_risk(undeclared.of(stored, declared, HELP), HELP) == sent


@pytest.mark.parametrize(
    "fields",
    [
        {"url": "ldap://a:s3cret@b"},
        {"secret_key": "s3cret"},
        {"unknown": "s3cret"},
        {"provider_config": {"a": "s3cret"}},
    ],
)
def test_a_lost_secret_is_named_without_its_value(fields):
    assert undeclared.without_secrets(fields, HELP) == dict.fromkeys(fields, "(hidden)")
