# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import pathlib
import stat
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki.certificate import validation_errors
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.pki.test_issuing import at

SERVERS = [{"host": name, "names": ["IP:127.0.0.1", f"DNS:{name}"], "node_id": name} for name in ("n1", "n2")]
FILES = {"ca.pem", "n1.pem", "n2.pem", "client-backup.pem"}


def run(path: pathlib.Path, check: bool = False, **wish: t.Any) -> dict[str, t.Any]:
    given = {name: value for name, value in wish.items() if value is not None}
    return run_module(holdfast_pki.main, {"path": str(path), "servers": SERVERS, "clients": ["backup"], **given}, check)


def test_all_certificates_are_issued_once(tmp_path: pathlib.Path) -> None:
    place = tmp_path / "pki"
    assert set(run(place, check=True)["issued"]) == FILES
    assert not place.exists()
    made = run(place)
    assert (set(made["issued"]), stat.S_IMODE(place.stat().st_mode)) == (FILES, 0o700)
    assert len(made["diff"]) == len(FILES)
    for name in FILES - {"ca.pem"}:
        found = [(place / file).read_bytes() for file in (name, name.replace(".pem", ".key"), "ca.pem")]
        assert validation_errors(found[0], found[1], found[2], at(0)) == []
    again = run(place)
    assert (again["changed"], again["issued"]) == (False, {})


def test_only_outdated_certificates_are_reissued(tmp_path: pathlib.Path) -> None:
    run(tmp_path)
    ca, other = (tmp_path / "ca.pem").read_bytes(), (tmp_path / "n2.pem").read_bytes()
    moved = [{**SERVERS[0], "names": ["DNS:elsewhere"]}, SERVERS[1]]
    assert run(tmp_path, servers=moved)["issued"] == {"n1.pem": ["other names"]}
    assert run(tmp_path, servers=moved, valid_days=400, renew_before_days=366)["issued"].keys() == FILES - {"ca.pem"}
    assert (tmp_path / "ca.pem").read_bytes() == ca
    assert (tmp_path / "n2.pem").read_bytes() != other


def test_a_ca_whose_name_ends_with_a_line_break_is_kept(tmp_path: pathlib.Path) -> None:
    name = "Our CA\n"
    paths = certificate.CertificatePaths(str(tmp_path / "ca.pem"), str(tmp_path / "ca.key"), "", "")
    certificate.issue(paths, certificate.CertificateSpec("ca", name, (), 3650, 30), at(0))
    ca = (tmp_path / "ca.pem").read_bytes()
    run(tmp_path, ca_common_name=name)
    assert (tmp_path / "ca.pem").read_bytes() == ca


def test_a_server_without_names_is_refused_before_anything_is_made(tmp_path: pathlib.Path) -> None:
    with pytest.raises(ModuleFailed, match="each entry of the option servers needs host"):
        run(tmp_path / "pki", servers=[{"host": "n1"}])
    assert not (tmp_path / "pki").exists()


def trusted(path: pathlib.Path) -> list[bytes]:
    """Return the CAs in ca.pem, in order."""
    return [b"-----BEGIN" + part for part in (path / "ca.pem").read_bytes().split(b"-----BEGIN")[1:]]


def fine(path: pathlib.Path, ca: bytes) -> bool:
    """Return whether a client with this CA trusts every certificate."""
    return all(
        not validation_errors((path / f"{name}.pem").read_bytes(), (path / f"{name}.key").read_bytes(), ca, at(0))
        for name in ("n1", "n2")
    )


def test_a_ca_is_replaced_while_both_are_trusted(tmp_path: pathlib.Path) -> None:
    run(tmp_path)
    (old,) = trusted(tmp_path)
    with pytest.raises(ModuleFailed, match="there is no next CA to switch to"):
        run(tmp_path, ca_rotation="switch")
    assert run(tmp_path, check=True, ca_rotation="begin")["issued"] == {
        "ca.pem": ["a next CA", "the next CA is trusted"]
    }
    assert trusted(tmp_path) == [old]
    assert set(run(tmp_path, ca_rotation="begin")["issued"]) == {"ca.pem"}
    first, following = trusted(tmp_path)
    assert first == old
    with pytest.raises(ModuleFailed, match="switch to the next CA first"):
        run(tmp_path, ca_rotation="finish")
    both = (tmp_path / "ca.pem").read_bytes()  # The bundle that clients have at this point.
    for again in ("begin", None):
        assert not run(tmp_path, ca_rotation=again)["changed"]
    assert set(run(tmp_path, ca_rotation="switch")["issued"]) == FILES
    assert trusted(tmp_path) == [following, old]
    assert fine(tmp_path, both)
    for again in ("switch", "begin", None):
        assert not run(tmp_path, ca_rotation=again)["changed"]
    assert set(run(tmp_path, ca_rotation="finish")["issued"]) == {"ca.pem"}
    assert trusted(tmp_path) == [following]
    assert fine(tmp_path, following)
    assert not fine(tmp_path, old)
    assert not run(tmp_path, ca_rotation="finish")["changed"]
    assert {path.name for path in tmp_path.glob("ca*")} == {"ca.pem", "ca.key"}


def test_the_old_ca_is_kept_while_a_server_still_uses_it(lab: Lab, tmp_path: pathlib.Path) -> None:
    """Otherwise no client could connect to a server that the rotation missed."""
    for name in ("ca.pem", "ca.key"):
        (tmp_path / name).write_bytes((lab.tls / name).read_bytes())
        (tmp_path / name).chmod(0o600)
    wish: dict[str, t.Any] = {
        "ca_common_name": "test CA",
        "ca_valid_days": 30,
        "valid_days": 20,
        "renew_before_days": 1,
    }
    wish["servers"] = [{"host": "n1", "names": ["IP:127.0.0.1"], "url": lab.node("n1").url}]
    for stage in ("begin", "switch"):
        run(tmp_path, ca_rotation=stage, **wish)
    both = trusted(tmp_path)
    for check in (True, False):
        with pytest.raises(ModuleFailed, match="n1: still using a certificate of the old CA"):
            run(tmp_path, check, ca_rotation="finish", **wish)
    lab.nodes["n1"].stop()
    with pytest.raises(ModuleFailed, match=r"n1 .*: no response"):
        run(tmp_path, ca_rotation="finish", **wish)
    assert trusted(tmp_path) == both
    for name in ("pem", "key"):
        (lab.tls / f"switched.{name}").write_bytes((tmp_path / f"n1.{name}").read_bytes())
    wish["servers"][0]["url"] = lab.node("n2", certificate="switched").url
    assert run(tmp_path, ca_rotation="finish", **wish)["issued"] == {"ca.pem": ["the previous CA is no longer trusted"]}


def test_a_renewed_ca_keeps_the_others_that_are_trusted(tmp_path: pathlib.Path) -> None:
    run(tmp_path)
    run(tmp_path, ca_rotation="begin")
    _old, following = trusted(tmp_path)
    assert set(run(tmp_path, ca_valid_days=4000, renew_before_days=3660, valid_days=3700)["issued"]) >= {"ca.pem"}
    assert trusted(tmp_path)[1] == following


def test_new_keys_are_generated_only_on_reissue(tmp_path: pathlib.Path) -> None:
    run(tmp_path)
    before = {name: (tmp_path / f"{name}.key").read_bytes() for name in ("ca", "n1", "n2")}
    assert set(run(tmp_path, new_keys=True, valid_days=365, renew_before_days=364)["issued"]) == set()
    assert set(run(tmp_path, new_keys=True, valid_days=400, renew_before_days=399)["issued"]) == FILES - {"ca.pem"}
    after = {name: (tmp_path / f"{name}.key").read_bytes() for name in before}
    assert [name for name in before if before[name] != after[name]] == ["n1", "n2"]
    assert fine(tmp_path, (tmp_path / "ca.pem").read_bytes())


def test_certificates_are_replaced_by_their_age(tmp_path: pathlib.Path) -> None:
    """Age counts instead of remaining validity, so that replacement also works when the new lifetime is shorter."""
    for name in ("ca", "n1", "n2"):
        authority = name == "ca"
        place = certificate.CertificatePaths(
            *(str(tmp_path / file) for file in (f"{name}.pem", f"{name}.key", "ca.pem", "ca.key"))
        )
        names = () if authority else certificate.normal_names(["IP:127.0.0.1", f"DNS:{name}"])
        wanted = certificate.CertificateSpec(
            "ca" if authority else "server", "holdfast API CA" if authority else name, names, 365, 30
        )
        certificate.issue(place, wanted, at(-10 if name != "n2" else 0))
    key = (tmp_path / "n1.key").read_bytes()
    wish: dict[str, t.Any] = {"new_keys": True, "older_than": 1, "clients": []}
    for check in (True, False):
        assert run(tmp_path, check, **wish)["issued"] == {"n1.pem": ["made 10 days ago"]}
    assert (tmp_path / "n1.key").read_bytes() != key
    assert not run(tmp_path, **wish)["changed"]
    assert run(tmp_path, **wish, valid_days=90)["issued"].keys() == {"n1.pem", "n2.pem"}
    assert not run(tmp_path, **wish, valid_days=90)["changed"]
    wish["older_than"] = 0
    assert run(tmp_path, **wish, valid_days=90)["issued"].keys() == {"n1.pem", "n2.pem"}
    assert fine(tmp_path, (tmp_path / "ca.pem").read_bytes())


def test_only_this_clusters_certificates_are_removed(tmp_path: pathlib.Path) -> None:
    """Another cluster may use the same directory and CA."""
    place = tmp_path / "pki"
    run(place)
    (place / "vault1.key").write_text("another cluster's")
    kept = {"vault1.key", "ca.pem", "ca.key", "client-backup.pem", "client-backup.key"}
    assert run(place, check=True, state="absent")["changed"]
    assert run(place, state="absent")["changed"]
    assert {path.name for path in place.iterdir()} == kept
    assert not run(place, state="absent")["changed"]
    (place / "vault1.key").unlink()
    assert run(place, state="absent")["changed"]
    assert not place.exists()
    assert not run(place, state="absent")["changed"]


def test_the_certificate_of_another_server_of_that_name_stays(tmp_path: pathlib.Path) -> None:
    """Two inventories without holdfast_cluster_name share a directory.

    Removing one cluster must keep the other's files.
    """
    run(tmp_path, servers=[{"host": "n1", "names": ["DNS:n1.production.example", "IP:127.0.0.1"]}])
    before = sorted(path.name for path in tmp_path.iterdir())
    assert not run(
        tmp_path, state="absent", servers=[{"host": "n1", "names": ["DNS:n1.test.example", "IP:127.0.0.1"]}]
    )["changed"]
    assert sorted(path.name for path in tmp_path.iterdir()) == before


@pytest.mark.parametrize("host", ["ca", "ca-next", "client-ann", "../ca", ".hidden"])
def test_a_host_name_that_collides_with_other_files_is_refused(tmp_path: pathlib.Path, host: str) -> None:
    """For example, a host named `ca` would get the CA's key and overwrite its certificate."""
    with pytest.raises(ModuleFailed, match="a host cannot be called"):
        run(tmp_path / "pki", servers=[{"host": host, "names": ["DNS:a"]}])
    assert not (tmp_path / "pki").exists()


def test_duplicate_host_names_are_refused(tmp_path: pathlib.Path) -> None:
    with pytest.raises(
        ModuleFailed, match="two certificates would be in one file, because they have the same name: n1"
    ):
        run(tmp_path / "pki", servers=[{"host": "n1", "names": ["DNS:a"]}, {"host": "n1", "names": ["DNS:b"]}])


def test_long_and_non_ascii_names_are_supported(tmp_path: pathlib.Path) -> None:
    host = "vault-" + "a" * 70
    wish = {"servers": [{"host": host, "names": [f"DNS:{host}.example", "DNS:Bücher.example"]}]}
    assert set(run(tmp_path / "pki", **wish)["issued"]) == {"ca.pem", "client-backup.pem", f"{host}.pem"}
    assert not run(tmp_path / "pki", **wish)["changed"]
    assert b"CERTIFICATE" in (tmp_path / "pki" / f"{host}.pem").read_bytes()


@pytest.mark.parametrize(
    ("more", "text"),
    [({"valid_days": 9_999_999}, "can be valid for 1 to"), ({"valid_days": 0}, "can be valid for 1 to")],
)
def test_values_that_a_certificate_cannot_hold_are_refused(
    tmp_path: pathlib.Path, more: dict[str, int], text: str
) -> None:
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=text):
            run(tmp_path / "pki", check, **more)


def test_an_interrupted_ca_switch_asks_for_a_rerun(tmp_path: pathlib.Path) -> None:
    """The error must not advise moving away the CA that all clients trust."""
    for stage in (None, "begin"):
        run(tmp_path, ca_rotation=stage)
    (tmp_path / "ca.pem").write_bytes((tmp_path / "ca-next.pem").read_bytes() + (tmp_path / "ca.pem").read_bytes())
    with pytest.raises(ModuleFailed, match="run holdfast_rotate=ca_switch again"):
        run(tmp_path)
    run(tmp_path, ca_rotation="switch")
    assert not (tmp_path / "ca-next.pem").exists()


def test_a_key_left_by_an_interrupted_ca_switch_is_not_reused(tmp_path: pathlib.Path) -> None:
    """Otherwise the next rotation would end with the CA's old key."""
    for stage in (None, "begin"):
        run(tmp_path, ca_rotation=stage)
    left = (tmp_path / "ca-next.key").read_bytes()
    run(tmp_path, ca_rotation="switch")
    (tmp_path / "ca-next.key").write_bytes(left)
    for stage in ("switch", "finish"):
        run(tmp_path, ca_rotation=stage)
    assert (tmp_path / "ca.key").read_bytes() == left
    for stage in ("begin", "switch", "finish"):
        run(tmp_path, ca_rotation=stage)
    assert (tmp_path / "ca.key").read_bytes() != left
    assert fine(tmp_path, (tmp_path / "ca.pem").read_bytes())


def test_symlinked_and_encrypted_keys_are_respected(tmp_path: pathlib.Path) -> None:
    options = {"path": str(tmp_path / "pki"), "servers": [{"host": "n1", "names": ["DNS:n1"]}]}
    run_module(holdfast_pki.main, options)
    link, ca_key = tmp_path / "pki" / "n1.key", tmp_path / "pki" / "ca.key"
    real = link.rename(tmp_path / "safe.key")
    link.symlink_to(real)
    old = real.read_text()
    run_module(holdfast_pki.main, {**options, "new_keys": True, "older_than": 0})
    assert (link.is_symlink(), real.read_text() == old) == (True, False)
    ca_key.write_text("$ANSIBLE_VAULT;1.1;AES256\n00")
    with pytest.raises(ModuleFailed, match="is encrypted with Ansible Vault and cannot be decrypted"):
        run_module(holdfast_pki.main, options)
    assert ca_key.read_text().startswith("$ANSIBLE_VAULT")
