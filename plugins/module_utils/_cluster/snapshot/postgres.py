# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Access to a cluster's PostgreSQL tables through `pg_dump`, `pg_restore` and `psql`.

The programs get the connection settings in their environment.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
import typing as t

from ..._base.errors import ArchiveError, RaftError, Refused
from ..._base.language import C_LOCALE
from .libpq import environment_of, with_tls
from .metadata import ROOT_KEY, SEAL_CONFIG, SnapshotContents

PROGRAMS = ("pg_dump", "pg_restore", "psql")
CONNECT = "10"  # seconds
# The fence's holder after a restore. It stops the previously active server from writing, and lets the next leader claim
# the tables.
HOLDER = "restored"
_COPY = re.compile(rb'COPY ((?:\w+|"(?:[^"]|"")+")\.(?:\w+|"(?:[^"]|"")+")) \(([^)]*)\) FROM stdin;\n')
_COLUMNS = b"parent_path, path, key, value"


def quoted(name: str) -> str:
    """Quote an identifier for SQL and for pg_dump patterns."""
    return '"' + name.replace('"', '""') + '"'


@dataclasses.dataclass(frozen=True)
class Dump:
    """The metadata of a complete dump.

    `table` is the quoted, qualified table name, and `sha256` is the hash of the entries.
    """

    table: str
    entries: int
    sha256: str


class Database:
    """A cluster's two PostgreSQL tables: `table` has the data, and `<table>_fence` names the server that may write.

    An empty `url` means this process's `PG*` variables. Raises Refused if a PostgreSQL program is missing, and
    RaftError for an invalid URL. Secrets are never passed as arguments.
    """

    def __init__(self, url: str, table: str) -> None:
        missing = [name for name in PROGRAMS if shutil.which(name) is None]
        if missing:
            raise Refused(
                f"{', '.join(missing)} not found where the module runs (in the playbooks: on the controller); nothing "
                "was changed. Install PostgreSQL's client programs there, in the version of the database or a later "
                "one (Debian: postgresql-client)"
            )
        if url:
            try:
                connection = environment_of(url)
            except RaftError as exc:
                raise RaftError(f"connection_url: {exc}") from exc
            inherited = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
        else:
            connection = {name: value for name, value in os.environ.items() if name.startswith("PG")}
            inherited = dict(os.environ)
            if not any(connection.get(name) for name in ("PGHOST", "PGHOSTADDR", "PGSERVICE")):
                raise RaftError(
                    "the database's address is not known: give connection_url (in the playbooks: "
                    "holdfast_postgresql_url or holdfast_postgresql_controller_url), or PGHOST and the other PG* "
                    "environment variables"
                )
        self._environment = {"PGCONNECT_TIMEOUT": CONNECT, **inherited, **with_tls(connection), **C_LOCALE}
        self.secrets = [connection["PGPASSWORD"]] if connection.get("PGPASSWORD") else []
        schema, _dot, name = table.rpartition(".")
        self.table = table
        schema_prefix = quoted(schema) + "." if schema else ""
        self._data_table = schema_prefix + quoted(name)
        self._fence = schema_prefix + quoted(f"{name}_fence")

    # -- reading

    def tables(self) -> tuple[str, str] | None:
        """Return the quoted, qualified names of both tables, or None if they do not exist.

        Raises Refused for another program's table.
        """
        names = f"{_name_query(self._data_table)}, {_name_query(self._fence)}"
        table, _bar, fence = self._query(f"SELECT concat_ws('|', {names})").partition("|")
        if table and not fence:
            raise Refused(
                f"the table {self.table} was not made by holdfast: the database has no {self.table}_fence beside it; "
                "nothing was changed"
            )
        return (table, fence) if table else None

    def contents(self) -> SnapshotContents:
        """Read the seal configuration and the encrypted root key directly from the data table, which must exist."""
        contents = SnapshotContents(f"the table {self.table}")
        names = ", ".join(_literal(f"/{name.decode()}") for name in (SEAL_CONFIG, ROOT_KEY))
        query = f"SELECT path || key, encode(value, 'hex') FROM {self._data_table} WHERE path || key IN ({names})"
        for row in self._query(query).splitlines():
            name, _bar, value = row.partition("|")
            contents.entry(name[1:].encode(), bytes.fromhex(value))
        return contents

    def save(self, path: str, contents: SnapshotContents | None = None) -> Dump:
        """Dump the cluster's data table and fence table to `path` with pg_dump.

        Verify the file, and return its metadata.
        """
        self._run(
            "pg_dump", "--format=custom", f"--table={self._data_table}", f"--table={self._fence}", f"--file={path}"
        )
        return self.read(path, contents)

    def read(self, path: str, contents: SnapshotContents | None = None) -> Dump:
        """Verify a whole dump and return its metadata, collecting its seal records in `contents`.

        Raises ArchiveError if it is invalid.
        """
        digest = hashlib.sha256()
        entries = 0
        tables = []
        table = ""
        in_data = False
        with self._started("pg_restore", "--data-only", "--file=-", path, stdout=subprocess.PIPE) as program:
            for line in program.stdout:
                if line == b"\\.\n":
                    in_data = False
                elif in_data:
                    digest.update(line)
                    entries += 1
                    path_offset = 3 if line.startswith(b"/\t") else 1
                    if contents is not None and line.startswith(contents.folders, path_offset):
                        contents.entry(*_entry(line))
                elif line.startswith(b"COPY "):
                    header = _COPY.fullmatch(line)
                    tables.append(header.group(1).decode() if header else "?")
                    in_data = header is not None and header.group(2) == _COLUMNS
                    if in_data:
                        table = tables[-1]
            failure = program.failure()
        if failure:
            raise ArchiveError(f"{path} is not a complete dump: {failure}")
        if not table or sorted(tables) != sorted([table, _fence_name(table)]):
            raise ArchiveError(
                f"{path} holds {', '.join(tables) or 'no table'}, and a dump must hold the two tables of a cluster and "
                "no other: the playbook snapshot makes one, or pg_dump --format=custom with --table for each"
            )
        return Dump(table, entries, digest.hexdigest())

    # -- writing

    def restore(self, path: str, dump: Dump, claimed: bool) -> None:
        """Replace the cluster's data in PostgreSQL with the dump at `path`, in one transaction.

        With `claimed`, the tables stay reserved for the cluster that uses them now. Otherwise the next server that is
        unsealed may take them over.
        """
        failure = ""
        existing = self.tables()
        table, fence = existing or (dump.table, _fence_name(dump.table))
        if table != dump.table:
            raise Refused(
                f"{path} holds the table {dump.table}, and the data of this cluster is in {table}; nothing was changed"
            )
        begin = ["BEGIN", "SET LOCAL lock_timeout = '30s'"]
        if existing:
            begin += [f"LOCK TABLE {table}, {fence} IN ACCESS EXCLUSIVE MODE", f"TRUNCATE {table}"]
        end = [] if claimed else [f"DELETE FROM {fence}"]
        end += [
            f"INSERT INTO {fence} (cluster_id, term, node_id) VALUES ('', 0, '{HOLDER}') "
            f"ON CONFLICT (one) DO UPDATE SET node_id = '{HOLDER}'",
            "COMMIT",
        ]
        if existing:
            flags = ["--data-only", f"--table={_plain(table)}"]
        else:
            flags = ["--no-owner", "--no-privileges"]
        with self._started("psql", *_QUIETLY, "--file=-", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as session:
            # COMMIT is sent only if pg_restore succeeded, so a partial restore has no effect.
            with contextlib.suppress(BrokenPipeError):
                session.send(begin)
                with self._started("pg_restore", *flags, "--file=-", path, stdout=subprocess.PIPE) as program:
                    session.take(program)
                    failure = program.failure()
                if not failure:
                    session.send(end)
            sql_error = session.failure()
        if sql_error or failure:
            raise RaftError(f"the database refused the restore, and holds what it held before: {sql_error or failure}")

    def drop(self) -> None:
        """Drop the cluster's data table and its fence table from the database."""
        self._query(f"DROP TABLE IF EXISTS {self._data_table}, {self._fence}")

    # -- programs

    def _query(self, statement: str) -> str:
        return self._run("psql", *_QUIETLY, "--tuples-only", "--no-align", f"--command={statement}").strip()

    def _run(self, name: str, *arguments: str) -> str:
        with self._started(name, *arguments, stdout=subprocess.PIPE) as program:
            output = str(program.stdout.read().decode("utf-8", "replace"))
            failure = program.failure()
        if failure:
            if "server version" in failure:
                failure += ". Install PostgreSQL's client programs in the version of the server, or later"
            raise RaftError(f"{name} failed: {failure}")
        return output

    @contextlib.contextmanager
    def _started(self, name: str, *arguments: str, **streams: t.Any) -> t.Iterator[Program]:
        streams = {"stdin": subprocess.DEVNULL, **streams}
        errors = tempfile.TemporaryFile()  # noqa: SIM115  # closed two lines below
        with errors, subprocess.Popen([name, *arguments], env=self._environment, stderr=errors, **streams) as process:
            try:
                yield Program(process, errors)
            finally:
                process.kill()  # never leave the process running


_QUIETLY = ("--no-psqlrc", "--no-password", "--quiet", "--set=ON_ERROR_STOP=1", "--set=VERBOSITY=verbose")
# The database writes in the language of its lc_messages, so its errors are recognised by their SQLSTATE, which a
# verbose psql prints. The classes 00 to 02 are notices and warnings.
_ERROR = re.compile(r":  (?!0[0-2])[0-9A-Z]{5}: |\b(?i:error|fatal)\b")


class Program:
    """A child process whose standard error is captured."""

    def __init__(self, process: subprocess.Popen[bytes], errors: t.IO[bytes]) -> None:
        self.stdin: t.Any = process.stdin
        self.stdout: t.Any = process.stdout
        self._process = process
        self._errors = errors

    def send(self, statements: t.Sequence[str]) -> None:
        """Send SQL statements to psql."""
        self.stdin.write("".join(f"{statement};\n" for statement in statements).encode())
        self.stdin.flush()

    def take(self, other: Program) -> None:
        """Pipe the SQL of pg_restore (`other`) into this psql, without a setting that PostgreSQL before 17 rejects."""
        for line in other.stdout:
            if line != b"SET transaction_timeout = 0;\n":
                self.stdin.write(line)
            if line.startswith(b"COPY "):  # rows from here on
                shutil.copyfileobj(other.stdout, self.stdin)
        self.stdin.flush()

    def failure(self) -> str:
        """Wait for the process to exit. Return its first error message if it failed, or ""."""
        if self.stdin is not None:
            with contextlib.suppress(BrokenPipeError):
                self.stdin.close()
        if self._process.wait() == 0:
            return ""
        self._errors.seek(0)
        lines = [line.strip() for line in self._errors.read().decode("utf-8", "replace").splitlines() if line.strip()]
        if not lines:
            return "no reason given"
        error_lines = [line for line in lines if _ERROR.search(line)] or lines
        return re.sub(r"^(psql|pg_\w+)(:<stdin>:\d+)?: (error: )?", "", error_lines[0])


def _entry(line: bytes) -> tuple[bytes, bytes]:
    """Return the storage key and the value in a COPY row.

    The keys of interest contain no characters that COPY escapes.
    """
    _parent, path, key, value = line.rstrip(b"\n").split(b"\t")
    storage_key = (path + key)[1:]
    if not value.startswith(b"\\\\x"):
        return storage_key, b""
    return storage_key, bytes.fromhex(value[3:].decode())


def _name_query(table: str) -> str:
    """Return a subquery for the quoted, qualified name of a table, which is NULL if the table does not exist."""
    return (
        "(SELECT format('%I.%I', n.nspname, c.relname) FROM pg_class c JOIN pg_namespace n ON n.oid = "
        f"c.relnamespace WHERE c.oid = to_regclass({_literal(table)}))"
    )


def _literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _plain(full: str) -> str:
    """Return the unquoted table name without its schema, as `pg_restore --table` expects it."""
    name = re.fullmatch(r'(?:\w+|"(?:[^"]|"")+")\.(.*)', full, re.DOTALL)
    text = name.group(1) if name else full
    return text[1:-1].replace('""', '"') if text[:1] == '"' else text


def _fence_name(full: str) -> str:
    """Return the qualified name of the fence table for a data table."""
    return f'{full[:-1]}_fence"' if full.endswith('"') else f"{full}_fence"
