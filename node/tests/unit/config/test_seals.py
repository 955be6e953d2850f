# SPDX-License-Identifier: Apache-2.0
"""Tests of `seal` blocks: the current seal, and the disabled seal that a migration moves away from."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.config import Config, ConfigError, load_config

STATIC = 'seal "static" {\n current_key_id = "a"\n current_key = "' + "ab" * 32 + '"\n%s}\n'
LISTENER = 'listener "tcp" {\n tls_disable = true\n}\n'


def load(folder: Path, text: str, storage: str = 'storage "inmem" {}', **environ: str) -> Config:
    file = folder / "server.hcl"
    file.write_text(f"{storage}\n{LISTENER}{text}")
    return load_config(file, environ)


def test_the_default_seal_is_shamir(tmp_path: Path) -> None:
    for text in ("", 'seal "shamir" {}'):
        assert (load(tmp_path, text).seal, load(tmp_path, text).old_seal) == (None, None)


def test_a_disabled_seal_requests_migration_back_to_shamir(tmp_path: Path) -> None:
    wanted = load(tmp_path, STATIC % "")
    assert wanted.seal is not None
    assert wanted == load(tmp_path, STATIC % ' disabled = "false"\n')
    for more in ("", 'seal "shamir" {}'):
        left = load(tmp_path, STATIC % " disabled = true\n" + more)
        assert (left.seal, left.old_seal) == (None, wanted.seal)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (STATIC % "" + 'seal "shamir" {}', "there are 2 seal blocks; keep one, or set disabled = true in the seal"),
        (STATIC % "disabled = 1\n" + STATIC % "disabled = 1\n", "there are 2 seal blocks with disabled = true"),
        (
            STATIC % "" + STATIC % "disabled = 1\n",
            'two blocks seal "static" are not possible, because a seal migration must change the type: rotate its key',
        ),
        (
            'seal "shamir" {\n disabled = true\n}',
            "the seal shamir cannot be disabled with disabled = true; remove the block",
        ),
    ],
)
def test_conflicting_seal_blocks_are_refused(tmp_path: Path, text: str, reason: str) -> None:
    with pytest.raises(ConfigError) as refused:
        load(tmp_path, text)
    assert reason in str(refused.value)


@pytest.mark.parametrize("kind", ["raft", "file"])
def test_a_key_file_inside_the_data_directory_is_refused(tmp_path: Path, kind: str) -> None:
    """Anyone who copied the data directory would also get the key."""
    data, beside = tmp_path / "data", tmp_path / "seal.key"
    data.mkdir()
    beside.write_bytes(b"\7" * 32)
    (data / "seal.key").symlink_to(beside)
    (data / "here.key").write_bytes(b"\7" * 32)
    (tmp_path / "link.key").symlink_to(data / "here.key")
    text = 'seal "static" {\n current_key_id = "a"\n current_key = "file://%s"\n}'
    storage = f'storage "{kind}" {{\n path = "{data}"\n}}'
    assert load(tmp_path, text % (data / "seal.key"), storage)
    for file in (data / "here.key", tmp_path / "link.key"):
        with pytest.raises(ConfigError, match=f"the key of the seal, {file}, is in the data directory {data}"):
            load(tmp_path, text % file, storage)
