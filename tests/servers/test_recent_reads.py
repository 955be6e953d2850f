# SPDX-License-Identifier: GPL-3.0-or-later
"""The responses that the client uses again during the checks of a build."""

from __future__ import annotations

import dataclasses

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Forbidden
from ansible_collections.holdfast.raft.plugins.module_utils._http import client as api


def test_a_response_lasts_briefly_for_one_token_and_until_a_write(server, monkeypatch):
    settings = api.Settings(server.token, user_urls=(server.url,), recent={})
    client = api.Client(server.url, settings)

    def read_after_change(value):
        server.call("cubbyhole/a", v=value)
        return client.get("cubbyhole/a").data["v"]

    monkeypatch.setattr(api, "RECENT_S", 3600)
    assert (read_after_change(1), read_after_change(2)) == (1, 1)
    with pytest.raises(Forbidden):
        api.Client(server.url, dataclasses.replace(settings, token="other")).get("cubbyhole/a")
    client.put("cubbyhole/b", {"v": 1})
    assert read_after_change(3) == 3
    monkeypatch.setattr(api, "RECENT_S", 0)
    assert read_after_change(4) == 4
