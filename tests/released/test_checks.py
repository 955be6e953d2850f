# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the checks of released versions can fail. NODE_BINARY names another program to check."""

from __future__ import annotations

import copy
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import check_files
import check_inventories
import check_requests
from check_surface import compare
from facts import Facts
from faults import report
from replay import load
from sets import audit_error, response_error
from surface import remove_undocumented
from surface_collection import public_results, remove_private
from versions import COMMITS, LATEST

pytestmark = pytest.mark.gate

HERE = Path(__file__).resolve().parent
PROGRAM = os.environ.get("NODE_BINARY") or HERE.parents[1] / ".venv" / "bin" / "holdfast"
SURFACE = {
    "names": {"playbooks": ["build", "grow"]},
    "options": {
        "module join": {
            "url": {"type": "str", "required": True},
            "retry": {"type": "bool", "default": False, "aliases": ["again"]},
            "scheme": {"type": "str", "choices": ["http", "https"]},
            "port": {"type": "int"},
        }
    },
    "constraints": {"module join": []},
}
JOIN = SURFACE["options"]["module join"]


def changed(change: Callable[[dict[str, Any], dict[str, Any]], Any]) -> list[str]:
    """Return the faults after `change(surface, options of the module)`."""
    now = copy.deepcopy(SURFACE)
    change(now, now["options"].get("module join"))
    return compare(SURFACE, now)


@pytest.mark.parametrize(
    ("change", "fault"),
    [
        (lambda now, _: now["names"]["playbooks"].remove("grow"), "playbooks: grow is gone"),
        (lambda now, _: now["options"].clear(), "module join was removed"),
        (lambda _, join: join.pop("port"), "module join: port was removed, or renamed without an alias"),
        (lambda _, join: join["retry"].pop("aliases"), "module join: retry has no alias again any more"),
        (lambda _, join: join["port"].update(type="bool"), "module join: port takes bool instead of int"),
        (lambda _, join: join["scheme"].update(choices=["https"]), "module join: scheme does not take http any more"),
        (lambda _, join: join["url"].update(choices=["a"]), "module join: url does not take any other text any more"),
        (
            lambda _, join: join["retry"].update(default=True),
            "module join: the default of retry is True instead of False",
        ),
        (lambda _, join: join["port"].update(required=True), "module join: port has become required"),
        (lambda _, join: join.update(new={"required": True}), "module join: new is new and required"),
        (
            lambda now, _: now["constraints"]["module join"].append(["mutually_exclusive", "url", "port"]),
            "module join: a new rule: mutually_exclusive url port",
        ),
    ],
)
def test_a_narrower_surface(change: Any, fault: str) -> None:
    assert changed(change) == [fault]


def test_additions_are_fine() -> None:
    def add(now: dict[str, Any], join: dict[str, Any]) -> None:
        now["names"]["playbooks"].append("drill")
        join["new"] = {"type": "str"}
        join["gate"] = {**join.pop("port"), "type": "float", "aliases": ["port"]}
        join["scheme"]["choices"].append("unix")
        now["constraints"]["module join"].append(["mutually_exclusive", "url", "new"])

    assert changed(add) == []


def test_private_options_are_not_recorded() -> None:
    private = {"description": ["Private. For the playbooks."]}
    documented = {"later": private, "needed": private, "url": {"suboptions": {"later": private}}}
    kept = {"port": {}, "needed": {"required": True}}
    facts = Facts()
    facts.options = {"module join": {**kept, "later": {}, "url": {"options": {"later": {}, "host": {}}}}}
    remove_private(facts, "module join", {"short_description": "Join a server", "options": documented})
    assert facts.options == {"module join": {**kept, "url": {"options": {"host": {}}}}}


@pytest.mark.parametrize(
    "documentation",
    [{"short_description": "Internal. Reload"}, {"short_description": "Reload", "deprecated": {"why": "Unused"}}],
)
def test_internal_and_deprecated_plugins_are_not_recorded(documentation: dict[str, Any]) -> None:
    facts = Facts()
    facts.options = {"module later": {}}
    facts.names = {"module later, what it returns": []}
    remove_private(facts, "module later", documentation)
    assert (facts.options, facts.names) == ({}, {})


def test_undocumented_variables_and_settings_are_not_recorded(tmp_path: Path) -> None:
    (tmp_path / "README.md").write_text("Set `BAO_ADDR` and `ui`, and log in as USER.")
    (tmp_path / "docs/develop").mkdir(parents=True)
    (tmp_path / "docs/develop/testing.md").write_text("Set `BAO_BIN` and `profiling`.")
    facts = Facts(variables={"BAO_ADDR", "VAULT_ADDR", "BAO_BIN", "USER"})
    facts.options = {"configuration, the top level": {"ui": {}, "profiling": {}}}
    remove_undocumented(tmp_path, facts)
    assert facts.variables == {"BAO_ADDR", "VAULT_ADDR"}
    assert facts.options == {"configuration, the top level": {"ui": {}}}


@pytest.mark.parametrize(
    ("heading", "is_allowed"),
    [
        ("# pending.yml: It leaked.\n# More of the reason.", True),
        ("# consumed.yml: It leaked.", True),
        ("# It leaked.", False),
        ("# pending.yml: Another entry.\n", False),
        ("# missing.yml: It leaked.", False),
        ("# minor.yml: It leaked.", False),
        ("# earlier.yml: It leaked.", False),
    ],
)
def test_a_break_needs_its_changelog_fragment(
    heading: str, is_allowed: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    breaks = {"breaking_changes": ["Do this."]}
    releases = {
        LATEST: {"changes": breaks, "fragments": ["earlier.yml"]},
        "99.0.0": {"changes": breaks, "fragments": ["consumed.yml"]},
    }
    files = {
        "tests/corrected.txt": f"{heading}\n{COMMITS[LATEST][:7]}, playbooks: grow is gone\n",
        "changelogs/changelog.yaml": json.dumps({"releases": releases}),
        "changelogs/fragments/pending.yml": json.dumps(breaks),
        "changelogs/fragments/minor.yml": json.dumps({"minor_changes": ["More."]}),
    }
    monkeypatch.chdir(tmp_path)
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    assert report([f"{LATEST}, playbooks: grow is gone"]) == report([]) == int(not is_allowed)
    assert report([f"{LATEST}, playbooks: build is gone"]) == 1


def test_private_results_are_not_recorded() -> None:
    private = {"description": "Private. For the playbooks."}
    results = {"later": private, "node": {"type": "dict", "contains": {"later": private, "id": {"type": "str"}}}}
    assert list(public_results(results)) == ["node (dict)", "node.id (str)"]


def faults_of(name: str, tmp_path: Path, change: Callable[[dict[str, Any]], Any]) -> list[str]:
    """Return the faults of the set `name`, without the version, after `change` has edited its manifest."""
    archive = next(HERE.glob(f"*/data/{name}.tar.xz"))
    place = tmp_path / archive.parts[-3] / "data"
    place.mkdir(parents=True)
    for path in [*HERE.glob("*.py"), archive]:
        shutil.copy(path, place if path == archive else tmp_path)
    manifest = json.loads(archive.with_name("manifest.json").read_text())
    manifest["sets"] = {name: manifest["sets"][name]}
    change(manifest["sets"][name])
    (place / "manifest.json").write_text(json.dumps(manifest))
    command = [sys.executable, tmp_path / "check_data.py", PROGRAM]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    *faults, count = result.stdout.splitlines()
    assert (result.returncode, count.split()[0]) == (1, str(len(faults)))
    return [fault.removeprefix(f"{COMMITS[archive.parts[-3]][:7]} ") for fault in faults]


def question(spec: dict[str, Any], ask: str, **fields: Any) -> dict[str, Any]:
    """Return the set's first question with this request and these fields."""
    return next(
        candidate for candidate in spec["questions"] if candidate["ask"] == ask and fields.items() <= candidate.items()
    )


def test_data_that_is_not_whole(tmp_path: Path) -> None:
    """Make the manifest contradict the data."""

    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET plain/upper")["data"] = {"name": "other"}
        question(spec, "GET plain/deleted")["status"] = 200

    assert faults_of("file", tmp_path, change) == [
        "file: root asks GET plain/upper: data.name is 'upper' instead of 'other'",
        "file: root asks GET plain/deleted: status 404 instead of 200",
    ]


def test_logins_that_are_not_whole(tmp_path: Path) -> None:
    """Change one question of each type, for the data and for their snapshot."""

    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET auth/approle/role/every-field")["data"]["token_num_uses"] = 4
        question(spec, "POST sys/audit-hash/declared")["data"]["hash"] = "other"
        question(spec, "GET sys/key-status")["least"] = {"encryptions": 10**9}
        question(spec, "GET sys/metrics")["gauges"] = {"holdfast.snapshot.saved_timestamp_seconds": 1.0}
        question(spec, "POST auth/approle/login", of=" (used up)")["status"] = 200
        question(spec, "POST auth/userpass/login/locked")["status"] = 200
        question(spec, "POST sys/wrapping/unwrap", by="wrapped token")["answer"]["auth"]["policies"] = ["app"]
        spec["former shares"] = spec["shares"]

    both = [
        "root asks GET auth/approle/role/every-field: data.token_num_uses is 3 instead of 4",
        "root asks POST sys/audit-hash/declared: data.hash is 'hmac-sha256:",
    ]
    last = [
        "nobody asks POST auth/approle/login (used up): status 400 instead of 200",
        "nobody asks POST auth/userpass/login/locked (locked): status 403 instead of 200",
        "wrapped token asks POST sys/wrapping/unwrap: answer.auth.policies is ['app', 'default'] instead of ['app']",
        "the server opens without the shares that it has had since its rekey",
    ]
    own = [
        "root asks GET sys/key-status: data.encryptions is less than",
        "root asks GET sys/metrics: gauges.holdfast.snapshot.",
    ]
    wanted = [f"logins: {fault}" for fault in both + own] + [f"logins: after a restart: {fault}" for fault in last]
    wanted += [f"logins, its snapshot: {fault}" for fault in both + last]
    faults = faults_of("logins", tmp_path, change)
    assert [fault[: len(begin)] for fault, begin in zip(faults, wanted, strict=True)] == wanted


def test_an_audit_device_that_does_not_write() -> None:
    server = SimpleNamespace(output=lambda: "declared one\nenabled two\n")
    assert audit_error({"logged": ["^declared (?=.*one)"]}, server) == ""
    assert (
        audit_error({"logged": ["^enabled (?=.*one)"]}, server, timeout=0)
        == "no line of the audit log fits ^enabled (?=.*one)"
    )


def test_recovery_shares_that_do_not_count(tmp_path: Path) -> None:
    faults = faults_of("seal-static", tmp_path, lambda spec: spec.update(shares=spec.pop("former shares")))
    assert [fault.partition(" with 400")[0] for fault in faults] == [
        f"seal-static{title}: POST sys/unseal is answered" for title in ("", ", its snapshot")
    ]


@pytest.mark.parametrize(
    ("name", "title"), [("seal-transit", ""), ("seal-awskms", ""), ("controller-seal", ", by make cluster")]
)
def test_another_seal(name: str, title: str, tmp_path: Path) -> None:
    faults = faults_of(
        name, tmp_path, lambda spec: question(spec, "GET sys/seal-status")["answer"].update(recovery_seal=False)
    )
    assert faults == [f"{name}{title}: root asks GET sys/seal-status: answer.recovery_seal is True instead of False"]


@pytest.mark.parametrize(("number", "fault"), [(2, ""), (3, ""), (4, "data.format is less than 4")])
def test_the_format_may_rise_and_must_not_fall(number: int, fault: str) -> None:
    asked = {"ask": "GET sys/storage/raft/upgrade", "status": 200, "data": {"format": number}}
    assert response_error(asked, SimpleNamespace(status=200, json={"data": {"format": 3}})) == fault


def test_an_upgrade_that_is_not_finished(tmp_path: Path) -> None:
    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET sys/storage/raft/upgrade")["data"]["format"] = 99
        del spec["snapshot"]

    assert faults_of("upgraded", tmp_path, change) == [
        "upgraded: root asks GET sys/storage/raft/upgrade: data.format is less than 99"
    ]


def test_identity_that_is_not_whole(tmp_path: Path) -> None:
    """Change one question of each part."""

    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET plain/granted/outer", by="cook")["status"] = 403
        question(spec, "GET auth/jwt/role/every-field")["data"]["not_before_leeway"] = 0
        question(spec, "GET auth/kubernetes/config")["data"]["token_reviewer_jwt_set"] = False
        question(spec, "GET auth/token/roles/every-field")["data"]["path_suffix"] = ""
        question(spec, "GET second/data/app")["status"] = 200
        question(spec, "POST auth/jwt/login", of=" (unknown key)")["status"] = 200
        del spec["snapshot"]

    assert faults_of("identity", tmp_path, change) == [
        "identity: cook asks GET plain/granted/outer: status 200 instead of 403",
        "identity: root asks GET auth/jwt/role/every-field: data.not_before_leeway is -1 instead of 0",
        "identity: root asks GET auth/kubernetes/config: data.token_reviewer_jwt_set is True instead of False",
        "identity: root asks GET auth/token/roles/every-field: data.path_suffix is 'v1.0' instead of ''",
        "identity: root asks GET second/data/app: status 404 instead of 200",
        "identity: after a restart: nobody asks POST auth/jwt/login (unknown key): status 400 instead of 200",
    ]


def test_a_recovery_that_is_not_whole(tmp_path: Path) -> None:
    def change(spec: dict[str, Any]) -> None:
        spec["members"]["n3"] = True
        del spec["snapshot"]

    (faults,) = faults_of("recovered", tmp_path, change)
    assert faults.startswith("recovered: the members (and whether they vote) are {'n1': True, 'n4': True} instead of")


def test_a_second_upgrade_that_is_not_finished(tmp_path: Path) -> None:
    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET sys/storage/raft/upgrade")["data"]["format"] = 99
        del spec["snapshot"]

    fault = "upgraded-twice: root asks GET sys/storage/raft/upgrade: data.format is less than 99"
    assert faults_of("upgraded-twice", tmp_path, change) == [fault]


def test_old_keys_that_do_not_open_their_snapshot(tmp_path: Path) -> None:
    (faults,) = faults_of(
        "controller-local", tmp_path, lambda spec: spec["old keys"].update(shares_file="secrets/init.json")
    )
    assert faults.startswith("controller-local, by make cluster: the module raft_snapshot fails")


def test_engines_that_are_not_whole(tmp_path: Path) -> None:
    """Change one question of each type."""

    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET plain/slashes/acme/shop/app")["status"] = 403
        question(spec, "GET pki/issuer/former/crl")["signed"]["says"]["revoked"].append("1")
        root = question(spec, "GET root-ca/issuer/top/crl")["signed"]
        root["says"]["number"] *= 1000
        question(spec, "POST pki/issue/unstored")["signed"]["by"] = root["by"]
        question(spec, "POST ssh/sign/ops")["signed"]["says"]["principals"] = ["root"]
        question(spec, "POST transit/decrypt/aes128-gcm96")["body"] = question(
            spec, "POST transit/decrypt/aes256-gcm96"
        )["body"]
        question(spec, "POST transit/verify/ecdsa-p521")["body"]["input"] = "YQ=="
        question(spec, "POST transit/decrypt/retired", of=" (back to version 1)")["status"] = 200
        del spec["snapshot"]

    wanted = [
        "engines: ann asks GET plain/slashes/acme/shop/app: status 200 instead of 403",
        "engines: nobody asks GET pki/issuer/former/crl: crl.revoked is [",
        "engines: nobody asks GET root-ca/issuer/top/crl: crl.number has fallen",
        "engines: root asks POST pki/issue/unstored: certificate is not signed by the CA of then",
        "engines: root asks POST ssh/sign/ops: signed_key.principals[0] is 'ops' instead of 'root'",
        "engines: root asks POST transit/decrypt/aes128-gcm96 (version 1): status 400 instead of 200",
        "engines: root asks POST transit/verify/ecdsa-p521 (version 1): data.valid is False instead of True",
        (
            "engines: after a restart: root asks POST transit/decrypt/retired (back to version 1): status "
            "400 instead of 200"
        ),
    ]
    faults = faults_of("engines", tmp_path, change)
    assert [fault[: len(begin)] for fault, begin in zip(faults, wanted, strict=True)] == wanted


@pytest.mark.parametrize("name", ["moved-openbao", "moved-vault", "upgraded-thrice"])
def test_a_crl_of_another_ca(name: str, tmp_path: Path) -> None:
    def change(spec: dict[str, Any]) -> None:
        question(spec, "GET pki/issuer/present/crl")["signed"]["by"] = question(spec, "GET pki/issuer/former/crl")[
            "signed"
        ]["by"]
        spec.pop("snapshot", None)

    assert faults_of(name, tmp_path, change) == [
        f"{name}: nobody asks GET pki/issuer/present/crl: crl is not signed by the CA of then"
    ]


def test_a_job_that_writes_again(tmp_path: Path) -> None:
    faults = faults_of("jobs", tmp_path, lambda spec: spec["job"].update(holdfast_config_resend_only=["pki/roles/web"]))
    assert faults == ["jobs, by jobs: configure changes what was in place"]


def test_responses_that_differ_from_the_recording() -> None:
    exchanges = [exchange for exchange in load(HERE / LATEST / "requests.jsonl") if exchange["title"] == "hvac"]
    by_path = {exchange["path"]: exchange for exchange in exchanges}
    by_path["sys/policy/app"]["status"] = 200
    by_path["auth/approle/login"]["response"]["auth"]["lease_duration"] = 60
    group_id = by_path["identity/group"]["response"]["data"]["id"]
    login = by_path["auth/userpass/login/ann"]["response"]["auth"]
    entity_id = login["entity_id"]
    login["entity_id"] = group_id
    assert check_requests.check(Path(PROGRAM), exchanges) == [
        "hvac: PUT sys/policy/app: status 204 instead of 200",
        f"hvac: POST auth/userpass/login/ann: response.auth.entity_id is '{entity_id}' instead of '{group_id}'",
        "hvac: POST auth/approle/login: response.auth.lease_duration is 3600 instead of 60",
    ]


def test_an_inventory_that_is_refused(tmp_path: Path) -> None:
    """Add a limit that would have no effect."""
    text = (HERE / LATEST / "inventory.yml").read_text()
    (tmp_path / "inventory.yml").write_text(text.replace("type: kv-v2,", "type: kv-v2, options: {max_versions: 5},"))
    (tmp_path / "configure.jsonl").touch()
    faults = check_inventories.check(Path(PROGRAM).absolute().parents[2], tmp_path)
    assert [fault.partition(":")[0] for fault in faults] == ["configure fails", "build fails"]
    assert all("max_versions" in fault for fault in faults)


def faults_of_files(name: str, pattern: str, old: str, new: str) -> list[str]:
    """Return the faults of a set of files, after replacing `old` by `new` in the file that matches `pattern`."""

    def change(folder: Path) -> None:
        (path,) = folder.glob(pattern)
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))

    (archive,) = HERE.glob(f"*/files/{name}.tar.xz")
    faults = check_files.check(Path(PROGRAM).absolute().parents[2], archive, change)
    return [fault.removeprefix(f"{archive.parts[-3]} {name}: ") for fault in faults]


@pytest.mark.parametrize(
    ("pattern", "old", "new", "fault"),
    [
        ("host/**/before-adoption/0", "RestartSec=5", "RestartSec=6", "/etc/systemd/system/bao.service is not as"),
        ("host/**/before-adoption/origin", "/etc/systemd/system/bao.service", "", "the host's stage is managed"),
        ("host/**/override.conf", "# The playbook", "# A playbook", "the adoption cannot be undone: its drop-in"),
        ("controller/production.yml", "holdfast_pki:", "holdfast_pkii:", "holdfast_pkii"),
    ],
)
def test_an_adoption_that_is_not_whole(pattern: str, old: str, new: str, fault: str) -> None:
    assert fault in "\n".join(faults_of_files("adopted", pattern, old, new))


@pytest.mark.parametrize(
    ("name", "pattern", "old", "fault"),
    [
        ("installed", "*/opt/openbao-*/.record", "sha256", "the role takes the installation for damaged"),
        (
            "installed-without-record",
            "*/opt/openbao-*/libexec/supervise.py",
            "main()",
            "the role takes the installation for damaged",
        ),
    ],
)
def test_an_installation_that_is_not_whole(name: str, pattern: str, old: str, fault: str) -> None:
    assert faults_of_files(name, pattern, old, "") == [fault]


def test_a_plugin_that_is_left_behind() -> None:
    """Name another plugin directory, and only the first plugin."""

    def change(folder: Path) -> None:
        inventory = json.loads((folder / "inventory.yml").read_text())
        variables = inventory["holdfast"]["vars"]
        variables["holdfast_node_settings"] = {"plugin_directory": str(folder / "other")}
        variables["holdfast_plugins"].pop()
        (folder / "inventory.yml").write_text(json.dumps(inventory))

    archive = HERE / "0.11.0/files/plugins.tar.xz"
    assert check_files.check(Path(PROGRAM).absolute().parents[2], archive, change) == [
        "0.11.0 plugins: the plugin directory lacks holdfast-plugin-auth-partners-v0.2.0-4127a435",
        "0.11.0 plugins: the role does not declare the plugin of auth/partners",
    ]


def test_hashes_that_differ_from_the_passwords(monkeypatch: pytest.MonkeyPatch) -> None:
    entries = check_files.declared_users(ann="second of ann", bob="first of bob")
    monkeypatch.setattr(check_files, "declared_users", lambda **_passwords: entries)
    assert check_files.check(Path(PROGRAM).absolute().parents[2], HERE / "0.11.0/files/secret-hashes.tar.xz") == [
        "0.11.0 secret-hashes: an unchanged password is sent again",
        "0.11.0 secret-hashes: a changed password is not sent",
    ]


def test_a_job_that_forgets_its_history() -> None:
    assert faults_of_files("snapshot-job", "var/lib/holdfast-snapshot/*/lineage-*", "h6", "h5") == [
        "without the cluster's record: the job leaves its history"
    ]


def test_a_restore_whose_record_is_not_read() -> None:
    assert faults_of_files("unfinished-restore", "*/snapshots/.unfinished-*", "backup_name", "other") == [
        "build does not warn of the unfinished restore",
        "the repeated restore does not name the first backup",
    ]


def test_a_migration_whose_proof_differs() -> None:
    (fault,) = faults_of_files("unfinished-migration", "*/migration/inventory", "app/password", "app/other")
    assert fault.startswith("migrate fails")
