# SPDX-License-Identifier: GPL-3.0-or-later
"""Moves of PKI, SSH and transit mounts between holdfast and the OpenBao or Vault that BAO_BIN names."""

from __future__ import annotations

import pathlib

import pytest
from framework import used_engines
from framework.products import LIVE
from framework.single_server import HOLDFAST
from test_converter import accept_all, saved
from test_migration_proof import ModuleFailed, call, differences, product, proof, restore, started


@pytest.mark.live
@pytest.mark.parametrize("direction", ["in", pytest.param("out", marks=pytest.mark.gate)])
def test_the_engines_work_after_a_move(direction: str, tmp_path: pathlib.Path) -> None:
    source, target = (LIVE, HOLDFAST) if direction == "in" else (HOLDFAST, LIVE)
    inventory = tmp_path / "inventory"
    with started(source, tmp_path / "old") as old, started(target, tmp_path / "new") as new:
        checks = [fill(old) for fill in used_engines.ALL]
        call(old, "pki/roles/leased", {"generate_lease": source != HOLDFAST})
        proof(old, "recorded", inventory, report={"to": product(target)})
        snapshot, keys = saved(old)
        snapshot, report = accept_all(snapshot, product(target), keys)
        leases = "certificate-leases"
        consents = {"holdfast": {"crl-renewal"}, "vault": {leases, "rsa-padding"}, "openbao": {leases}}
        assert {item["name"] for item in report["left_behind"]} == consents[product(source)], report["left_behind"]
        restore(new, old, snapshot.read_bytes())
        assert differences(new, inventory, report) == {}
        for check in checks:
            check(new)
        call(new, "pki/config/crl", {"disable": True})
        call(new, "transit/keys/aes256-gcm96/config", {"deletion_allowed": True})
        for method in ("DELETE", "POST"):
            call(new, "transit/keys/aes256-gcm96", method=method)
        with pytest.raises(
            ModuleFailed, match="transit/keys/aes256-gcm96 rejects the old cluster's ciphertext and hmac"
        ):
            proof(new, "compared", inventory, report=report)
        found = differences(new, inventory, report)
        assert found["pki/config/crl"] == "differs in disable"
        assert any(name.startswith("pki/certs/revoked/") for name in found)
