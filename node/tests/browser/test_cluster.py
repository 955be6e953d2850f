# SPDX-License-Identifier: Apache-2.0
"""The cluster page and the unseal page, with servers that fail."""

from __future__ import annotations

import base64
import json
import re
import signal
import time
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, Route, expect

from tests.browser.chromium import press, screenshot
from tests.browser.servers import cluster_with_ui, set_value, sign_in, stored, token_with, write
from tests.integration.harness import Server, ServerGroup
from tests.integration.sharing import Group
from tests.integration.test_auto_unseal import configure, restart, seal
from tests.polling import wait_for
from tests.postgres import Postgres

pytestmark = [pytest.mark.slow, pytest.mark.gate]


def test_the_page_follows_a_killed_member_its_unsealing_and_a_lost_quorum(page: Page, tmp_path: Path) -> None:
    with cluster_with_ui(tmp_path, 3) as cluster:
        leader = cluster.leader()
        standby, victim = (server for server in cluster.servers.values() if server is not leader)
        page.set_viewport_size({"width": 1000, "height": 600})
        sign_in(page, standby, "cluster")
        main, row = page.get_by_role("main"), page.get_by_role("row").filter(has_text=victim.node_id)
        alert = page.get_by_role("alert").filter(has_text=f"{victim.node_id} is ")  # An election can add others.
        expect(main).to_contain_text(f"Leader{leader.node_id}Failure tolerance1 serverLast snapshotNone")
        expect(main).to_contain_text("holdfast.raft.snapshot")

        assert leader.get("sys/storage/raft/snapshot").status == 200
        victim.kill()
        for _ in range(5):
            leader.post("plain/a", {"k": "v"})
        expect(row).to_contain_text("Not healthy")
        expect(main).to_contain_text("Failure tolerance0 servers")
        expect(main).not_to_contain_text("holdfast.raft.snapshot")
        expect(alert).to_contain_text("holdfast.raft.status")
        assert int(row.get_by_role("cell").nth(4).inner_text()) >= 5
        screenshot(page, "killed-member")

        victim.start()
        expect(row).to_contain_text("Sealed")
        expect(alert).to_contain_text("holdfast.raft.unseal")
        unseal_in_another_tab(page, cluster, victim)
        expect(main).to_contain_text("all members are healthy")

        leader.kill()
        cells = page.get_by_role("row").filter(has_text=leader.node_id).get_by_role("cell")
        expect(cells.nth(3)).to_have_text("Unknown")
        expect(cells.nth(4)).to_have_text("Unknown")

        victim.kill()
        expect(main).to_contain_text("The cluster has no leader, so it serves no requests")
        newcomer = page.context.new_page()
        newcomer.goto(standby.address)
        expect(newcomer.get_by_role("alert")).to_contain_text("holdfast.raft.status")
        victim.start()
        cluster.unseal(victim)
        expect(newcomer.get_by_role("alert")).to_have_count(0)
        newcomer.close()
        standby.kill()
        expect(page.get_by_role("alert")).to_contain_text("The server did not respond")
        expect(main).not_to_contain_text("Failure tolerance")


def unseal_in_another_tab(first: Page, cluster: ServerGroup, server: Server) -> None:
    page = first.context.new_page()
    page.goto(f"{server.address}/ui")
    session = json.dumps({"token": server.token, "name": "root", "fromLogin": False})
    page.evaluate("(session) => sessionStorage.setItem('holdfast.session', session)", session)
    page.reload()
    expect(page.get_by_role("heading", name="This server is sealed")).to_be_visible()
    press(page, "Sign out")

    def enter(key: str) -> None:
        page.get_by_label("Unseal key", exact=True).fill(key)
        press(page, "Unseal")

    def other_holder_enters() -> None:
        assert server.post("sys/unseal", {"key": cluster.keys[0]}).status == 200
        expect(page.get_by_text("Unseal keys entered: 1 of 2")).to_be_visible()

    other_holder_enters()
    press(page, "Start again")
    expect(page.get_by_text("Unseal keys entered: 0 of 2")).to_be_visible()
    other_holder_enters()
    screenshot(page, "unseal")
    for key, error in (
        ("not a key", "This is not an unseal key"),
        (cluster.keys[1][:44], "This is not a whole unseal key"),
        (cluster.keys[0], "This key has been entered already"),
        (cluster.keys[2][:32] + cluster.keys[1][32:], "every key holder must enter theirs again"),
    ):
        enter(key)
        expect(page.get_by_role("alert")).to_contain_text(error)
    expect(page.get_by_role("alert")).to_have_text(re.compile("theirs again.$"))
    other_holder_enters()
    expect(page.get_by_role("alert")).to_have_count(0)
    assert server.post("sys/unseal", {"key": cluster.keys[2][:32] + cluster.keys[1][32:]}).status == 400
    expect(page.get_by_text("The count has started again")).to_be_visible()
    screenshot(page, "unseal-again")
    other_holder_enters()
    expect(page.get_by_text("The count has started again")).to_have_count(0)
    enter(f" {base64.b64encode(bytes.fromhex(cluster.keys[1])).decode()} ")
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
    page.close()


def test_a_save_outlasts_a_change_of_leader_and_a_removed_server_says_so(page: Page, tmp_path: Path) -> None:
    with cluster_with_ui(tmp_path, 3) as cluster:
        leader = cluster.leader()
        standby, other = (server for server in cluster.servers.values() if server is not leader)
        write(leader, "plain/app", gone="old", k="old")

        def stop_leader(route: Route) -> None:
            """Let the write arrive, and the standby lose its leader before a response to it."""
            if route.request.method != "POST" or leader.ended():
                route.fallback()
                return
            write(leader, "plain/app", **(route.request.post_data_json or {}))
            leader.signal(signal.SIGSTOP)
            route.fallback()

        page.route("**/v1/plain/app", stop_leader)
        sign_in(page, standby, "edit/plain/app")
        page.get_by_role("group", name="gone").get_by_role("button", name="Remove").click()
        press(page, "Save")
        expect(page.get_by_role("alert").or_(page.get_by_role("link", name="Edit"))).to_contain_text("may have arrived")
        leader.kill()
        wait_for(lambda: stored(standby, "plain/app") == {"k": "old"}, "the new leader has the write")
        press(page, "Undo")
        press(page, "Save")
        expect(page.get_by_role("status")).to_have_text("Saved")
        assert stored(standby, "plain/app") == {"gone": "old", "k": "old"}

        leader.start()
        cluster.unseal(leader)
        removed = other if cluster.leader() is standby else standby
        page.evaluate("sessionStorage.clear()")
        sign_in(page, removed, "cluster")
        expect(page.get_by_role("main")).to_contain_text("all members are healthy")
        newcomer = page.context.new_page()
        newcomer.goto(removed.address)
        expect(newcomer.get_by_role("heading", name="Sign in")).to_be_visible()
        write(cluster.leader(), "sys/storage/raft/remove-peer", server_id=removed.node_id)
        for open_page in (page, newcomer):
            expect(open_page.get_by_role("heading", level=1)).to_have_text("This server has been removed")
        screenshot(page, "removed")


def test_a_server_with_auto_unseal_that_is_sealed_by_request_takes_recovery_keys(page: Page, tmp_path: Path) -> None:
    cluster = ServerGroup(tmp_path, settings={"ui": True})
    try:
        server = cluster.add("n1")
        configure(server, seal(tmp_path, "key"))
        restart(server)
        initialized = write(server, "sys/init", recovery_shares=3, recovery_threshold=2)
        server.token = initialized["root_token"]
        cluster.leader()
        page.clock.install()
        page.goto(server.address)
        page.get_by_role("textbox", name="Token").fill(server.token)
        page.clock.pause_at(time.time() + 600)  # The click, not the page's next poll, must find the server sealed.
        write(server, "sys/seal")
        page.get_by_role("button", name="Sign in").click()
        for entered, key in enumerate(initialized["recovery_keys_base64"][:2]):
            expect(page.get_by_text(f"Recovery keys entered: {entered} of 2")).to_be_visible()
            screenshot(page, "recovery-keys")
            page.get_by_label("Recovery key", exact=True).fill(key)
            press(page, "Unseal")
        expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
        page.clock.resume()
        cluster.leader()
        write(server, "sys/seal")
        expect(page.get_by_label("Recovery key", exact=True)).to_be_visible()
    finally:
        cluster.close()


def test_a_server_that_is_not_initialised_names_the_playbook(page: Page, tmp_path: Path) -> None:
    cluster = ServerGroup(tmp_path, settings={"ui": True})
    try:
        page.goto(cluster.add("n1").address)
        expect(page.get_by_role("main")).to_contain_text("holdfast.raft.build")
        assert page.get_by_role("textbox").count() == 0
    finally:
        cluster.close()


def test_a_token_that_may_not_read_the_members_is_not_told_that_they_are_healthy(page: Page, server: Server) -> None:
    sign_in(page, server, "cluster", token_with(server, "metrics", {"sys/metrics": ["read"]}))
    main = page.get_by_role("main")
    expect(main).to_contain_text("read on sys/storage/raft/autopilot/state, sys/storage/raft/upgrade.")
    expect(main).to_contain_text("Free disk")
    expect(main).not_to_contain_text("healthy")


def test_the_page_repeats_no_request_that_is_refused(page: Page, server: Server) -> None:
    rules = {path: ["read"] for path in ("sys/storage/raft/autopilot/state", "sys/metrics")}
    refused: list[str] = []
    page.on("response", lambda response: refused.append(response.url) if response.status == 403 else None)
    sign_in(page, server, "cluster", token_with(server, "watcher", rules))
    expect(page.get_by_role("main")).to_contain_text("None recorded")
    assert server.get("sys/storage/raft/snapshot").status == 200
    expect(page.get_by_role("main")).not_to_contain_text("None recorded")
    assert refused == [f"{server.address}/v1/sys/storage/raft/upgrade"]


def test_a_save_during_the_stop_of_the_leader_is_stored_once(page: Page, tmp_path: Path) -> None:
    with cluster_with_ui(tmp_path, 3) as cluster:
        leader = cluster.leader()
        standby = next(server for server in cluster.servers.values() if server is not leader)
        write(leader, "secret/data/app", data={"k": "old"})
        held: list[Route] = []

        def hold_write(route: Route) -> None:
            if route.request.method == "POST":
                held.append(route)
            else:
                route.fallback()

        page.route("**/v1/secret/data/app", hold_write)
        sign_in(page, standby, "edit/secret/app")
        set_value(page, "k", "new")
        press(page, "Save")
        # Playwright calls a route's handler only during another call.
        wait_for(lambda: page.title() and held, "the page has read the secret, and sends its write")
        leader.stop()
        member = cluster.leader().get("sys/storage/raft/autopilot/state").data["servers"][leader.node_id]
        held[0].fallback()
        expect(page.get_by_role("status")).to_have_text("Saved")
        saved = standby.get("secret/data/app").data
        assert (saved["data"], saved["metadata"]["version"]) == ({"k": "new"}, 2)
        assert page.evaluate("async (one) => (await import('/ui/health.js')).condition(one)", member) != "Sealed"


def test_a_wrong_recovery_key_begins_the_count_again(page: Page, tmp_path: Path) -> None:
    cluster = ServerGroup(tmp_path, settings={"ui": True})
    try:
        server = cluster.add("n1")
        configure(server, seal(tmp_path, "key"))
        restart(server)
        initialized = write(server, "sys/init", recovery_shares=3, recovery_threshold=2)
        server.token = initialized["root_token"]
        cluster.leader()
        write(server, "sys/seal")
        page.goto(server.address)
        first, second, third = initialized["recovery_keys"]
        for entered, key in ((0, first), (1, third[:32] + second[32:]), (0, second), (1, third)):
            expect(page.get_by_text(f"Recovery keys entered: {entered} of 2")).to_be_visible()
            expect(page.locator("form[aria-busy]")).to_have_count(0)
            assert server.get("sys/seal-status").json["sealed"]
            page.get_by_label("Recovery key", exact=True).fill(key)
            press(page, "Unseal")
        expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
        assert not server.get("sys/seal-status").json["sealed"]
    finally:
        cluster.close()


def members(tolerance: int = 1, **second: Any) -> dict[str, Any]:
    usual = {"healthy": True, "sealed": False, "node_status": "alive", "version": "0.3.0"}
    servers = {"n1": {"id": "n1", **usual}, "n2": {"id": "n2", **usual, **second}}
    return {"autopilot": {"failure_tolerance": tolerance, "leader": "n1", "servers": servers}}


FINDINGS: list[tuple[dict[str, Any], list[str]]] = [
    ({}, []),
    ({"hasLeader": False, "autopilot": None}, ["problem: status"]),
    (members(0, healthy=False), ["problem: status"]),
    (members(0, healthy=False, sealed=True), ["problem: unseal"]),
    (members(0, healthy=False, sealed=True, node_status="failed"), ["problem: status"]),
    (members(0), ["warning: grow"]),
    (members(version="0.2.0"), ["warning: upgrade"]),
    (members(version=""), []),
    ({"upgrade": {"format": 3, "next_format": 4}}, ["warning: upgrade -e holdfast_finish_upgrade=true"]),
    ({"snapshotAge": 25 * 3600}, []),
    ({"snapshotAge": 27 * 3600}, ["warning: snapshot"]),
    ({"disk": {"free": 2**30, "used": 2**29}}, ["warning: status"]),
    ({"autopilot": None, "upgrade": None, "snapshotAge": None, "disk": None}, []),
]


def test_each_finding_names_its_playbook(page: Page, server: Server) -> None:
    healthy = {"hasLeader": True, "upgrade": {"format": 4, "next_format": 4}, "snapshotAge": 60, **members()}
    healthy["disk"] = {"free": 2**30, "used": 2**20}
    page.goto(server.address)
    for change, expected in FINDINGS:
        found = page.evaluate("async (state) => (await import('/ui/health.js')).findings(state)", healthy | change)
        assert [f"{one['tone']}: {one['playbook']}" for one in found] == expected, change


def test_a_standby_that_redirects_leads_to_the_active_server(page: Page, postgres: Postgres, tmp_path: Path) -> None:
    storage = {"postgresql": {"table": "ui", "ha_enabled": "true", "ha_table": "ui_locks"}}
    group = Group(tmp_path, storage, {"BAO_PG_CONNECTION_URL": postgres.url()}, ha_storage=False)
    group.settings = {"ui": True}
    try:
        active, standby = group.first(), group.grow("n2")
        wait_for(lambda: standby.get("sys/leader").json.get("leader_address"), "the standby knows the leader")
        page.goto(f"{standby.address}/ui/#/me", wait_until="commit")
        page.wait_for_url(f"{active.address}/ui/#/me")
        page.get_by_role("textbox", name="Token").fill(group.token)
        press(page, "Sign in")
        expect(page.get_by_role("button", name="Sign out")).to_be_visible()
    finally:
        group.close()
