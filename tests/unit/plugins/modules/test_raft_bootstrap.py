# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import json
import os
import pathlib
import signal
import stat
import subprocess
import sys
import threading
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import init as seal_init
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import key_store
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import read_nodes
from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeNode, Lab

KILLER = pathlib.Path(__file__).parent / "killed_bootstrap.py"
RACER = pathlib.Path(__file__).parent / "raced_bootstrap.py"


def run(params: dict[str, t.Any], check: bool = False) -> dict[str, t.Any]:
    return run_module(raft_bootstrap.main, params, check)


@pytest.fixture
def node(lab: Lab) -> FakeNode:
    return lab.node("n1")


@pytest.fixture
def params(lab: Lab, node: FakeNode, tmp_path: pathlib.Path) -> dict[str, t.Any]:
    return lab.params(url=node.url, shares_file=str(tmp_path / "keys" / "init.json"))


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_waits_until_the_keys_are_stored(
    params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch, number: signal.Signals
) -> None:
    send = seal_init.Client.put_raw

    def interrupted(*arguments: t.Any) -> bytes:
        response = send(*arguments)
        signal.raise_signal(number)
        return response

    monkeypatch.setattr(seal_init.Client, "put_raw", interrupted)
    previous = signal.signal(number, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            run(params)
    finally:
        signal.signal(number, previous)
    assert json.loads(pathlib.Path(params["shares_file"]).read_text())["root_token"]


def test_initialises_once(node: FakeNode, params: dict[str, t.Any]) -> None:
    first = run(params)
    assert first["changed"]
    assert first["diff"] == {
        "before": {"initialized": False, "sealed": True},
        "after": {"initialized": True, "sealed": True},
    }
    assert first["initialized_url"] == node.url
    kept = json.loads(pathlib.Path(params["shares_file"]).read_text())
    assert len(kept["keys"]) == 5
    assert stat.S_IMODE(os.stat(params["shares_file"]).st_mode) == 0o600
    again = run(params)
    assert not again["changed"]
    assert again["diff"]["before"] == again["diff"]["after"]
    assert json.loads(pathlib.Path(params["shares_file"]).read_text()) == kept
    assert kept["root_token"] not in json.dumps([first, again])
    assert kept["keys_base64"][0] not in json.dumps([first, again])


@pytest.mark.parametrize("content", ["", '{"keys": ['])
def test_a_damaged_key_file_is_refused(node: FakeNode, params: dict[str, t.Any], content: str) -> None:
    """Nothing is initialised or overwritten."""
    path = pathlib.Path(params["shares_file"])
    path.parent.mkdir()
    path.write_text(content)
    with pytest.raises(
        ModuleFailed, match=r"contains no unseal keys.*restore it, or move it away.*nothing was initialised"
    ):
        run(params)
    assert not node.initialized
    assert path.read_text() == content


def test_check_mode_warns_if_the_keys_could_not_be_stored(
    params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch, warnings: list[str]
) -> None:
    run(params, check=True)
    assert warnings == []
    path = pathlib.Path(params["shares_file"])
    path.parent.mkdir()
    path.touch()
    run(params, check=True)
    assert "contains no unseal keys" in warnings.pop()
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    run(params, check=True)
    assert "execution environment" in warnings.pop()


def test_unseals_on_request(node: FakeNode, params: dict[str, t.Any]) -> None:
    result = run({**params, "unseal": True, "secret_shares": 3, "secret_threshold": 2})
    assert result["diff"]["after"] == {"initialized": True, "sealed": False}
    assert not node.sealed
    assert not run({**params, "unseal": True})["changed"]


def test_check_mode_predicts_and_does_nothing(node: FakeNode, params: dict[str, t.Any]) -> None:
    predicted = run({**params, "unseal": True}, check=True)
    assert predicted["changed"]
    assert not node.initialized
    assert not os.path.exists(os.path.dirname(params["shares_file"]))
    assert run({**params, "unseal": True})["diff"] == predicted["diff"]


def test_nothing_to_do_when_a_peer_is_initialised(lab: Lab, params: dict[str, t.Any]) -> None:
    lab.cluster("n2")
    result = run({**params, "peers": [lab.nodes["n2"].url]})
    assert not result["changed"]
    assert result["initialized_url"] == lab.nodes["n2"].url
    assert not lab.nodes["n1"].initialized


def test_an_unreachable_peer_prevents_initialisation(node: FakeNode, params: dict[str, t.Any]) -> None:
    with pytest.raises(
        ModuleFailed, match=r"127\.0\.0\.1:1 did not respond, so there may be a cluster that is initialised"
    ):
        run({**params, "peers": ["https://127.0.0.1:1"], "wait_timeout": 1})
    assert not node.initialized


@pytest.mark.parametrize("initialised", [False, True])
def test_peers_that_listen_later_are_waited_for(
    lab: Lab, node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch, initialised: bool
) -> None:
    """The late peer's status decides the outcome, whether it is initialised or not."""
    if initialised:
        lab.cluster("n3")
    early, late = lab.node("n2"), lab.nodes["n3"] if initialised else lab.node("n3")
    readings: list[int] = []

    def read(urls: t.Sequence[str], settings: t.Any) -> list[Node]:
        readings.append(1)
        nodes = read_nodes(urls, settings)
        return [Node(n.url, error="refused") if n.url == late.url and len(readings) < 4 else n for n in nodes]

    monkeypatch.setattr(seal_init, "read_nodes", read)
    result = run({**params, "peers": [early.url, late.url]})
    assert len(readings) >= 4
    assert node.initialized is not initialised
    assert result["initialized_url"] == (late if initialised else node).url


def test_an_unreachable_peer_is_not_waited_for_when_another_is_initialised(lab: Lab, params: dict[str, t.Any]) -> None:
    lab.cluster("n2")
    result = run({**params, "peers": ["https://127.0.0.1:1", lab.nodes["n2"].url], "wait_timeout": 600})
    assert result["initialized_url"] == lab.nodes["n2"].url


def test_check_mode_does_not_wait_for_peers(node: FakeNode, params: dict[str, t.Any]) -> None:
    with pytest.raises(ModuleFailed, match="did not respond"):
        run({**params, "peers": ["https://127.0.0.1:1"], "wait_timeout": 600}, check=True)


def test_shares_of_another_cluster_are_never_overwritten(node: FakeNode, params: dict[str, t.Any]) -> None:
    path = pathlib.Path(params["shares_file"])
    path.parent.mkdir()
    path.write_text('{"keys": ["aa"]}')
    with pytest.raises(ModuleFailed, match=r"never overwritten.*data volumes are mounted"):
        run(params)
    assert not node.initialized
    assert path.read_text() == '{"keys": ["aa"]}'


def test_the_servers_that_own_the_keys_are_recorded(lab: Lab, node: FakeNode, params: dict[str, t.Any]) -> None:
    """Several clusters may share a directory, and removing one must not remove another's keys."""
    note = pathlib.Path(params["shares_file"] + ".lock")
    run(params)
    assert note.read_text() == f"{node.url}\n"
    peer = lab.node("n2")
    run({**params, "peers": [peer.url]})
    assert note.read_text().split() == [node.url, peer.url]
    run({**params, "peers": [peer.url]}, check=True)
    lab.cluster("n3")
    run({**params, "url": lab.nodes["n3"].url})  # A cluster with different keys uses the same path.
    assert note.read_text().split() == [node.url, peer.url]


def test_a_server_is_recorded_as_owner_once_the_keys_unseal_it(node: FakeNode, params: dict[str, t.Any]) -> None:
    """The keys came from another controller, without the record of their owners."""
    run(params)
    note = pathlib.Path(params["shares_file"] + ".lock")
    note.unlink()
    run(params)
    assert note.read_text() == ""
    run({**params, "unseal": True})
    assert note.read_text() == f"{node.url}\n"


def test_an_unwritable_key_file_prevents_initialisation(
    node: FakeNode, params: dict[str, t.Any], tmp_path: pathlib.Path
) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(ModuleFailed, match="nothing was initialised"):
        run({**params, "shares_file": str(tmp_path / "file" / "init.json")})
    assert not node.initialized


def test_initialisation_is_refused_inside_an_execution_environment(
    node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    with pytest.raises(ModuleFailed, match="execution environment"):
        run(params)
    assert not node.initialized
    assert run({**params, "allow_ephemeral": True})["changed"]


def environment_of_modules() -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}


@pytest.mark.parametrize("number", [0, *(pytest.param(number, marks=pytest.mark.slow) for number in range(1, 6))])
def test_two_runs_at_once_lose_nothing(
    node: FakeNode, params: dict[str, t.Any], tmp_path: pathlib.Path, number: int
) -> None:
    meeting = tmp_path / "meeting"
    meeting.mkdir()
    command, pipe = [sys.executable, str(RACER), str(meeting)], subprocess.PIPE
    runs = [
        subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, env=environment_of_modules())
        for _run in range(2)
    ]
    arguments = json.dumps({"ANSIBLE_MODULE_ARGS": params}).encode()
    for one in runs:
        assert one.stdin is not None
        one.stdin.write(arguments)
        one.stdin.close()
        one.stdin = None
    answers = [json.loads(one.communicate(timeout=120)[0]) for one in runs]
    assert sorted(bool(answer.get("failed")) for answer in answers) == [False, True], answers
    assert "another run is initialising this cluster" in next(
        answer["msg"] for answer in answers if answer.get("failed")
    )
    assert run({**params, "unseal": True})["changed"]
    assert not node.sealed
    assert sorted(os.listdir(os.path.dirname(params["shares_file"]))) == ["init.json", "init.json.lock"]


def test_check_mode_does_not_disturb_a_run_in_progress(node: FakeNode, params: dict[str, t.Any]) -> None:
    custody = key_store.FileKeyStore(params["shares_file"])
    custody.prepare()
    with pytest.raises(ModuleFailed, match="another run is initialising this cluster"):
        run(params, check=True)
    assert custody.interrupted()
    custody.release()


def test_shares_that_are_somewhere_else_are_not_promised(lab: Lab, params: dict[str, t.Any]) -> None:
    lab.cluster("n2")
    assert run({**params, "url": lab.nodes["n2"].url})["shares_file"] == ""


def killed(params: dict[str, t.Any], at: str) -> None:
    """Run the module in a separate process that dies at the point `at`."""
    environment = environment_of_modules()
    arguments = json.dumps({"ANSIBLE_MODULE_ARGS": params})
    done = subprocess.run(
        [sys.executable, str(KILLER), at], input=arguments, text=True, env=environment, capture_output=True, check=False
    )
    assert done.returncode == -signal.SIGKILL, done.stderr


def test_a_slow_initialisation_keeps_its_keys(
    node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    initialize = node.init

    def slowly(body: dict[str, t.Any]) -> t.Any:
        threading.Event().wait(1.5)  # The tests' clock would skip a sleep.
        return initialize(body)

    monkeypatch.setattr(node, "init", slowly)
    node.is_direct = False  # Only a real connection times out.
    run({**params, "timeout": 1, "wait_timeout": 1, "unseal": True})
    assert json.loads(pathlib.Path(params["shares_file"]).read_text())["keys_base64"] == node.cluster.shares
    assert not node.sealed


def test_the_advice_for_lost_keys_names_every_server(lab: Lab, node: FakeNode, params: dict[str, t.Any]) -> None:
    """With retry_join, an emptied server would join the others again."""
    peer = lab.node("n2")
    node.drop_init_answer = True
    for _run in range(2):
        with pytest.raises(ModuleFailed, match=rf"stop all its servers \({node.url}, {peer.url}\)"):
            run({**params, "peers": [peer.url]})


def test_a_kill_between_init_and_storing_the_keys_is_reported(node: FakeNode, params: dict[str, t.Any]) -> None:
    killed(params, "before-write")
    assert node.initialized
    with pytest.raises(
        ModuleFailed, match=r"interrupted before its unseal keys were stored.*move its data directory away"
    ) as caught:
        run(params)
    assert node.url in caught.value.result["msg"]
    node.cluster, node.sealed = None, True  # Wipe and restart the server, as the error advises.
    assert run({**params, "unseal": True})["changed"]
    assert not node.sealed


@pytest.mark.parametrize("at", ["after-write", "before-rename"])
def test_killed_after_the_write_nothing_is_lost(node: FakeNode, params: dict[str, t.Any], at: str) -> None:
    killed(params, at)
    assert node.initialized
    result = run({**params, "unseal": True})
    assert result["changed"]
    assert not node.sealed


def test_a_kill_before_init_is_harmless(node: FakeNode, params: dict[str, t.Any]) -> None:
    killed(params, "before-init")
    assert not node.initialized
    assert run(params)["changed"]


def test_a_lost_init_response_is_reported(node: FakeNode, params: dict[str, t.Any]) -> None:
    node.drop_init_answer = True
    with pytest.raises(ModuleFailed, match="interrupted before its unseal keys were stored"):
        run(params)
    with pytest.raises(ModuleFailed, match="interrupted before its unseal keys were stored"):
        run(params)


@pytest.mark.parametrize("status", [400, 500, 504])
def test_an_error_after_initialisation_is_reported_as_lost_keys(
    node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch, status: int
) -> None:
    """The next run must fail too, instead of assuming that the keys are stored elsewhere."""
    init = node.init
    monkeypatch.setattr(node, "init", lambda body: (status, ["error decoding given PGP key"] if init(body) else []))
    with pytest.raises(
        ModuleFailed, match=rf"unseal keys were stored.*move its data directory away.*answered {status}"
    ):
        run(params)
    with pytest.raises(ModuleFailed, match="interrupted before its unseal keys were stored"):
        run(params)


def test_a_gateway_that_gives_up_before_the_server_is_initialised(
    node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    init, sent = node.init, []
    monkeypatch.setattr(node, "init", lambda body: (504, sent.append(body) or []))
    with pytest.raises(ModuleFailed, match="answered 504"):
        run(params)
    init(sent[0])
    with pytest.raises(ModuleFailed, match="interrupted before its unseal keys were stored"):
        run(params)


def test_a_rejected_init_leaves_no_marker(
    node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node, "init", lambda body: (400, ["no"]))
    with pytest.raises(ModuleFailed, match="answered 400: no"):
        run(params)
    assert os.listdir(os.path.dirname(params["shares_file"])) == ["init.json.lock"]


def test_keys_are_stored_by_a_command(node: FakeNode, params: dict[str, t.Any], tmp_path: pathlib.Path) -> None:
    script = tmp_path / "keeper"
    kept = tmp_path / "kept"
    script.write_text(f'#!/bin/sh\ncase "$1" in store) cat > {kept};; read) cat {kept} 2>/dev/null; true;; esac\n')
    script.chmod(0o700)
    wish = {
        **params,
        "shares_file": "",
        "shares_command": [str(script)],
        "token_command": [str(script)],
        "unseal": True,
    }
    assert run(wish)["changed"]
    assert len(json.loads(kept.read_text())["keys"]) == 5
    assert not node.sealed
    assert not run(wish)["changed"]


def test_keys_are_returned_on_request(node: FakeNode, params: dict[str, t.Any]) -> None:
    del params["shares_file"]
    result = run({**params, "return_shares": True})
    assert len(result["init"]["keys"]) == 5


def test_returned_keys_survive_a_later_failure(
    node: FakeNode, params: dict[str, t.Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    del params["shares_file"]
    monkeypatch.setattr(node, "unseal", lambda body: (500, ["no"]))
    with pytest.raises(ModuleFailed) as caught:
        run({**params, "return_shares": True, "unseal": True})
    assert caught.value.result["changed"]
    assert len(caught.value.result["init"]["keys"]) == 5


@pytest.mark.parametrize(
    ("extra", "text"),
    [
        ({"secret_threshold": 6}, "secret_threshold 6 of secret_shares 5 is not possible"),
        ({"secret_threshold": 1}, "is not possible"),
        ({"secret_shares": 0, "secret_threshold": 0}, "is not possible"),
        ({"pgp_keys": ["a"]}, "1 keys for 5 shares"),
        ({"root_token_pgp_key": "keybase:jeff"}, "root_token_pgp_key: not a public PGP key in base64"),
        ({"root_token_pgp_key": "eHh4"}, "root_token_pgp_key: not a public PGP key"),
        ({"root_token_pgp_key": "lQ=="}, "root_token_pgp_key: not a public PGP key"),  # A private key.
        ({"pgp_keys": ["mA=="] * 4 + ["a"]}, "pgp_keys: not a public PGP key"),
        ({"recovery_pgp_keys": ["a"] * 5}, "recovery_pgp_keys: not a public PGP key"),
        ({"return_shares": True}, "exactly one"),
        ({"shares_file": None}, "exactly one"),
        ({"pgp_keys": ["a"] * 5, "unseal": True}, "unseal is not possible"),
    ],
)
def test_bad_input_is_refused_before_any_request(
    node: FakeNode, params: dict[str, t.Any], extra: dict[str, t.Any], text: str
) -> None:
    with pytest.raises(ModuleFailed, match=text):
        run({**params, **extra})
    assert node.requests == []


def test_each_key_holder_gets_a_file(node: FakeNode, params: dict[str, t.Any], tmp_path: pathlib.Path) -> None:
    keys = [tmp_path / name for name in ("ann.gpg", "bob.asc", "eve.key")]
    for key in keys:
        key.write_bytes(bytes([0x98]) + key.name.encode())
    wish = {
        **params,
        "pgp_key_files": [str(key) for key in keys],
        "share_dir": str(tmp_path / "shares"),
        "secret_threshold": 2,
    }
    with pytest.raises(ModuleFailed, match="unseal is not possible with PGP keys"):
        run({**wish, "unseal": True})
    taken = tmp_path / "shares" / "eve.asc"
    taken.parent.mkdir()
    taken.touch()
    with pytest.raises(ModuleFailed, match=r"eve\.asc already exists, and key shares are never overwritten"):
        run(wish)
    taken.unlink()
    done = run(wish)
    assert [pathlib.Path(path).name for path in done["share_files"]] == ["ann.asc", "bob.asc", "eve.asc"]
    kept = json.loads(pathlib.Path(params["shares_file"]).read_text())
    assert len(kept["keys"]) == 3
    assert kept["keys_base64"][0] in pathlib.Path(done["share_files"][0]).read_text()
    assert run(wish)["share_files"] == []
