# SPDX-License-Identifier: Apache-2.0
"""The command line against a real server process."""

from __future__ import annotations

import base64
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pysequoia
import pytest

from holdfast import __version__
from tests.integration.harness import environment

from .conftest import Cli

pytestmark = pytest.mark.slow

FIXTURE = Path(__file__).parents[1] / "fixtures" / "openbao-2.6.2.snap"


@pytest.mark.usefixtures("new_interpreters")
def test_init_unseal_status_seal(cli: Any) -> None:
    assert json.loads(cli("operator", "init", "-status", "-format=json").stdout)["Initialized"] is False
    before = cli("operator", "init", "-status")
    assert (before.returncode, before.stdout) == (2, "Vault is not initialized\n")
    made = cli("operator", "init", "-key-shares=2", "-key-threshold=2", "-format=json")
    keys = json.loads(made.stdout)
    assert (len(keys["unseal_keys_b64"]), keys["unseal_threshold"]) == (2, 2)
    assert cli("operator", "init", "-status").returncode == 0
    again = cli("operator", "init")
    assert (again.returncode, again.stdout) == (2, "")
    assert again.stderr == "Error: PUT sys/init failed with status 400: Vault is already initialized\n"
    status = cli("status")
    assert status.returncode == 2
    assert "Unseal Progress    0/2" in status.stdout
    first = cli("operator", "unseal", "-", stdin=keys["unseal_keys_b64"][0] + "\n")
    assert "Unseal Progress    1/2" in first.stdout
    last = cli("operator", "unseal", "-format=json", keys["unseal_keys_hex"][1])
    assert json.loads(last.stdout)["sealed"] is False
    status = cli("status", "-format", "json")
    assert (status.returncode, json.loads(status.stdout)["sealed"]) == (0, False)
    refused = cli("operator", "seal")
    assert refused.returncode == 2
    assert "permission denied; no token was given: set BAO_TOKEN, or run holdfast login" in refused.stderr
    unmounted = cli("kv", "put", "secret/app", "a=b", VAULT_TOKEN=keys["root_token"])
    assert "To mount it: holdfast secrets enable -path=secret kv-v2\n" in unmounted.stderr
    assert cli("operator", "seal", VAULT_TOKEN=keys["root_token"]).returncode == 0
    sealed = cli("status", "-format=json")
    assert (sealed.returncode, json.loads(sealed.stdout)["ha_enabled"]) == (2, True)


def test_with_auto_unseal_the_keys_are_recovery_keys(start_server: Any) -> None:
    server = start_server(
        'storage "inmem" {}\nlistener "tcp" {\n address = "127.0.0.1:0"\n tls_disable = true\n}\n'
        f'seal "static" {{\n current_key_id = "a"\n current_key = "{"07" * 32}"\n}}\n'
    )
    cli = Cli(environment(BAO_ADDR=server.address, HOME="/nonexistent"))
    assert "not applicable to seal type static" in cli("operator", "init", "-key-shares=1").stderr
    made = cli("operator", "init", "-recovery-shares=2", "-recovery-threshold=2").stdout
    keys = [line.rpartition(" ")[2] for line in made.splitlines() if line.startswith("Recovery Key")]
    assert (len(keys), "Unseal Key" in made, "Keep the key of the seal" in made) == (2, False, True)
    status = cli("status")
    assert (status.returncode, "Total Recovery Shares    2" in status.stdout) == (0, True)
    assert cli("operator", "unseal", "-migrate", keys[0]).returncode == 0


def test_single_unseal_key_and_unknown_subcommand(cli: Any) -> None:
    assert "initialised with one key." in cli("operator", "init", "-n=1", "-t=1").stdout
    assert "Did you mean 'operator'?" in cli("opertor").stderr
    assert cli("-version").stdout == cli("version", "-format=json").stdout


def test_bao_commands_and_flags_from_runbooks(cli: Any, tmp_path: Path) -> None:
    """Commands and flags of `bao` are accepted. For unsupported ones, the error says what to do instead."""
    keeper = pysequoia.Tsk.generate("ann <ann@example.com>")
    binary, armoured, base = (tmp_path / name for name in ("a.gpg", "a.asc", "a.txt"))
    binary.write_bytes(bytes(keeper.extract_certificate()))
    armoured.write_text(str(keeper.extract_certificate()))
    base.write_text(base64.b64encode(binary.read_bytes()).decode() + "\n")
    made = cli(
        "operator", "init", "-n=3", "-t=2", f"-pgp-keys={binary},{armoured},@{base}", f"-root-token-pgp-key={binary}",
        "-format=json",
    )  # fmt: skip
    assert made.returncode == 0, made.stderr
    keys = json.loads(made.stdout)

    def read(message: str) -> str:
        return bytes(pysequoia.decrypt(base64.b64decode(message), decryptor=keeper.decryptor()).bytes or b"").decode()

    for share in keys["unseal_keys_b64"][1:]:
        assert cli("operator", "unseal", read(share)).returncode == 0
    token = read(keys["root_token"])
    assert "List the mounted secrets engines." in cli("path-help", "sys/mounts", BAO_TOKEN=token).stdout
    assert cli("token", "lookup", "-header=X-Trace=1", BAO_TOKEN=token).returncode == 0
    assert "-header takes NAME=VALUE" in cli("token", "lookup", "-header=X-Vault-Token=s.1", BAO_TOKEN=token).stderr
    peer = cli("operator", "raft", "remove-peer", "-format=json", "nobody", BAO_TOKEN=token)
    assert peer.returncode == 2, "1 would be a wrong option"
    old = cli("secrets", "list", VAULT_TOKEN="s.of-an-earlier-cluster")
    assert old.stderr.endswith(
        "the entity is disabled or deleted, or this server does not know the token in VAULT_TOKEN: "
        "unset VAULT_TOKEN, or set another\n"
    )
    (tmp_path / ".vault-token").write_text("s.old")
    kept = cli("secrets", "list", HOME=str(tmp_path))
    assert kept.stderr.endswith(f"does not know the token in {tmp_path}/.vault-token: run holdfast login\n")
    (tmp_path / "p.hcl").write_text('path "a" { capabilities = [] }')
    cli("policy", "write", "p", str(tmp_path / "p.hcl"), BAO_TOKEN=token)
    weak = cli("token", "create", "-policy=p", "-field=token", BAO_TOKEN=token).stdout
    assert cli("secrets", "list", BAO_TOKEN=weak).stderr.endswith("permission denied\n"), "a policy refuses this one"


def test_policies_in_their_usual_form(cli: Any, tmp_path: Path) -> None:
    file = tmp_path / "p.hcl"
    for text, code, after in (
        ('path "a" {policy="read"}', 0, 'path "a" {\n  policy = "read"\n}\n'),
        ('path "a" {policy="rea"}', 1, 'path "a" {policy="rea"}'),
        ('{"path": {}}', 1, '{"path": {}}'),
    ):
        file.write_text(text)
        done = cli("policy", "fmt", str(file))
        assert (done.returncode, (done.stdout + done.stderr).count("\n"), file.read_text()) == (code, 1, after)


def test_a_wrong_unseal_key_gives_a_one_sentence_error(cli: Any) -> None:
    cli("operator", "init", "-key-shares=1", "-key-threshold=1")
    wrong = cli("operator", "unseal", "00" * 32)
    assert wrong.returncode == 2
    assert wrong.stderr.count("\n") == 1
    assert "unable to retrieve stored keys" in wrong.stderr
    assert "00" * 32 not in wrong.stderr


def test_token_file_and_variables(cli: Any, tmp_path: Path) -> None:
    keys = json.loads(cli("operator", "init", "-key-shares=1", "-key-threshold=1", "-format=json").stdout)
    cli("operator", "unseal", "-", stdin=keys["unseal_keys_b64"][0])
    (tmp_path / ".vault-token").write_text(keys["root_token"] + "\n", encoding="utf-8")
    assert cli("operator", "seal", HOME=str(tmp_path), BAO_TOKEN="wrong").returncode == 2
    assert cli("operator", "seal", HOME=str(tmp_path)).returncode == 0


def test_errors_are_one_sentence(cli: Any) -> None:
    nobody = cli("status", "-address=http://127.0.0.1:1")
    assert (nobody.returncode, nobody.stderr) == (1, "Error: cannot reach http://127.0.0.1:1: Connection refused\n")
    bad = cli("operator", "raft", "list-peers", BAO_ADDR="nonsense")
    assert (bad.returncode, bad.stderr.count("\n")) == (2, 1)
    assert "is not a URL" in bad.stderr
    ca = cli("status", "-ca-cert=/nope", "-address=https://127.0.0.1:1")
    assert ca.stderr == "Error: cannot read the CA certificates /nope\n"
    usage = cli("operator", "raft", "join", "-nonsense")
    assert usage.returncode == 1
    assert "Traceback" not in usage.stderr


def test_variables_that_change_what_is_shown_or_sent(cli: Any) -> None:
    """Ignoring these variables could print a token that should be wrapped, or show a password in an error."""
    keys = json.loads(cli("operator", "init", "-n=1", "-t=1", "-format=json").stdout)
    cli("operator", "unseal", "-", stdin=keys["unseal_keys_b64"][0])
    token = keys["root_token"]
    wrapped = cli("token", "create", BAO_TOKEN=token, VAULT_WRAP_TTL="5m")
    assert wrapped.returncode == 0
    assert "\nwrapping_token: " in wrapped.stdout
    assert "\ntoken " not in wrapped.stdout
    assert cli("status", VAULT_WRAP_TTL="5m").returncode == 0
    broken = cli("token", "lookup", BAO_TOKEN=f"{token}\n")
    assert "BAO_TOKEN has a character that cannot be sent" in broken.stderr
    assert token not in broken.stderr
    assert "\nsealed: false\n" in cli("status", BAO_FORMAT="yaml").stdout
    other = cli("status", BAO_FORMAT="xml")
    assert (other.returncode, other.stdout) == (1, "")
    assert "use table, json or yaml" in other.stderr
    for address in ("http://me:planted@127.0.0.1:1", "me:planted@127.0.0.1:1"):
        assert "planted" not in cli("status", BAO_ADDR=address).stderr


def test_snapshot_inspect_and_verify(cli: Any, tmp_path: Path) -> None:
    shown = json.loads(cli("snapshot", "inspect", "-format=json", "-depth=1", str(FIXTURE)).stdout)
    assert (shown["Meta"]["Index"], shown["TotalCountKV"]) == (69, 82)
    assert "index 69" in cli("snapshot", "verify", str(FIXTURE)).stdout
    broken = tmp_path / "broken.snap"
    broken.write_bytes(FIXTURE.read_bytes()[:-1])
    bad = cli("snapshot", "verify", str(broken))
    assert bad.returncode == 1
    assert bad.stderr == f"Error: {broken}: the snapshot is incomplete: it ends too early\n"
    nothing_sent = cli("operator", "raft", "snapshot", "restore", str(broken))
    assert nothing_sent.stderr == bad.stderr


def test_failed_save_leaves_the_old_file(cli: Any, tmp_path: Path) -> None:
    target = tmp_path / "x.snap"
    target.write_text("old", encoding="utf-8")
    failed = cli("operator", "raft", "snapshot", "save", str(target))
    assert failed.returncode == 2
    assert target.read_text(encoding="utf-8") == "old"
    assert list(tmp_path.glob(".*")) == []


def redirected(cli: Any, redirection: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the command in a shell with its standard input or output redirected."""
    return subprocess.run(
        ["sh", "-c", f'"$@" {redirection}', "sh", sys.executable, "-m", "holdfast", *arguments],
        env=cli.environ,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )


@pytest.mark.parametrize("form", ["json", "table"])
def test_the_keys_are_shown_although_the_disk_is_full(cli: Any, form: str) -> None:
    closed = redirected(cli, ">&-", "operator", "init", "-n=1", "-t=1")
    assert "nothing was initialised" in closed.stderr
    made = redirected(cli, "> /dev/full", "operator", "init", "-n=1", "-t=1", f"-format={form}")
    assert made.returncode == 1
    assert "Error: cannot write the keys to standard output (No space left on device)" in made.stderr
    assert "Traceback" not in made.stderr
    assert "Exception" not in made.stderr
    shown = made.stderr
    key = json.loads(shown[: shown.rindex("}") + 1])["unseal_keys_b64"][0] if form == "json" else shown.split()[3]
    assert cli("operator", "unseal", "-", stdin=key).returncode == 0


def test_responses_that_cannot_be_written_to_stdout(cli: Any) -> None:
    lost = redirected(cli, "> /dev/full", "read", "sys/seal-status")
    assert (lost.returncode, lost.stderr) == (
        1,
        "Error: cannot write to standard output: No space left on device\n",
    )


def test_standard_input_can_be_used_only_once(cli: Any) -> None:
    """A second `-` would otherwise store an empty password."""
    twice = cli("write", "secret/a", "user=-", "password=-", stdin="one")
    assert (twice.returncode, twice.stderr.count("\n")) == (1, 1)
    assert "only one argument can be `-`" in twice.stderr
    for arguments in (("write", "secret/a", "a=-"), ("operator", "unseal", "-"), ("policy", "write", "p", "-")):
        closed = redirected(cli, "<&-", *arguments)
        assert (closed.returncode, closed.stderr.count("\n")) == (1, 1), closed.stderr
        assert "standard input is closed" in closed.stderr


@pytest.mark.usefixtures("new_interpreters")
def test_arguments_that_are_not_valid_text(cli: Any) -> None:
    path = cli("write", b"secret/\xff", "a=1")
    assert (path.returncode, path.stderr.count("\n")) == (1, 1)
    assert "not UTF-8" in path.stderr
    value = cli("write", "secret/a", b"a=\xff")
    assert value.stderr == "Error: a is not UTF-8: encode it first, with base64 for instance\n"
    assert "GET sys/€ failed with status" in cli("read", "sys/€", PYTHONIOENCODING="latin-1").stderr


def test_clients_see_an_api_level_and_the_command_shows_the_servers_own_version(cli: Any) -> None:
    assert cli("read", "-field=version", "sys/seal-status").stdout == f"1.19.2+holdfast.{__version__}"
    initialised = cli("operator", "init", "-key-shares=1", "-key-threshold=1", "-format=json")
    (key,) = json.loads(initialised.stdout)["unseal_keys_b64"]
    assert ["Version", __version__] in [line.split() for line in cli("status").stdout.splitlines()]
    assert json.loads(cli("status", "-format=json").stdout)["version"] == __version__
    assert json.loads(cli("operator", "unseal", "-format=json", key).stdout)["version"] == __version__
    assert cli("read", "-field=version", "sys/health").stdout == f"1.19.2+holdfast.{__version__}"


def test_responses_without_an_envelope_are_printed(cli: Any) -> None:
    """`read` must also print responses that have no `data` envelope."""
    assert ["initialized", "false"] in [line.split() for line in cli("read", "sys/seal-status").stdout.splitlines()]
    assert cli("read", "-field=initialized", "sys/seal-status").stdout == "false"
    assert json.loads(cli("read", "-format=json", "sys/init").stdout) == {"data": {"initialized": False}}
