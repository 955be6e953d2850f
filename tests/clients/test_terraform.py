# SPDX-License-Identifier: GPL-3.0-or-later
"""OpenTofu with the Vault provider manages a cluster through a standby, as docs/use/terraform.md describes.

TOFU_BIN names the program in a conda environment that also has the provider. `make gates GATE=terraform` installs both.
"""

from __future__ import annotations

import asyncio
import ipaddress
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading
import typing as t

import pytest
from cryptography import x509
from tests.client.ways import Cluster
from tests.providers import FakeProvider

TOFU = os.environ.get("TOFU_BIN", "")
if not TOFU:
    pytest.skip("no TOFU_BIN names the program of OpenTofu", allow_module_level=True)

HERE = pathlib.Path(__file__).resolve().parent
PAGE = HERE.parents[1] / "docs/use/terraform.md"
Tofu = t.Callable[..., str]


@pytest.fixture
def provider() -> t.Iterator[FakeProvider]:
    """Provide an OpenID provider, which serves in a thread."""
    fake, loop = FakeProvider(), asyncio.new_event_loop()
    running, thread = fake.running(), threading.Thread(target=loop.run_forever)
    loop.run_until_complete(running.__aenter__())
    thread.start()
    yield fake
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.run_until_complete(running.__aexit__(None, None, None))
    loop.close()


@pytest.fixture
def tofu(three: Cluster, provider: FakeProvider, environment: dict[str, str], tmp_path: pathlib.Path) -> Tofu:
    """Provide a function that runs OpenTofu on the page's example and the .tf files.

    It uses no network, and returns its output.
    """
    (example,) = re.findall(r"```hcl\n(.*?)```", PAGE.read_text(), re.DOTALL)
    (tmp_path / "example.tf").write_text(example)
    for file in HERE.glob("*.tf"):
        shutil.copy(file, tmp_path)
    mirror = pathlib.Path(TOFU).parents[1] / "plugins"
    (tmp_path / "tofurc").write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{mirror}" }}\n}}\n')
    settings = {
        "CHECKPOINT_DISABLE": "1",
        "TF_CLI_CONFIG_FILE": str(tmp_path / "tofurc"),
        "TF_INPUT": "0",
        "TF_VAR_issuer": provider.url,
        "VAULT_ADDR": three.standbys()[0].address,
        "VAULT_TOKEN": three.token,
    }

    def run(command: str, *options: str) -> str:
        done = subprocess.run(
            [TOFU, command, "-no-color", *options],
            cwd=tmp_path,
            env=environment | settings,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    run("init")
    return run


def apply(tofu: Tofu, *options: str) -> dict[str, list[str]]:
    """Apply the configuration, check that a second plan is empty, and return the actions by resource."""
    tofu("plan", "-out=plan", *options)
    planned = json.loads(tofu("show", "-json", "plan"))["resource_changes"]
    tofu("apply", "plan")
    tofu("plan", "-detailed-exitcode", *options)
    return {item["address"]: item["change"]["actions"] for item in planned if item["change"]["actions"] != ["no-op"]}


def test_apply_move_upgrade_recreate_and_destroy(three: Cluster, provider: FakeProvider, tofu: Tofu) -> None:
    server = three.leader()
    before = [set(server.get(path).data) for path in ("sys/mounts", "sys/auth")]
    documented = set(re.findall(r"`(vault_\w+)`", PAGE.read_text()))
    assert {address.partition(".")[0] for address in apply(tofu)} == documented

    intermediate = x509.load_pem_x509_certificate(server.get("pki/issuer/servers").data["certificate"].encode())
    constraints = intermediate.extensions.get_extension_for_class(x509.NameConstraints).value
    assert constraints.excluded_subtrees == [x509.DNSName("secret.example.com")]
    assert constraints.permitted_subtrees == [x509.IPAddress(ipaddress.ip_network("10.0.0.0/8"))]
    assert intermediate.extensions.get_extension_for_class(x509.KeyUsage).value.digital_signature
    assert server.get("pki/roles/web").data["serial_number_source"] == "json"

    login = {"role": "deploy", "jwt": provider.token(ref="release-1", groups=["web-team"])}
    assert server.post("auth/ci/login", login).json["auth"]["identity_policies"] == ["all", "person", "web"]
    assert apply(tofu) == {}  # The login has changed an alias's metadata and a group's members.

    assert server.post("kv-old/a", {"colour": "blue"}).status == 204
    assert server.post("auth/people-old/users/ann", {"password": "planted"}).status == 204
    assert apply(tofu, "-var=suffix=new") == {"vault_mount.moved": ["update"], "vault_auth_backend.moved": ["update"]}
    assert server.get("kv-new/a").data == {"colour": "blue"}
    assert server.post("auth/people-new/login/ann", {"password": "planted"}).status == 200

    changed = ("-var=suffix=new", "-var=kv_version=2")
    assert apply(tofu, *changed) == {"vault_mount.moved": ["update"]}
    assert server.get("kv-new/data/a").data["data"] == {"colour": "blue"}

    # First delete the objects inside the mounts, and then the mounts with their objects.
    objects = (
        "auth/machines/role/app",
        "auth/tuned/users/bob",
        "auth/token/roles/ci",
        "plain/a",
        "plain/b",
        "versioned/metadata/app/db",
    )
    assert server.post("sys/leases/revoke-prefix/auth/token/create/ci").status == 204
    for paths, actions in (
        # The provider takes a missing policy for an empty one.
        ((*objects, "sys/policies/acl/app"), [["create"]] * 8 + [["update"]]),
        (("sys/auth/machines", "sys/auth/tuned", "sys/mounts/plain", "sys/mounts/versioned"), [["create"]] * 11),
    ):
        assert {server.request("DELETE", path).status for path in paths} == {204}
        assert sorted(apply(tofu, *changed).values()) == actions
        assert {server.get(path).status for path in (*paths, *objects)} == {200}

    tofu("destroy", "-auto-approve", *changed)
    assert [set(server.get(path).data) for path in ("sys/mounts", "sys/auth")] == before
    gone = (
        "auth/token/roles/ci",
        "identity/entity/name/ann",
        "identity/group/id?list=true",
        "identity/group-alias/id?list=true",
    )
    assert {server.get(path).status for path in gone} == {404}
