# SPDX-License-Identifier: Apache-2.0
"""Tests of the step that brings data of the formats 2 to 6 to format 7."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.core.lifecycle import old_data
from tests.polling import eventually

POLICIES = {
    "app": ("secret/*", "read"),
    "logins": ("sys/auth/*", "update sudo"),
    "no-sudo": ("sys/remount", "update"),
    "own": ("secret/{{identity.entity.name}}/*", "read"),
    "pki": ("pki/*", "update sudo"),
    "tokens": ("auth/token/*", "update"),
    "not-own": ("secret/{{identity.entity.name}}/*", "deny"),
}


async def fill(node: Any) -> None:
    for name, (path, capabilities) in POLICIES.items():
        listed = ", ".join(f'"{capability}"' for capability in capabilities.split())
        await node.done("PUT", f"sys/policies/acl/{name}", {"policy": f'path "{path}" {{ capabilities = [{listed}] }}'})


def logged_policies(caplog: pytest.LogCaptureFixture) -> dict[str, str]:
    logged = [record.__dict__["fields"] for record in caplog.records if "has gained rights" in record.getMessage()]
    return {fields["policy"]: fields["rules"] for fields in logged if fields["policy"] != "default"}


async def elect_again(leader: Any) -> None:
    leader.cluster.world.elect(None)
    leader.cluster.world.elect(leader.cluster)
    await leader.followed()


@pytest.mark.parametrize(
    ("data_format", "names"),
    [(2, "logins own pki tokens"), (3, "own pki tokens"), (4, "pki"), (5, "pki"), (6, "")],
)
async def test_the_leader_logs_the_gains_and_raises_the_format_to_7(
    leader: Any, caplog: pytest.LogCaptureFixture, data_format: int, names: str
) -> None:
    await fill(leader)
    await leader.done("POST", "sys/mounts/pki", {"type": "pki"})
    leader.cluster.format, leader.cluster.reads = data_format, 8
    await elect_again(leader)
    await eventually(lambda: "the data format was raised" in caplog.text)
    assert leader.cluster.format == 7, "only an operator finishes the upgrade to a later format"
    assert logged_policies(caplog) == {name: POLICIES[name][0] for name in names.split()}


async def test_a_dead_member_delays_only_the_number(
    leader: Any, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(old_data, "_POLL_INTERVAL_S", 0.01)
    await fill(leader)
    leader.cluster.format = leader.cluster.reads = 2
    await elect_again(leader)
    await eventually(lambda: "tokens" in logged_policies(caplog))
    await leader.done("POST", "auth/token/roles/a", {})
    assert leader.cluster.format == 2
    leader.cluster.reads = 7
    await eventually(lambda: leader.cluster.format == 7)


async def test_current_data_gets_no_warning(leader: Any, dev: Any, caplog: pytest.LogCaptureFixture) -> None:
    for node in (leader, dev):
        await fill(node)
        await node.core.unsealed()._old_data.update()
    assert not caplog.records


async def test_old_data_without_raft_is_reported_once(dev: Any, caplog: pytest.LogCaptureFixture) -> None:
    await fill(dev)
    await dev.storage.transaction({}, {}, list(old_data.MARKER))
    await dev.core.unsealed()._old_data.update()
    assert set(logged_policies(caplog)) == {"logins", "own", "tokens"}
    caplog.clear()
    await dev.core.unsealed()._old_data.update()
    assert not caplog.records
