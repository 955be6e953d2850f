# SPDX-License-Identifier: Apache-2.0
"""Tests of `storage "file"` and `storage "postgresql"` blocks: defaults, environment variables and errors."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from holdfast.config import ConfigError, load_config
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.registry.file import FileConfig
from holdfast.storage.registry.postgresql import PostgresConfig
from holdfast.storage.registry.raft import RaftConfig
from holdfast.storage.registry.shared import SharedConfig

ADDRESSES = 'api_addr = "http://10.0.0.1:8200"\ncluster_addr = "https://10.0.0.1:8201"\n'
URL = "postgres://u:planted@db.test/x"


def read(tmp_path: Path, block: str, environ: dict[str, str] | None = None) -> Any:
    path = tmp_path / "holdfast.hcl"
    path.write_text(f'storage {block}\nlistener "tcp" {{ tls_disable = true }}\n')
    return load_config(path, environ or {})


def test_a_file_block(tmp_path: Path) -> None:
    config = read(tmp_path, '"file" { path = "/srv/x" }')
    assert config.storage == FileConfig(Path("/srv/x"))
    assert config.storage.describe() == "file (path: /srv/x)"


def test_a_postgresql_block_and_its_defaults(tmp_path: Path) -> None:
    config = read(tmp_path, f'"postgresql" {{ connection_url = "{URL}" }}')
    assert config.storage == PostgresConfig(PostgresSettings(URL, "openbao_kv_store", 16, 2, 1, False))
    full = (
        f'"postgresql" {{\n connection_url = "{URL}"\n table = "s.t"\n max_parallel = "4"\n max_idle_connections = 0\n'
        ' max_connect_retries = 9\n skip_create_table = "true"\n ha_enabled = "false"\n ha_table = "locks"\n}'
    )
    assert read(tmp_path, full).storage == PostgresConfig(PostgresSettings(URL, "s.t", 4, 0, 9, True))


@pytest.mark.parametrize("name", ["BAO_PG_CONNECTION_URL", "VAULT_PG_CONNECTION_URL"])
def test_the_environment_overrides_the_connection_url(tmp_path: Path, name: str) -> None:
    block = '"postgresql" { connection_url = "postgres://other" }'
    assert read(tmp_path, block, {name: URL}).storage.settings.connection_url == URL
    assert read(tmp_path, '"postgresql" {}', {name: URL}).storage.settings.connection_url == URL


def test_libpq_variables_may_replace_the_connection_url(tmp_path: Path) -> None:
    assert read(tmp_path, '"postgresql" {}', {"PGHOST": "db.test"}).storage.settings.connection_url == ""


def test_a_table_of_locks_in_another_schema(tmp_path: Path) -> None:
    block = f'"postgresql" {{\n connection_url = "{URL}"\n table = "s.t"\n ha_enabled = true\n ha_table = "t"\n}}\n'
    assert read(tmp_path, block + ADDRESSES).storage.settings.ha_table == "t"


def test_ha_enabled_elects_the_leader_in_the_database(tmp_path: Path) -> None:
    block = f'"postgresql" {{\n connection_url = "{URL}"\n ha_enabled = "true"\n}}\n'
    config = read(tmp_path, block + ADDRESSES)
    assert config.storage == PostgresConfig(PostgresSettings(URL, ha_table="openbao_ha_locks"))
    assert config.storage.clustered
    assert config.storage.describe() == "postgresql (table: openbao_kv_store, ha_table: openbao_ha_locks)"
    with_raft = read(tmp_path, f"{block}{RAFT}\n{ADDRESSES}")
    assert with_raft.storage.data == PostgresConfig(PostgresSettings(URL))  # Raft elects the leader


RAFT = 'ha_storage "raft" { path = "/srv/r" }'


def test_raft_beside_a_database(tmp_path: Path) -> None:
    config = read(tmp_path, f'"postgresql" {{ connection_url = "{URL}" }}\n{RAFT}\n' + ADDRESSES)
    assert config.storage == SharedConfig(PostgresConfig(PostgresSettings(URL)), RaftConfig(Path("/srv/r")))
    assert config.storage.describe() == "postgresql (table: openbao_kv_store), ha_storage raft (path: /srv/r)"
    assert config.storage.clustered


def test_raft_beside_a_shared_directory(tmp_path: Path) -> None:
    config = read(tmp_path, f'"file" {{ path = "/srv/d" }}\n{RAFT}\n{ADDRESSES}')
    assert config.storage == SharedConfig(FileConfig(Path("/srv/d")), RaftConfig(Path("/srv/r")))


@pytest.mark.parametrize(
    ("text", "refused"),
    [
        (f'storage "raft" {{ path = "/srv/d" }}\n{RAFT}', 'storage "raft" is highly available by itself'),
        (f'storage "inmem" {{}}\n{RAFT}', 'ha_storage needs a storage that every server reaches: "postgresql"'),
        (
            f'storage "postgresql" {{ connection_url = "{URL}" }}\nha_storage "inmem" {{}}',
            'ha_storage has to be "raft"',
        ),
        (
            f'storage "postgresql" {{ connection_url = "{URL}" }}\nha_storage "etcd" {{}}',
            'ha_storage "etcd" is not supported',
        ),
        (
            f'storage "postgresql" {{ connection_url = "{URL}" }}\n{RAFT}\n{RAFT}',
            "only one ha_storage block is possible",
        ),
        (
            f'storage "postgresql" {{ connection_url = "{URL}" }}\nha_storage "raft" {{\n path = "/r"\n'
            ' retry_join {\n leader_api_addr = "https://x"\n }\n}',
            "ha_storage takes no retry_join",
        ),
        (f'storage "file" {{ path = "/srv/r" }}\n{RAFT}', "path: /srv/r is in the directory of the storage"),
        (f'storage "file" {{ path = "/srv/x/../r/" }}\n{RAFT}', "path: /srv/r is in the directory of the storage"),
        (f'storage "file" {{ path = "/srv" }}\n{RAFT}', "ha_storage needs a separate directory"),
    ],
)
def test_conflicting_storage_blocks_are_refused(tmp_path: Path, text: str, refused: str) -> None:
    with pytest.raises(ConfigError) as error:
        read(tmp_path, f"{text.removeprefix('storage ')}\n{ADDRESSES}")
    assert refused in str(error.value)
    assert "planted" not in str(error.value)


@pytest.mark.parametrize(
    ("block", "text"),
    [
        ('"file" {}', 'storage "file" needs a path'),
        ('"file" { path = "" }', 'storage "file" needs a path'),
        ('"postgresql" {}', "needs a connection_url; the environment variable BAO_PG_CONNECTION_URL keeps"),
        (f'"postgresql" {{\n connection_url = "{URL}"\n ha_enabled = "perhaps"\n}}', "ha_enabled: "),
        (f'"postgresql" {{\n connection_url = "{URL}"\n ha_table = "a.b."\n}}', "ha_table: "),
        *(
            (
                f'"postgresql" {{\n connection_url = "{URL}"\n table = "{table}"\n ha_enabled = true\n'
                f' ha_table = "{locks}"\n}}',
                f"ha_table: {locks} is reserved for the table {table}",
            )
            for table, locks in (("t", "t"), ("t", "t_fence"), ("t", "public.t"), ("s.t", "s.t_idx"))
        ),
        (f'"postgresql" {{\n connection_url = "{URL}"\n table = "a.b."\n}}', '"a.b." is not the name of a table'),
        (f'"postgresql" {{\n connection_url = "{URL}"\n max_parallel = 0\n}}', "at least one connection is needed"),
        (f'"postgresql" {{\n connection_url = "{URL}"\n max_parallel = "many"\n}}', "max_parallel: "),
        (f'"postgresql" {{\n connection_url = "{URL}"\n skip_create_table = "perhaps"\n}}', "skip_create_table: "),
    ],
)
def test_errors_name_the_location_and_no_secret(tmp_path: Path, block: str, text: str) -> None:
    with pytest.raises(ConfigError) as refused:
        read(tmp_path, block)
    assert text in str(refused.value)
    assert "holdfast.hcl:" in str(refused.value)
    assert "planted" not in str(refused.value)
