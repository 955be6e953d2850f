# SPDX-License-Identifier: Apache-2.0
"""The SSH engine through the request pipeline.

tests/live/test_ssh.py of the collection compares its roles with OpenBao's.
"""

from __future__ import annotations

import base64
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.mounts import Mounted

ROLE = {"key_type": "ca", "allow_user_certificates": True, "allowed_users": "*"}


def key_pair(path: Path, *options: str) -> dict[str, str]:
    subprocess.run(["ssh-keygen", "-q", "-N", "", "-f", path, *options], check=True)
    return {"private_key": path.read_text(), "public_key": path.with_suffix(".pub").read_text()}


@pytest.fixture
async def ssh(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "ssh")
    await mount.write("roles/any", **ROLE)
    return mount


@pytest.mark.parametrize(
    ("options", "signer", "algorithm"),
    [
        ("-t rsa -b 2048", "default", "rsa-sha2-256"),
        ("-t rsa -b 3072 -m PEM", "rsa-sha2-512", "rsa-sha2-512"),
        ("-t ecdsa -b 521", "default", "ecdsa-sha2-nistp521"),
        ("-t ed25519", "default", "ssh-ed25519"),
    ],
)
@pytest.mark.slow
async def test_openssh_reads_what_an_imported_ca_signs(
    ssh: Mounted, tmp_path: Path, options: str, signer: str, algorithm: str
) -> None:
    pair = key_pair(tmp_path / "ca", *options.split())
    await ssh.write("config/ca", **{name: "\ufeff" + text.replace("\n", "\r\n") for name, text in pair.items()})
    await ssh.write("roles/any", **ROLE, algorithm_signer=signer, default_critical_options={"force-command": "id -u"})
    signed = await ssh.write("sign/any", public_key=pair["public_key"], valid_principals="ada")
    shown = subprocess.check_output(["ssh-keygen", "-Lf", "-"], input=signed["signed_key"], text=True)
    assert f"(using {algorithm})" in shown
    assert "force-command id -u" in shown
    assert "already configured" in await ssh.refusal("config/ca")


@pytest.mark.parametrize(
    ("login", "asked", "status"),
    [("ada", "", 200), ("ada", "root", 400), ("ada,root", "root", 400), ("*", "root", 400), ("", "", 400)],
)
async def test_an_identity_template_grants_only_its_own_value(
    ssh: Mounted, login: str, asked: str, status: int
) -> None:
    key = await ssh.write("config/ca", key_type="ed25519")
    names = dict.fromkeys(("allowed_users", "default_user"), "{{identity.entity.metadata.login}}")
    await ssh.write(
        "roles/own",
        **ROLE | names,
        allowed_users_template=True,
        default_user_template=True,
        allow_empty_principals=True,
    )
    token = await ssh.token_of_entity(login=login)
    assert (await ssh.node.call("POST", "ssh/sign/own", {**key, "valid_principals": asked}, token))[0] == status


async def test_bad_input_is_refused_by_name(ssh: Mounted, tmp_path: Path) -> None:
    pair, weak = key_pair(tmp_path / "a", "-t", "ed25519"), key_pair(tmp_path / "b", "-t", "rsa", "-b", "1024")
    other = key_pair(tmp_path / "c", "-t", "ed25519")
    assert "does not belong" in await ssh.refusal("config/ca", **pair | {"public_key": other["public_key"]})
    assert "private_key" in await ssh.refusal("config/ca", **weak)
    await ssh.write("config/ca", **pair)
    good = {"public_key": pair["public_key"], "valid_principals": "ada"}
    parts = (b"sk-ssh-ed25519@openssh.com", bytes(32), b"ssh:")
    hardware = base64.b64encode(b"".join(len(part).to_bytes(4) + part for part in parts)).decode()
    assert "sk-" in await ssh.refusal("sign/any", **good | {"public_key": f"ssh-ed25519 {hardware}"})
    for key in ("", weak["public_key"], pair["private_key"], (await ssh.write("sign/any", **good))["signed_key"]):
        assert "public_key" in await ssh.refusal("sign/any", **good | {"public_key": key})
    for names in ("", " , ", "a\0b", ",".join(map(str, range(257)))):
        assert "valid_principals" in await ssh.refusal("sign/any", **good | {"valid_principals": names})
    for field, value in (("key_type", "otp"), ("algorithm_signer", "ssh-rsa"), ("cidr_list", "10.0.0.0/8")):
        assert field in await ssh.refusal("roles/new", **ROLE | {field: value})


@pytest.mark.parametrize(
    ("path", "field", "good", "bad"),
    [
        ("issue/any", "valid_principals", ["dev-a", "dev-b"], ["dev-a,root"]),
        ("issue/any", "critical_options", {"force-command": "id"}, [{"force-command": "sh"}]),
        ("roles/any", "allowed_users", "dev-a,dev-b", "dev-a,root"),
    ],
)
async def test_a_policy_limits_each_spelling(ssh: Mounted, path: str, field: str, good: Any, bad: Any) -> None:
    await ssh.write("config/ca", key_type="ed25519")
    token = await ssh.node.token_with("""path "ssh/*" {
        capabilities = ["update"]
        allowed_parameters = { valid_principals = ["dev-*"], allowed_users = ["dev-*"], "*" = [] }
        denied_parameters = { critical_options = ["force-command=sh"] }
    }""")
    body = ROLE if path == "roles/any" else {"key_type": "ed25519", "valid_principals": "dev-a"}
    await ssh.node.done("POST", f"ssh/{path}", {**body, field: good}, token)
    assert (await ssh.node.call("POST", f"ssh/{path}", {**body, field: bad}, token))[0] in (400, 403)


@pytest.mark.parametrize(("form", "name"), [("RFC4716", "RFC 4716"), ("PKCS8", "PEM"), ("PEM", "PKCS #1")])
@pytest.mark.slow
async def test_the_error_for_another_key_form_has_a_command_that_converts_it(
    ssh: Mounted, tmp_path: Path, form: str, name: str
) -> None:
    def run(command: str) -> str:
        return subprocess.check_output(command.split(), cwd=tmp_path, text=True)

    await ssh.write("config/ca", **key_pair(tmp_path / "key", "-t", "rsa", "-b", "2048"))
    exported = run(f"ssh-keygen -e -m {form} -f key.pub")
    error = await ssh.refusal("sign/any", public_key=exported, valid_principals="ada")
    assert name in error
    (tmp_path / "FILE").write_text(exported)
    await ssh.write("sign/any", public_key=run(error.partition("convert it with ")[2]), valid_principals="ada")
