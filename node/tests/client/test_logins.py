# SPDX-License-Identifier: Apache-2.0
"""AppRole and userpass with hvac, on three real servers."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest
from hvac.exceptions import Forbidden, InvalidRequest

from tests.client.ways import SECRET, VAGUE, Cluster, Way, client, fresh, role, secret_of, together, user
from tests.integration.harness import Server

pytestmark = pytest.mark.slow

HERE, THERE = "127.0.0.1", "127.0.0.2"  # the servers listen on HERE
TRIES = 5  # failed logins that lock a user out by default


def test_approle(way: Way) -> None:
    name, login = role(way.cluster.root(way.first), secret_id_num_uses=3, token_ttl="1h", token_max_ttl="2h")
    auth = client(way.first).auth.approle.login(**login)["auth"]
    assert (auth["policies"], auth["lease_duration"], auth["orphan"]) == (["app", "default"], 3600, True)
    assert auth["metadata"] == {"role_name": name}
    approle = way.cluster.root(way.first).auth.approle
    destroyed = approle.generate_secret_id(name)["data"]["secret_id"]
    approle.destroy_secret_id(name, destroyed)

    server = way.then()
    root, earlier = way.cluster.root(server), client(server, auth["client_token"])
    assert secret_of(earlier) == SECRET
    assert earlier.auth.token.renew_self("90m")["auth"]["lease_duration"] == 5400
    with pytest.raises(Forbidden):
        earlier.auth.approle.generate_secret_id(name)
    assert root.auth.approle.read_secret_id(name, login["secret_id"])["data"]["secret_id_num_uses"] == 2
    for _ in range(2):
        later = client(server)
        later.auth.approle.login(**login)
        assert secret_of(later) == SECRET
    for secret_id in (login["secret_id"], destroyed):
        with pytest.raises(InvalidRequest, match="invalid role or secret ID"):
            client(server).auth.approle.login(login["role_id"], secret_id)


def fail(server: Server, login: dict[str, str], times: int) -> None:
    for _ in range(times):
        with pytest.raises(InvalidRequest, match="invalid username or password"):
            client(server).auth.userpass.login(login["username"], "wrong")


def test_userpass_and_its_lockout(way: Way) -> None:
    root = way.cluster.root(way.first)
    ann, locked = user(root, token_ttl="1h"), user(root)
    auth = client(way.first).auth.userpass.login(**ann)["auth"]
    assert (auth["policies"], auth["lease_duration"]) == (["app", "default"], 3600)
    assert auth["metadata"] == {"username": ann["username"]}
    root.auth.userpass.update_password_on_user(ann["username"], "another")
    fail(way.first, locked, TRIES)

    server = way.then()
    root, earlier, later = way.cluster.root(server), client(server, auth["client_token"]), client(server)
    assert secret_of(earlier) == SECRET
    assert earlier.auth.token.renew_self("90m")["auth"]["lease_duration"] == 5400
    with pytest.raises(InvalidRequest, match="invalid username or password"):
        later.auth.userpass.login(**ann)
    later.auth.userpass.login(ann["username"], "another")
    assert secret_of(later) == SECRET
    with pytest.raises(Forbidden, match="permission denied"):
        client(server).auth.userpass.login(**locked)
    accessor = root.sys.list_auth_methods()["data"]["userpass/"]["accessor"]
    root.write_data(f"sys/locked-users/{accessor}/unlock/{locked['username']}")
    assert client(server).auth.userpass.login(**locked)["auth"]["policies"] == ["app", "default"]


def test_failed_logins_at_all_servers_are_counted_together(cluster: Cluster) -> None:
    login, servers = user(cluster.root()), cluster.running()
    fail(servers[0], login, TRIES - 1)
    client(servers[1]).auth.userpass.login(**login)  # resets the count
    for number in range(TRIES):
        fail(servers[number % 3], login, 1)
    for server in servers:
        with pytest.raises(Forbidden):
            client(server).auth.userpass.login(**login)


@pytest.mark.parametrize("uses", [1, 5])
def test_a_secret_id_gives_as_many_tokens_as_it_has_uses(cluster: Cluster, uses: int) -> None:
    root = cluster.root()
    before = set(root.auth.token.list_accessors()["data"]["keys"])
    _, login = role(root, secret_id_num_uses=uses)
    answers = together([partial(at.post, "auth/approle/login", login, token="") for at in cluster.running() * 6])
    given = {answer.json["auth"]["accessor"] for answer in answers if answer.status == 200}
    statuses = {answer.status for answer in answers}
    assert len(given) in (range(1, uses + 1) if statuses & VAGUE else [uses]), [answer.body for answer in answers]
    assert statuses <= {200, 400, 403, *VAGUE}, "403 when the failures have locked the role"
    assert set(root.auth.token.list_accessors()["data"]["keys"]) - before == given


def test_bound_addresses_are_those_of_the_client(cluster: Cluster) -> None:
    """The address of a standby that forwards the request must not be used for the check."""
    root = cluster.root()
    for server in cluster.running():
        for bound, other in ((THERE, HERE), (HERE, THERE)):
            _, login = role(root, secret_id_bound_cidrs=[f"{bound}/32"], token_bound_cidrs=[f"{bound}/32"])
            with pytest.raises(InvalidRequest, match=f'source address "{other}" unauthorized'):
                client(server, source=other).auth.approle.login(**login)
            token = client(server, source=bound).auth.approle.login(**login)["auth"]["client_token"]
            assert secret_of(client(server, token, bound)) == SECRET
            assert client(server, token, bound).auth.token.renew_self()["auth"]["client_token"] == token
            stranger = client(server, token, other)
            for call in (partial(secret_of, stranger), stranger.auth.token.renew_self):
                with pytest.raises(Forbidden):
                    call()


def test_a_user_is_bound_to_an_address_whatever_a_header_says(cluster: Cluster) -> None:
    login, standby = user(cluster.root(), token_bound_cidrs=[f"{THERE}/32"]), cluster.standbys()[0]
    path, body = f"auth/userpass/login/{login['username']}", {"password": login["password"]}
    assert standby.post(path, body, token="", headers={"X-Forwarded-For": THERE}).status == 403
    assert client(standby, source=THERE).auth.userpass.login(**login)["auth"]["policies"] == ["app", "default"]


def test_tokens_use_the_ttls_of_their_mount_and_are_revoked_with_it(cluster: Cluster) -> None:
    path, (one, other) = fresh(), cluster.standbys()
    root: Any = cluster.root(one)
    root.sys.enable_auth_method("userpass", path=path)
    root.sys.tune_auth_method(path, default_lease_ttl="10m", max_lease_ttl="20m")
    login, ann = user(root, mount_point=path), client(other)
    assert ann.auth.userpass.login(**login, mount_point=path)["auth"]["lease_duration"] == 600
    assert 600 < ann.auth.token.renew_self("1h")["auth"]["lease_duration"] <= 1200
    root.sys.disable_auth_method(path)
    assert not ann.is_authenticated()
