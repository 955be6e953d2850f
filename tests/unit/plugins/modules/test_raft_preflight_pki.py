# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a build never installs an outdated or foreign CA, certificate or key on the servers."""

from __future__ import annotations

import datetime
import pathlib
import shutil
import typing as t

import pytest
from framework.intermediates import Issued

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate
from ansible_collections.holdfast.raft.tests.unit.plugins.building import IDS, LEADER_LAST, Build
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab

# The CA


def make_ca(directory: pathlib.Path, name: str = "holdfast API CA") -> pathlib.Path:
    directory.mkdir(parents=True, exist_ok=True)
    now = datetime.datetime.now(datetime.timezone.utc)
    place = certificate.CertificatePaths(str(directory / "ca.pem"), str(directory / "ca.key"), "", "")
    certificate.issue(place, certificate.CertificateSpec("ca", name, (), 30, 1), now)
    return directory / "ca.pem"


@pytest.fixture
def pki(build: Build, tmp_path: pathlib.Path) -> Build:
    """Provide a build in which the hosts and the controller have the lab's CA."""
    for name in ("ca.pem", "ca.key"):
        (tmp_path / name).write_bytes((build.lab.tls / name).read_bytes())
        (tmp_path / name).chmod(0o600)
    build.options = {
        "ca_cert": str(tmp_path / "ca.pem"),
        "ca_key": str(tmp_path / "ca.key"),
        "ca_common_name": "test CA",
    }
    for entry in build.hosts.values():
        entry.update(ca=(build.lab.tls / "ca.pem").read_text(), certificate=(build.lab.tls / "server.pem").read_text())
    return build


def test_the_same_ca_is_accepted(pki: Build) -> None:
    assert pki.run()["initialized"]
    pki.hosts["n1"].update(ca="")
    pki.hosts["n2"].update(ca="", certificate="")
    assert pki.run()["initialized"]


def test_a_ca_renewed_with_the_same_key_is_accepted(pki: Build) -> None:
    now = datetime.datetime.now(datetime.timezone.utc)
    place = certificate.CertificatePaths(pki.options["ca_cert"], pki.options["ca_key"], "", "")
    before = pathlib.Path(place.cert).read_text()
    certificate.issue(place, certificate.CertificateSpec("ca", "test CA", (), 60, 1), now)
    assert pathlib.Path(place.cert).read_text() != before
    assert pki.run()["initialized"]


def test_the_run_signs_with_no_ca_that_a_host_lacks(pki: Build, tmp_path: pathlib.Path) -> None:
    """The host's own comparison accepts a bundle that has its CA."""
    other = make_ca(tmp_path / "other", "test CA")
    pathlib.Path(pki.options["ca_cert"]).write_text(other.read_text() + (pki.lab.tls / "ca.pem").read_text())
    assert pki.run()["initialized"]
    pathlib.Path(pki.options["ca_key"]).write_bytes(other.with_name("ca.key").read_bytes())
    assert "n1 has the CA" in pki.refused()


def test_a_certificate_from_a_sibling_of_the_ca_asks_for_the_root() -> None:
    root = Issued("root")
    sibling = Issued("sibling", root)
    server = Issued("n1", sibling, is_ca=False)
    files = (server.pem + sibling.pem, server.key_pem, Issued("old", root).pem)
    now = datetime.datetime.now(datetime.timezone.utc)
    (error,) = certificate.validation_errors(*(text.encode() for text in files), now)
    assert 'by "CN=sibling". The CA file has only an intermediate CA, so name the root' in error


@pytest.mark.parametrize("missing", [("ca.pem", "ca.key"), ("ca.key",), ("ca.pem",)])
@pytest.mark.parametrize("evidence", ["files", "certificate", "listener", "state"])
def test_no_ca_is_made_for_a_cluster_that_has_one(
    pki: Build, tmp_path: pathlib.Path, evidence: str, missing: tuple[str, ...]
) -> None:
    for name in missing:
        (tmp_path / name).unlink()
    for entry in pki.hosts.values():
        entry.update(ca=entry["ca"] if evidence == "files" else "", state=evidence == "state")
        entry.update(certificate=entry["certificate"] if evidence == "certificate" else "", present=False)
    if evidence != "listener":
        for node in pki.lab.nodes.values():
            node.stop()
    sentence = pki.refused()
    assert "n1, n2, n3: the cluster has a CA" in sentence
    assert "holdfast_pki_new_ca=true" in sentence
    pki.options["new_ca"] = True
    assert pki.run()["initialized"] is (evidence == "state")


def test_a_missing_external_ca_is_not_to_be_replaced(pki: Build, tmp_path: pathlib.Path) -> None:
    (tmp_path / "ca.pem").unlink()
    pki.options["ca_key"] = ""
    sentence = pki.refused()
    assert "holdfast_ca_cert" in sentence
    assert "holdfast_pki_new_ca" not in sentence


@pytest.mark.parametrize("evidence", ["files", "certificate", "listener"])
def test_another_ca_is_refused(pki: Build, tmp_path: pathlib.Path, evidence: str) -> None:
    for name in ("ca.pem", "ca.key"):
        (tmp_path / name).unlink()
    make_ca(tmp_path, "test CA")
    for node_id, entry in pki.hosts.items():
        alone = node_id == "n2"
        entry.update(ca=entry["ca"] if evidence == "files" and alone else "")
        entry.update(
            certificate=entry["certificate"] if evidence == "certificate" and alone else "", present=alone, state=False
        )
        if evidence != "listener" or not alone:
            pki.lab.nodes[node_id].stop()
    assert "n2 " in pki.refused()
    pki.options["new_ca"] = True
    assert pki.run()["restarting"] == []


def test_a_key_that_does_not_match_the_ca_is_refused(pki: Build, tmp_path: pathlib.Path) -> None:
    (tmp_path / "ca.key").write_bytes(make_ca(tmp_path / "other").with_name("ca.key").read_bytes())
    assert "is not the key of" in pki.refused()


def test_a_changed_ca_name_is_refused(pki: Build) -> None:
    pki.options["ca_common_name"] = "another"
    assert "holdfast_pki_ca_common_name is now 'another'" in pki.refused()


# The certificates


@pytest.fixture
def two_controllers(pki: Build, tmp_path: pathlib.Path) -> tuple[Build, pathlib.Path]:
    """Provide a second controller's build.

    It has a copy of the first controller's directory, whose certificates the hosts use.
    """
    first, second = tmp_path / "first", tmp_path / "second"
    first.mkdir()
    for name in ("ca.pem", "ca.key"):
        (first / name).write_bytes((tmp_path / name).read_bytes())
        (first / name).chmod(0o600)
    made(pki, first, "2026-01-02")
    shutil.copytree(first, second)
    pki.options.update(ca_cert=str(second / "ca.pem"), ca_key=str(second / "ca.key"), certificate_dir=str(second))
    pki.options["pki"] = {
        "path": str(second),
        "ca_common_name": "test CA",
        "servers": servers(pki),
        "renew_before_days": 0,
    }
    return pki, first


def servers(build: Build) -> list[dict[str, t.Any]]:
    return [{"host": node_id, "names": [f"DNS:{node_id}"]} for node_id in build.hosts]


def made(build: Build, directory: pathlib.Path, day: str, new_key: bool = True) -> None:
    """Issue certificates dated `day` in the directory, and give them to all hosts."""
    now = datetime.datetime.fromisoformat(f"{day}T00:00:00+00:00")
    for node_id, entry in build.hosts.items():
        files = [str(directory / name) for name in (f"{node_id}.pem", f"{node_id}.key", "ca.pem", "ca.key")]
        wanted = certificate.CertificateSpec("server", node_id, (f"DNS:{node_id}",), 36000, 30)
        certificate.issue(certificate.CertificatePaths(*files), wanted, now, new_key)
        entry["certificate"] = pathlib.Path(files[0]).read_text()


def test_replaced_keys_are_not_reinstalled(two_controllers: tuple[Build, pathlib.Path]) -> None:
    """After a leak, one administrator replaces all keys.

    A second administrator's build must not bring the leaked keys back.
    """
    build, first = two_controllers
    assert build.run()["certificates_due"] is False
    made(build, first, "2026-01-03")
    for node_id in build.hosts:
        (pathlib.Path(build.options["certificate_dir"]) / f"{node_id}.pem").unlink()
    assert "n1, n2, n3: " in build.refused(), "the leaked key would get a new certificate"
    build.options["pki"]["older_than"] = 0  # A rotation from this controller is allowed only ...
    assert "newer" in build.refused()
    build.options["pki"]["new_keys"] = True  # ... if it generates new keys for all servers.
    assert build.run()["certificates_due"] is True
    shutil.copytree(first, build.options["certificate_dir"], dirs_exist_ok=True)
    del build.options["pki"]["older_than"]
    assert build.run()["certificates_due"] is False


def test_a_renewal_on_another_controller_does_not_block_one_here(two_controllers: tuple[Build, pathlib.Path]) -> None:
    """Renewal keeps the keys, so either controller may renew certificates that expire soon or need other names."""
    build, first = two_controllers
    made(build, first, "2026-01-03", new_key=False)
    for server in build.options["pki"]["servers"]:
        server["names"].append("DNS:another")
    assert build.run()["certificates_due"] is True


def test_a_ca_rotated_on_another_controller_is_not_reverted(
    two_controllers: tuple[Build, pathlib.Path], tmp_path: pathlib.Path
) -> None:
    """During the rotation, the hosts trust both CAs and use certificates from the new one.

    They must not get the old ones back.
    """
    build, first = two_controllers
    before = (first / "ca.pem").read_text()
    for name in ("ca.pem", "ca.key"):
        (first / name).write_bytes(make_ca(tmp_path / "next", "test CA").with_name(name).read_bytes())
    made(build, first, "2026-01-03")
    for entry in build.hosts.values():
        entry["ca"] = (first / "ca.pem").read_text() + before
    build.options["pki"].update(older_than=0, new_keys=True)
    assert "newer" in build.refused()


def test_externally_managed_certificates_are_validated(
    two_controllers: tuple[Build, pathlib.Path], tmp_path: pathlib.Path
) -> None:
    build, first = two_controllers
    company = tmp_path / "company"
    shutil.copytree(first, company)
    for node_id, entry in build.hosts.items():
        entry.update(tls_cert=str(company / f"{node_id}.pem"), tls_key=str(company / f"{node_id}.key"))
    assert build.run()["certificates_due"] is False
    (company / "n2.key").unlink()
    assert f"{company}/n2.key: not on this controller" in build.refused()


def test_a_restart_needs_the_certificates_and_not_the_key_of_the_ca(
    two_controllers: tuple[Build, pathlib.Path],
) -> None:
    """A restart issues no certificates, so the error must not advise creating a new CA."""
    build, _first = two_controllers
    build.options.update(ca_key="", pki=None)
    here = pathlib.Path(build.options["certificate_dir"])
    (here / "ca.key").unlink()
    build.pending()
    assert build.run()["restarting"] == LEADER_LAST
    (here / "n1.key").unlink()
    assert f"{here}/n1.key: not on this controller" in build.refused()
    (here / "ca.pem").unlink()
    assert "a new CA would be made" not in build.refused()


def test_a_ca_for_a_cluster_that_has_none(lab: Lab, tmp_path: pathlib.Path) -> None:
    for node_id in IDS:
        lab.node(node_id)
        lab.nodes[node_id].stop()
    build = Build(lab, FakeCluster(5, 3), tmp_path)
    build.options = {"ca_cert": str(tmp_path / "ca.pem"), "ca_key": str(tmp_path / "ca.key")}
    build.keys.unlink()
    for entry in build.hosts.values():
        entry.update(running=False)
    assert build.run()["initialized"] is False


def test_a_ca_that_only_verifies_the_servers_does_not_replace_that_of_the_hosts(pki: Build) -> None:
    pki.options.update(ca_key="", installs_ca=False)
    assert "n1, n2, n3: the server has a CA file, which this run would remove" in pki.refused()
    for entry in pki.hosts.values():
        entry.update(ca="")
    assert pki.run()["initialized"]


def test_a_foreign_ca_in_the_environment_is_not_taken_for_an_outage(build: Build, tmp_path, monkeypatch) -> None:
    other = str(make_ca(tmp_path / "other"))
    monkeypatch.setenv("VAULT_CACERT", other)
    build.options = {"ca_cert": other, "installs_ca": False}
    build.hosts["n1"].update(restart=True)
    assert "variable VAULT_CACERT; nothing was changed. If that value is for another cluster" in build.refused()
