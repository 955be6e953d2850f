# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the callback `brief`, with real runs of ansible-playbook."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys
import types
from unittest import mock

import pytest
from framework import COLLECTIONS

from ansible_collections.holdfast.raft.plugins.callback.brief import CallbackModule, _label

pytestmark = pytest.mark.slow

PLAYBOOK = """
- name: One at a time
  hosts: all
  serial: 1
  gather_facts: false
  tasks:
    - {name: Say, debug: {msg: "{{ item }}"}, loop: ["hello {{ inventory_hostname }}"]}
- name: Idle
  hosts: all
  gather_facts: false
  tasks:
    - {name: Skip, debug: {msg: never}, when: false}
- name: Together
  hosts: all
  gather_facts: false
  tasks:
    - name: Wait for the progress line
      wait_for: {path: "{{ playbook_dir }}/output", search_regex: "running: Wait for the progress line", timeout: 120}
      run_once: true
    - {name: Warn, warner: {}, run_once: true}
    - name: Predict
      copy: {content: "{{ item }}\\n", dest: "{{ playbook_dir }}/new"}
      loop: [visible]
      check_mode: true
      run_once: true
    - {name: Ignore, fail: {msg: harmless}, loop: [1], ignore_errors: true}
    - {name: Hide, fail: {msg: planted}, loop: [planted], no_log: true, when: inventory_hostname == 'c'}
    - {name: Report, debug: {msg: ["problem: d is sealed"]}, when: inventory_hostname == 'd'}
    - name: Conclude
      assert: {that: false, fail_msg: "cluster: d is sealed"}
      vars: {_hf_repeats_problems: true}
      when: inventory_hostname == 'd'
    - block:
        - {name: Break, fail: {msg: the disk is full}, loop: [1, 2]}
      rescue:
        - {name: Repeat, fail: {msg: the disk is full}, when: inventory_hostname == 'a'}
        - {name: Explain, fail: {msg: the disk is full. The log says why}}
"""
# A host that waits does so until the output has the expected line, so no result depends on the machine's speed.
WAITING_PLAYBOOK = """
- hosts: all
  gather_facts: false
  vars:
    other: d
  module_defaults:
    wait_for: {path: "{{ playbook_dir }}/output", timeout: 60}
  tasks:
    - name: Mixed
      wait_for:
        search_regex: "{{ 'Mixed .* for d, e$' if inventory_hostname in 'de' else '' }}"
        timeout: "{{ 'invalid' if inventory_hostname == 'b' else 60 }}"
      vars:
        ansible_connection: "{{ 'ssh' if inventory_hostname == 'f' else 'local' }}"
        ansible_ssh_common_args: -F /dev/null -o ProxyCommand=false
      when: inventory_hostname != 'c'
      ignore_errors: true
    - name: Loop
      wait_for: {search_regex: "{{ item }}"}
      loop: ["", "Loop .* for b$"]
      when: inventory_hostname == 'b'
    - name: Retry
      wait_for: {search_regex: "{{ 'Retry .* for c$' if attempt is defined else '' }}"}
      register: attempt
      until: attempt.attempts | default(0) > 1
      delay: 0
      when: inventory_hostname == 'c'
    - name: Throttle
      wait_for: {search_regex: "{{ 'Throttle .* for e$' if inventory_hostname == 'e' else '' }}"}
      throttle: 1
    - {name: Once, wait_for: {search_regex: Once .* for}, run_once: true}
    - {name: Controller, wait_for: {search_regex: Controller .* for}, run_once: true, delegate_to: localhost}
    - {name: Variable, wait_for: {search_regex: Variable .* for}, run_once: true, delegate_to: "{{ other }}"}
    - {name: Item, wait_for: {search_regex: Item .* for}, run_once: true, delegate_to: "{{ item }}", loop: [d]}
- hosts: a,b,c
  gather_facts: false
  strategy: free
  module_defaults:
    wait_for: {path: "{{ playbook_dir }}/output", search_regex: "Behind .* for a\\n.*Ahead .* for b$", timeout: 60}
  tasks:
    - {name: Behind, wait_for: {}, when: inventory_hostname == 'a'}
    - {name: Ahead, wait_for: {}, when: inventory_hostname == 'b'}
"""
WARNER = """from ansible.module_utils.basic import AnsibleModule
module = AnsibleModule({})
module.warn("the module has a doubt")
module.exit_json()
"""


def run(place: pathlib.Path, playbook: str, hosts: str, progress_seconds: float) -> str:
    (place / "play.yml").write_text(playbook)
    (place / "library").mkdir()
    (place / "library" / "warner.py").write_text(WARNER)
    environment = {
        **os.environ,
        "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS),
        "ANSIBLE_HOME": str(place / "home"),
        "ANSIBLE_NOCOLOR": "1",
        "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
        "ANSIBLE_STDOUT_CALLBACK": "holdfast.raft.brief",
        "HOLDFAST_PROGRESS_SECONDS": str(progress_seconds),
        "PYTHONUNBUFFERED": "",
    }
    command = [
        pathlib.Path(sys.executable).parent / "ansible-playbook",
        "-i",
        hosts,
        "-c",
        "local",
        "--diff",
        "play.yml",
    ]
    with (place / "output").open("w") as stream:
        subprocess.run(
            command, cwd=place, env=environment, stdin=subprocess.DEVNULL, stdout=stream, stderr=stream, check=False
        )
    return (place / "output").read_text()


@pytest.fixture(scope="module")
def output(tmp_path_factory: pytest.TempPathFactory) -> str:
    # The callback allows two seconds for skipping a task.
    return run(tmp_path_factory.mktemp("brief"), PLAYBOOK, "a,b,c,d", progress_seconds=2)


@pytest.fixture(scope="module")
def waiting_output(tmp_path_factory: pytest.TempPathFactory) -> str:
    return run(tmp_path_factory.mktemp("waiting"), WAITING_PLAYBOOK, "a,b,c,d,e,f", progress_seconds=0.2)


@pytest.mark.parametrize(
    ("task", "hosts"),
    [
        ("Mixed", "d, e"),
        ("Loop", "b"),
        ("Retry", "c"),
        ("Throttle", "e"),
        ("Once", "a"),
        ("Controller", "a -> localhost"),
        ("Variable", "a -> d"),
        ("Item", "a -> another host"),
        ("Behind", "a"),
        ("Ahead", "b"),
    ],
)
def test_progress_names_the_hosts_without_a_result(waiting_output: str, task: str, hosts: str) -> None:
    assert hosts in re.findall(rf"  running: {task} \(\d+ s\), waiting for (.*)", waiting_output), waiting_output
    assert f"{task}: failed" not in waiting_output


@pytest.mark.parametrize(
    "text",
    [
        "- One at a time: b\n",
        "hello b\n",
        "- Together\n",
        "the module has a doubt",
        "would change: Predict",
        "+visible",
        "the disk is full",
        "d is sealed",
    ],
)
def test_each_message_appears_once(output: str, text: str) -> None:
    assert output.count(text) == 1, output


def test_every_failed_host_is_named(output: str) -> None:
    assert [
        text
        for text in ("a: Break: failed", "b: Break: failed", "c: Hide: failed", "d: Conclude: failed")
        if text not in output
    ] == [], output


def test_a_long_task_shows_progress(output: str) -> None:
    assert "  running: Wait for the progress line (" in output


@pytest.mark.parametrize(
    "text", ["harmless", "planted", "One or more items failed", "Wait for the progress line: failed"]
)
def test_ignored_errors_and_hidden_values_do_not_appear(output: str, text: str) -> None:
    assert text not in output, output


def test_a_play_without_work_is_not_named(output: str) -> None:
    assert "- Idle" not in output


def test_a_later_error_shows_only_what_it_adds(output: str) -> None:
    assert "Explain: failed\nThe log says why\n" in output


@pytest.mark.parametrize("prefix", ["", "_"], ids=["public names", "before ansible-core 2.19"])
def test_the_closing_check_is_silent_unless_it_fails_and_then_lists_the_changes(prefix: str) -> None:
    def result(values: dict[str, str]) -> types.SimpleNamespace:
        fields = {f"{prefix}host": mock.Mock(), f"{prefix}task": task, f"{prefix}result": values}
        return types.SimpleNamespace(**fields, warnings=[], is_changed=bool)

    callback = CallbackModule()
    display = callback._display = mock.Mock()
    task = mock.Mock(action="holdfast.raft.cluster_plan", args={"step": "check_result"}, vars={})
    callback._heading = "- Check the result"
    callback.v2_runner_on_ok(result({}))
    display.display.assert_not_called()
    callback.v2_runner_on_failed(result({"msg": "no leader. This run removed n3"}))
    assert "This run removed n3" in display.display.call_args.args[0]


@pytest.mark.parametrize(
    ("module", "run_once", "label"),
    [("raft_peer", True, "the cluster"), ("raft_join", False, "a"), ("snapshot_fetch", True, "a")],
)
def test_a_task_for_the_whole_cluster_blames_no_host(module: str, run_once: bool, label: str) -> None:
    task = types.SimpleNamespace(action=f"holdfast.raft.{module}", run_once=run_once, delegate_to=None)
    assert _label(types.SimpleNamespace(get_name=lambda: "a"), task) == label


def test_a_users_play_gets_its_changes_a_recap_and_its_statistics(tmp_path, monkeypatch):
    monkeypatch.setenv("ANSIBLE_SHOW_CUSTOM_STATS", "true")
    tasks = "{name: Change, set_stats: {data: {a: 1}}, changed_when: true}"
    text = run(tmp_path, f"- {{hosts: all, gather_facts: false, tasks: [{tasks}]}}", "a,", progress_seconds=0)
    assert "changed: a: Change" in text
    assert "a: ok=1 failures=0 unreachable=0 changed=1" in text
    assert '"a": 1' in text
