# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that the playbooks export and apply any text unchanged, on holdfast and on BAO_BIN."""

from __future__ import annotations

import pathlib

import pytest
from framework.odd_text import HEADER, odd_strings
from framework.products import PRODUCTS
from framework.single_server import SingleServer

STRINGS = odd_strings(seed=3, count=40)
POLICY = f'{HEADER}# [[ 6 * 7 ]]\r\npath "a" {{ capabilities = ["read"] }}\r\n'


@pytest.mark.slow
@pytest.mark.parametrize("program", PRODUCTS)
def test_the_text_of_a_server_stays_text(program: str, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "config.yml"
    with SingleServer(program, tmp_path / "old") as old, SingleServer(program, tmp_path / "new") as new:
        paths = ["sys/policies/acl/odd"]
        old.call(paths[0], policy=POLICY)
        for first in range(0, len(STRINGS), 30):
            paths.append(f"identity/group/name/{{{{ {first} }}}}")
            old.call(paths[-1], metadata={f"k{number}": text for number, text in enumerate(STRINGS[first:][:30])})
        for key in ("__ansible_unsafe", "__ansible_vault"):  # These have a meaning in Ansible's JSON.
            paths.append(f"identity/group/name/{key}")
            old.call(paths[-1], metadata={key: "{{ 6 * 7 }}"})
        old.call("identity/group/name/reserved", metadata={"__ansible_type": "a"})
        old.request("PUT", "identity/group/name/surrogate", {"metadata": {"note": "\ud800"}})  # Vault refuses it.
        old.call("sys/auth/people", type="userpass", description=f"{HEADER}[[ 6 * 7 ]]")
        old.call("auth/people/users/ann", password="long-enough", token_policies=['w\u2028note: "{{ 6 * 7 }}" #'])

        old.play("export_config", "-e", f"holdfast_export_file={file}")
        assert "# - identity/group/name/reserved: Ansible cannot" in file.read_text()
        assert "all declared fields match" in old.play("configure", "-e", f"@{file}", "--check", "--diff")
        new.play("configure", "-e", f"@{file}")
        for path in paths:
            field = "policy" if path == paths[0] else "metadata"
            assert new.read(path)[field] == old.read(path)[field]
        assert new.read("sys/auth")["people/"]["description"] == f"{HEADER}[[ 6 * 7 ]]"
