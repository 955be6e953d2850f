# SPDX-License-Identifier: GPL-3.0-or-later
"""The inventories of the manual's pages on namespaces, LDAP and databases, with OpenBao, slapd and PostgreSQL."""

from __future__ import annotations

import contextlib
import hashlib
import os
import shutil
import subprocess

import pytest
import yaml
from framework import namespaces
from framework.ldap_directory import SUFFIX, ldap_directory
from framework.manual import blocks
from framework.products import HAS_LDAP, LIVE
from framework.sequence_products import PLUGINS
from framework.single_server import Api, SingleServer

from tools.local_database import PASSWORD as ADMINISTRATORS_PASSWORD
from tools.local_database import Postgres, programs

pytestmark = namespaces.NEEDS_OPENBAO
PASSWORD = "correct-horse-battery"
PEOPLE = f"""dn: ou=people,{SUFFIX}
objectClass: organizationalUnit

dn: ou=groups,{SUFFIX}
objectClass: organizationalUnit

dn: uid=ann,ou=people,{SUFFIX}
objectClass: person
objectClass: uidObject
cn: ann
sn: ann
userPassword: {PASSWORD}

dn: cn=developers,ou=groups,{SUFFIX}
objectClass: groupOfNames
member: uid=ann,ou=people,{SUFFIX}
"""


def inventory(page, replacements=None):
    (text,) = blocks(page, "yaml")
    for old, new in (replacements or {}).items():
        assert old in text
        text = text.replace(old, new)
    return text


def configure(server, text, **variables):
    """Run the playbook with a page's variables, and return its output."""
    (server.home / "page.yml").write_text(text)
    secrets = {"vaulted_first_password": PASSWORD, "vaulted_ldap_password": PASSWORD}
    return server.play("configure", "-e", f"@{server.home / 'page.yml'}", **secrets, **variables)


def bao(server, *words):
    environment = {"BAO_ADDR": server.url, "BAO_TOKEN": server.token, "HOME": str(server.home), "BAO_FORMAT": "yaml"}
    done = subprocess.run([LIVE, *words], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return yaml.safe_load(done.stdout)


def test_the_page_on_namespaces(tmp_path):
    with SingleServer(LIVE, tmp_path) as server:
        assert "drift: none" in configure(server, inventory("namespaces"), holdfast_config_show_drift=True)
        login = bao(server, "login", "-namespace=pay", "-method=userpass", "username=ann", f"password={PASSWORD}")
        ann = Api(server.url, login["auth"]["client_token"])
        ann.call("pay/eu/kv/data/app", data={"key": "value"})
        assert ann.read("pay/eu/kv/data/app")["data"] == {"key": "value"}
        assert ann.request("GET", "lab/sys/mounts").status_code == 403


@pytest.mark.skipif(not shutil.which("slapd"), reason="it needs slapd")
def test_the_page_on_ldap(tmp_path):
    (plugin,) = yaml.safe_load(inventory("ldap"))["holdfast_plugins"]
    name, version = plugin.split()
    server = SingleServer(LIVE, tmp_path / "server")
    if not HAS_LDAP:  # The scenario plugins_login tests the playbooks' installation of this plugin.
        file = PLUGINS / f"{name}-{version}"
        if not file.is_file():
            pytest.skip(f"it needs {file.name} in the directory BAO_PLUGINS")
        (tmp_path / "plugins").mkdir()
        shutil.copy(file, tmp_path / "plugins")
        digest = hashlib.sha256(file.read_bytes()).hexdigest()
        block = {"auth": {"ldap": {"command": file.name, "version": f"v{version}", "sha256sum": digest}}}
        directory = str(tmp_path / "plugins")
        server.configuration.update(plugin_directory=directory, plugin_auto_register=True, plugin=[block])
    with ldap_directory(tmp_path / "ldap", "reader", PASSWORD, PEOPLE) as ldap, server:
        try:
            configure(server, inventory("ldap", {"ldaps://ldap.example": ldap["url"], "dc=example,dc=com": SUFFIX}))
            login = bao(server, "login", "-method=userpass", "-path=ldap", "username=ann", f"password={PASSWORD}")
            assert login["auth"]["policies"] == ["default", "developer"]
            assert not server.request("POST", "auth/ldap/login/ann", {"password": "wrong"}).ok
        finally:
            server.process.terminate()  # That also ends its plugin.
            server.process.wait()


@pytest.mark.skipif(not programs(), reason=Postgres.missing)
def test_the_page_on_databases(tmp_path):
    def accepts(user, password, statements="SELECT 1"):
        command = [programs() / "psql", "-h", "127.0.0.1", "-p", str(database.port), "-U", user, "-c", statements]
        environment = {**os.environ, "PGPASSWORD": password, "PGDATABASE": "postgres"}
        return subprocess.run(command, env=environment, capture_output=True, check=False).returncode == 0

    with contextlib.closing(Postgres()) as database, SingleServer(LIVE, tmp_path) as server:
        (statements,) = blocks("databases", "sql")
        assert accepts("holdfast", ADMINISTRATORS_PASSWORD, statements.replace("FIRST_PASSWORD", PASSWORD))
        address = f"127.0.0.1:{database.port}/postgres?sslrootcert={database.folder / 'server.crt'}&"
        text = inventory("databases", {"db.example:5432/shop?": address})
        configure(server, text)
        (commands,) = blocks("databases", "console")
        rotation, request = (line.split()[1:] for line in commands.splitlines())
        assert accepts("manager", PASSWORD)
        bao(server, *rotation)
        assert not accepts("manager", PASSWORD)

        configure(server, text.replace("allowed_roles: [reader]", "allowed_roles: [reader, other]"))
        assert server.read("database/config/shop")["allowed_roles"] == ["reader", "other"]
        user = bao(server, *request)["data"]
        assert accepts(user["username"], user["password"], "SET ROLE readers")
