# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The tables of a cluster in PostgreSQL, by way of C(pg_dump), C(pg_restore) and C(psql), which get the connection in their
environment. Private to holdfast.raft."""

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

from ansible_collections.holdfast.raft.plugins.module_utils._errors import ArchiveError, KeyStoreError, RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.libpq import environment_of, with_tls
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.metadata import ROOT_KEY, SEAL_CONFIG, SnapshotContents

PROGRAMS = ("pg_dump", "pg_restore", "psql")
CONNECT = "10"  # seconds
# After a restore: no server that served before may write any more, and the next leader of the cluster may claim the tables.
HOLDER = "restored"
_COPY = re.compile(rb'COPY ((?:\w+|"(?:[^"]|"")+")\.(?:\w+|"(?:[^"]|"")+")) \(([^)]*)\) FROM stdin;\n')
_COLUMNS = b"parent_path, path, key, value"


def quoted(name: str) -> str:
    """An identifier for SQL and for patterns of pg_dump."""
    return '"' + name.replace('"', '""') + '"'


@dataclasses.dataclass(frozen=True)
class Dump:
    """What a complete dump says of itself. C(table) is its full name, quoted; C(sha256) the hash of the entries."""

    table: str
    entries: int
    sha256: str


class Database:
    """The tables C(table) and C(table)_fence. C(url): where they are; empty: the C(PG*) variables of this process say it.

    Raises Refused where a program is missing, and RaftError for an URL that cannot be read. No call puts a secret into an argument.
    """

    def __init__(self, url: str, table: str) -> None:
        missing = [name for name in PROGRAMS if shutil.which(name) is None]
        if missing:
            raise Refused(
                f"{', '.join(missing)} not found where the module runs (in the playbooks: on the controller); nothing was changed. Install "
                "PostgreSQL's client programs there, in the version of the database or a later one (Debian: postgresql-client)"
            )
        if url:
            try:
                given = environment_of(url)
            except RaftError as exc:
                raise RaftError(f"connection_url: {exc}") from None
            own = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
        else:
            given, own = {name: value for name, value in os.environ.items() if name.startswith("PG")}, dict(os.environ)
            if not any(given.get(name) for name in ("PGHOST", "PGHOSTADDR", "PGSERVICE")):
                raise RaftError(
                    "it is not known where the database is: give connection_url (in the playbooks: "
                    "holdfast_postgresql_url or holdfast_postgresql_controller_url), or PGHOST and its like in the environment"
                )
        self._environment = {"PGCONNECT_TIMEOUT": CONNECT, **own, **with_tls(given), "LC_ALL": "C"}
        self.secrets = [given["PGPASSWORD"]] if given.get("PGPASSWORD") else []
        schema, _dot, name = table.rpartition(".")
        self.table = table
        self._place = (quoted(schema) + "." if schema else "") + quoted(name)
        self._fence = (quoted(schema) + "." if schema else "") + quoted(f"{name}_fence")

    # -- reading

    def tables(self) -> tuple[str, str] | None:
        """The full names of both tables, quoted; None when neither is there. Raises Refused for a table that is another program's."""
        names = ", ".join(
            f"(SELECT format('%I.%I', n.nspname, c.relname) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
            f"WHERE c.oid = to_regclass({_literal(place)}))"
            for place in (self._place, self._fence)
        )
        table, _bar, fence = self._query(f"SELECT concat_ws('|', {names})").partition("|")
        if table and not fence:
            raise Refused(f"the table {self.table} was not made by holdfast: it has no {self.table}_fence beside it; nothing was changed")
        return (table, fence) if table else None

    def contents(self) -> SnapshotContents:
        """What the table says of the seal, without a dump; the table must be there."""
        found = SnapshotContents(f"the table {self.table}")
        names = ", ".join(_literal(f"/{name.decode()}") for name in (SEAL_CONFIG, ROOT_KEY))
        for row in self._query(f"SELECT path || key, encode(value, 'hex') FROM {self._place} WHERE path || key IN ({names})").splitlines():
            name, _bar, value = row.partition("|")
            found.entry(name[1:].encode(), bytes.fromhex(value))
        return found

    def save(self, path: str, contents: SnapshotContents | None = None) -> Dump:
        """Writes both tables, as they are at one moment, to a file, and reads it again to its end; see C(read)."""
        self._run("pg_dump", "--format=custom", f"--table={self._place}", f"--table={self._fence}", f"--file={path}")
        return self.read(path, contents)

    def read(self, path: str, contents: SnapshotContents | None = None) -> Dump:
        """Reads a dump to its end; C(contents) collects what is said of the seal. Raises ArchiveError for anything else."""
        digest, entries, found = hashlib.sha256(), 0, []
        table, inside = "", False
        with self._started("pg_restore", "--data-only", "--file=-", path, stdout=subprocess.PIPE) as program:
            for line in program.stdout:
                if inside:
                    inside = line != b"\\.\n"
                    if inside:
                        digest.update(line)
                        entries += 1
                        if contents is not None and line.startswith((b"/core/", b"/\t/core/")):
                            contents.entry(*_entry(line))
                elif line.startswith(b"COPY "):
                    header = _COPY.fullmatch(line)
                    found.append(header.group(1).decode() if header else "?")
                    inside = header is not None and header.group(2) == _COLUMNS
                    if inside:
                        table = found[-1]
            failure = program.failure()
        if failure:
            raise ArchiveError(f"{path} is not a complete dump: {failure}")
        if not table or sorted(found) != sorted([table, _beside(table)]):
            raise ArchiveError(
                f"{path} holds {', '.join(found) or 'no table'}, and a dump must hold the two tables of a cluster and no other: the "
                "playbook snapshot makes one, or pg_dump --format=custom with --table for each"
            )
        return Dump(table, entries, digest.hexdigest())

    # -- writing

    def restore(self, path: str, dump: Dump, claimed: bool) -> None:
        """Replaces both tables by those of the dump, in one transaction. C(claimed): the tables hold the data of a cluster that goes
        on with them; else the next server that is unsealed may claim them."""
        failure = ""
        there = self.tables()
        table, fence = there or (dump.table, _beside(dump.table))
        if table != dump.table:
            raise Refused(f"{path} holds the table {dump.table}, and the data of this cluster is in {table}; nothing was changed")
        begin = ["BEGIN", "SET LOCAL lock_timeout = '30s'"]
        if there:
            begin += [f"LOCK TABLE {table}, {fence} IN ACCESS EXCLUSIVE MODE", f"TRUNCATE {table}"]
        end = [] if claimed else [f"DELETE FROM {fence}"]
        end += [
            f"INSERT INTO {fence} (cluster_id, term, node_id) VALUES ('', 0, '{HOLDER}') "
            f"ON CONFLICT (one) DO UPDATE SET node_id = '{HOLDER}'",
            "COMMIT",
        ]
        what = ["--data-only", f"--table={_plain(table)}"] if there else ["--no-owner", "--no-privileges"]
        with self._started("psql", *_QUIETLY, "--file=-", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as session:
            # What was sent counts only when the program that sends it has come to its end: without COMMIT nothing happens.
            with contextlib.suppress(BrokenPipeError):
                session.send(begin)
                with self._started("pg_restore", *what, "--file=-", path, stdout=subprocess.PIPE) as program:
                    session.take(program)
                    failure = program.failure()
                if not failure:
                    session.send(end)
            refused = session.failure()
        if refused or failure:
            raise RaftError(f"the database refused the restore, and holds what it held before: {refused or failure}")

    def drop(self) -> None:
        """Removes both tables."""
        self._query(f"DROP TABLE IF EXISTS {self._place}, {self._fence}")

    # -- programs

    def _query(self, statement: str) -> str:
        return self._run("psql", *_QUIETLY, "--tuples-only", "--no-align", f"--command={statement}").strip()

    def _run(self, name: str, *arguments: str) -> str:
        with self._started(name, *arguments, stdout=subprocess.PIPE) as program:
            output = str(program.stdout.read().decode("utf-8", "replace"))
            failure = program.failure()
        if failure:
            cure = ". Install PostgreSQL's client programs in the version of the server, or later" if "server version" in failure else ""
            raise RaftError(f"{name} failed: {failure}{cure}")
        return output

    @contextlib.contextmanager
    def _started(self, name: str, *arguments: str, **streams: t.Any) -> t.Iterator[Program]:
        streams = {"stdin": subprocess.DEVNULL, **streams}
        errors = tempfile.TemporaryFile()  # noqa: SIM115  # closed two lines below
        with errors, subprocess.Popen([name, *arguments], env=self._environment, stderr=errors, **streams) as process:
            try:
                yield Program(process, errors)
            finally:
                process.kill()  # nothing stays behind, whatever has happened


_QUIETLY = ("--no-psqlrc", "--no-password", "--quiet", "--set=ON_ERROR_STOP=1")


class Program:
    """A child process whose complaints are kept."""

    def __init__(self, process: subprocess.Popen[bytes], errors: t.IO[bytes]) -> None:
        self.stdin: t.Any = process.stdin
        self.stdout: t.Any = process.stdout
        self._process, self._errors = process, errors

    def send(self, statements: t.Sequence[str]) -> None:
        """SQL for psql."""
        self.stdin.write("".join(f"{statement};\n" for statement in statements).encode())
        self.stdin.flush()

    def take(self, other: Program) -> None:
        """All that C(other) prints, without a setting that databases before version 17 do not know."""
        for line in other.stdout:
            if line != b"SET transaction_timeout = 0;\n":
                self.stdin.write(line)
            if line.startswith(b"COPY "):  # rows from here on
                shutil.copyfileobj(other.stdout, self.stdin)
        self.stdin.flush()

    def failure(self) -> str:
        """Waits for the end; the first complaint when it failed, else empty."""
        if self.stdin is not None:
            with contextlib.suppress(BrokenPipeError):
                self.stdin.close()
        if self._process.wait() == 0:
            return ""
        self._errors.seek(0)
        lines = [line.strip() for line in self._errors.read().decode("utf-8", "replace").splitlines() if line.strip()]
        told = next((line for line in lines if re.search(r"error|fatal", line, re.IGNORECASE)), lines[0] if lines else "no reason given")
        return re.sub(r"^(psql|pg_\w+)(:<stdin>:\d+)?: (error: )?", "", told)


@contextlib.contextmanager
def beside(path: str) -> t.Iterator[str]:
    """A new, empty file (0600) in the directory of C(path), gone afterwards unless C(publish) has named it."""
    directory = os.path.dirname(os.path.abspath(path))
    try:
        fd, partial = tempfile.mkstemp(prefix=".dump-", dir=directory)
        os.close(fd)
    except OSError as exc:
        raise KeyStoreError(f"no file can be created in {directory}: {exc.strerror}") from exc
    try:
        yield partial
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(partial)


def publish(partial: str, path: str) -> None:
    """Gives a complete file its name."""
    try:
        with open(partial, "rb") as stream:
            os.fsync(stream.fileno())
        os.replace(partial, path)
    except OSError as exc:
        raise ArchiveError(f"{path} could not be written: {exc.strerror}") from exc


def _entry(line: bytes) -> tuple[bytes, bytes]:
    """The key of storage and the value in a row of COPY; what is looked for has no character that would be escaped."""
    _parent, path, key, value = line.rstrip(b"\n").split(b"\t")
    return (path + key)[1:], bytes.fromhex(value[3:].decode()) if value.startswith(b"\\\\x") else b""


def _literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def _plain(full: str) -> str:
    """schema."name" -> name, as C(pg_restore --table) wants it."""
    name = re.fullmatch(r'(?:\w+|"(?:[^"]|"")+")\.(.*)', full, re.DOTALL)
    text = name.group(1) if name else full
    return text[1:-1].replace('""', '"') if text[:1] == '"' else text


def _beside(full: str) -> str:
    """The fence's full name, from that of its table."""
    return f'{full[:-1]}_fence"' if full.endswith('"') else f"{full}_fence"
