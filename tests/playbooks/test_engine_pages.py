# SPDX-License-Identifier: GPL-3.0-or-later
"""The commands of the pages on PKI, SSH and transit, and their results with OpenSSL, sshd and a transit seal."""

from __future__ import annotations

import os
import pathlib
import pwd
import shutil
import subprocess
import time
import typing as t

import pytest
from framework.manual import blocks, production, set_variables
from framework.products import LIVE_GATE
from framework.single_server import HOLDFAST, PROGRAMS, SingleServer

SSHD = shutil.which("sshd", path="/usr/sbin:/usr/bin")


@pytest.fixture
def server(tmp_path: pathlib.Path) -> t.Iterator[SingleServer]:
    with SingleServer(HOLDFAST, tmp_path / "server") as found:
        yield found


def shell(server: SingleServer, commands: str, fails: bool = False) -> str:
    environment = {
        "HOME": str(server.home),
        "BAO_ADDR": server.url,
        "BAO_TOKEN": server.token,
        "PATH": f"{PROGRAMS}:{os.defpath}",
    }
    done = subprocess.run(
        ["sh", "-ec", commands],
        cwd=server.home,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert bool(done.returncode) == fails, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_pages_on_pki_and_transit(server: SingleServer) -> None:
    assert "www.pem: OK" in shell(server, "".join(blocks("pki", "console")))
    verify = "openssl verify -crl_check -CRLfile crl.pem -CAfile root.pem -untrusted servers.pem www.pem"
    assert "certificate revoked" in shell(server, verify, fails=True)
    assert "\nhello\n" in shell(server, "".join(blocks("transit", "console")))
    assert (server.home / "order.new").read_text().startswith("vault:v2:")


@pytest.mark.gate
@pytest.mark.skipif(not SSHD, reason="sshd is not installed")
@pytest.mark.parametrize("key_type", ["ed25519", "rsa", "ec"])
def test_sshd_admits_only_the_named_user_in_time(server: SingleServer, key_type: str) -> None:
    user, home = pwd.getpwuid(os.getuid()).pw_name, server.home
    if not os.getuid():
        pathlib.Path("/run/sshd").mkdir(exist_ok=True)  # Only its service creates it.
    page = (
        "".join(blocks("ssh", "console"))
        .replace("=deploy", f"={user}")
        .replace("key_type=ed25519", f"key_type={key_type}")
    )
    shell(server, "for key in id_ed25519 host_key; do ssh-keygen -q -t ed25519 -N '' -f $key; done\n" + page)
    files = {"HostKey": "host_key", "HostCertificate": "host_key-cert.pub", "TrustedUserCAKeys": "user-ca.pub"}
    (home / "sshd_config").write_text(
        "".join(f"{name} {home / file}\n" for name, file in files.items()) + "AuthorizedKeysFile none\n"
    )
    (home / "known_hosts").write_text(f"@cert-authority *.example.com {(home / 'host-ca.pub').read_text()}")
    options = "-F /dev/null -i id_ed25519 -o BatchMode=yes -o UserKnownHostsFile=known_hosts"
    ssh = f"ssh {options} -o 'ProxyCommand={SSHD} -i -e -f {home}/sshd_config'"  # They talk through a pipe.
    assert "admitted" in shell(server, f"{ssh} www.example.com echo admitted")
    assert "not a listed principal" in shell(server, f"{ssh} other.example.com true", fails=True)
    shell(server, "holdfast write ssh/roles/any key_type=ca allow_user_certificates=true allowed_users='*'")
    for fields, reason in (
        ("valid_principals=other", "not a listed principal"),
        (f"valid_principals={user} ttl=1", "expired"),
    ):
        shell(
            server,
            f"holdfast write -field=signed_key ssh/sign/any public_key=@id_ed25519.pub {fields} > id_ed25519-cert.pub",
        )
        time.sleep(1)
        assert reason in shell(server, f"{ssh} www.example.com true", fails=True)


@pytest.mark.gate
@pytest.mark.parametrize("program", [pytest.param(HOLDFAST, id="holdfast"), *LIVE_GATE])
def test_a_cluster_unseals_through_transit_across_a_rotation(
    server: SingleServer, program: str, archive: str, tmp_path: pathlib.Path
) -> None:
    shell(server, "holdfast secrets enable transit; holdfast write -f transit/keys/unseal")
    policy = "".join(
        f'path "transit/{path}/unseal" {{ capabilities = ["update"] }}\n' for path in ("encrypt", "decrypt")
    )
    server.request("PUT", "sys/policies/acl/unseal", {"policy": policy}).raise_for_status()
    token = server.request("POST", "auth/token/create-orphan", {"policies": ["unseal"], "period": "24h"}).json()[
        "auth"
    ]["client_token"]
    (tmp_path / "cluster").mkdir()
    with production(program, archive, tmp_path / "cluster") as cluster:
        set_variables(
            cluster,
            f"holdfast_seal: {{transit: {{address: '{server.url}', mount_path: transit, key_name: unseal, token: "
            f"{token}}}}}",
        )
        cluster.play("build")
        shell(server, "holdfast write -f transit/keys/unseal/rotate")
        cluster.play("rolling_restart")
        shell(server, "holdfast write transit/keys/unseal/config min_decryption_version=2")
        cluster.play("rolling_restart")  # The cluster has encrypted its root key with the new version.
        assert list(cluster.members().values()) == [True] * 3
