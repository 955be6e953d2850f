# SPDX-License-Identifier: Apache-2.0
"""The SQL statements, and the mapping from storage keys to rows.

The columns are OpenBao's, so that a dump can be moved in either direction. The key "a/b/c" becomes parent_path "/a/",
path "/a/b/" and key "c". Concatenating path and key gives the storage key with a leading "/".
"""

from __future__ import annotations

from holdfast.storage.postgresql.settings import LONGEST_SUFFIX, NAME

# suffixes of the tables and indexes made for one table
_RELATION_SUFFIXES = ("", "_fence", "_pkey", "_idx", "_full", "_fence_pkey")
COUNTER_DIGITS = 12  # length of the counter at the end of the fence holder's name
LONGEST_KEY = 2_600  # bytes; an index row is limited to 2,704, including up to 20 of overhead


def row_of(key: str) -> tuple[str, str, str]:
    """Return the (parent_path, path, key) columns for a storage key."""
    folders, slash, name = key.rpartition("/")
    if not slash:
        return "", "/", name
    above, between, _ = folders.rpartition("/")
    return f"/{above}/" if between else "/", f"/{folders}/", name


def quoted(name: str) -> str:
    """Return `name` as a quoted SQL identifier."""
    return '"' + name.replace('"', '""') + '"'


def named(table: str) -> tuple[str, str]:
    """Split "schema.table" into the quoted schema with its dot ("" if absent) and the table name.

    Raises ValueError for an invalid name.
    """
    schema, dot, name = table.rpartition(".")
    if not name or (dot and not schema):
        raise ValueError(f'"{table}" is not the name of a table; write it as table or schema.table')
    if "\0" in table or "%" in table:
        raise ValueError(f'"{table}" contains a character that is not allowed in a table name')
    if max(len((name + LONGEST_SUFFIX).encode()), len(schema.encode())) > NAME:
        raise ValueError(f'"{table}" is too long: a name has at most {NAME - len(LONGEST_SUFFIX)} bytes')
    return quoted(schema) + "." if dot else "", name


def names_collide(table: str, ha_table: str) -> bool:
    """Return whether `ha_table` has the same name as `table`, or as an index or fence table that is created for it.

    Raises ValueError for an invalid name.
    """
    (schema, name), (ha_schema, ha_name) = named(table), named(ha_table)
    public = quoted("public") + "."
    return (schema or public) == (ha_schema or public) and ha_name in {name + suffix for suffix in _RELATION_SUFFIXES}


class Statements:
    """The SQL statements for `table` and the optional `ha_table`, each of which may be "schema.table".

    `tables` maps the configured names to their quoted SQL names, and `create` holds the statements that create them.
    Raises ValueError for an invalid name.
    """

    def __init__(self, table: str, ha_table: str = "") -> None:
        place, name = named(table)
        entries, fence = place + quoted(name), place + quoted(name + "_fence")
        self.table = table
        self.tables = {table: entries, f"{table}_fence": fence}
        self.create: tuple[str, ...] = (
            f'CREATE TABLE IF NOT EXISTS {entries} (parent_path text COLLATE "C" NOT NULL, path text COLLATE "C", '
            f'key text COLLATE "C", value bytea, CONSTRAINT {quoted(name + "_pkey")} PRIMARY KEY (path, key))',
            f"CREATE INDEX IF NOT EXISTS {quoted(name + '_idx')} ON {entries} (parent_path)",
            f"CREATE INDEX IF NOT EXISTS {quoted(name + '_full')} ON {entries} ((path || key))",
            f"CREATE TABLE IF NOT EXISTS {fence} (one boolean PRIMARY KEY DEFAULT true CHECK (one), "
            "cluster_id text NOT NULL, term bigint NOT NULL, node_id text NOT NULL)",
        )
        if ha_table:
            self.locks = LockStatements(ha_table, fence)
            self.tables[ha_table] = self.locks.table
            self.create += (self.locks.create,)
        self.claim = (
            f"INSERT INTO {fence} AS f (cluster_id, term, node_id) VALUES ('', 1, %s) "
            "ON CONFLICT (one) DO UPDATE SET term = f.term + 1, node_id = excluded.node_id WHERE f.cluster_id = '' "
            "RETURNING term"
        )
        # Reserves the table for a Raft cluster that is about to be formed. Only one of several succeeds.
        self.reserve = (
            f"INSERT INTO {fence} AS f (cluster_id, term, node_id) VALUES (%s, 0, %s) ON CONFLICT (one) DO UPDATE "
            "SET cluster_id = excluded.cluster_id, term = 0, node_id = excluded.node_id WHERE f.cluster_id = '' "
            "RETURNING term"
        )
        self.give_back = f"UPDATE {fence} SET cluster_id = '' WHERE cluster_id = %s RETURNING term"
        process = f"left({{0}}.node_id, -{COUNTER_DIGITS})"
        # Within one Raft cluster the highest term wins. If no cluster owns the fence (''), any claim wins.
        self.claim_term = (
            f"INSERT INTO {fence} AS f (cluster_id, term, node_id) VALUES (%s, %s, %s) ON CONFLICT (one) DO UPDATE SET "
            "cluster_id = excluded.cluster_id, term = excluded.term, node_id = excluded.node_id WHERE f.cluster_id = "
            "'' OR (f.cluster_id = excluded.cluster_id AND (f.term < excluded.term OR (f.term = excluded.term AND "
            f"(f.node_id = '' OR {process.format('f')} = {process.format('excluded')})))) RETURNING term"
        )
        self.claim_again = (
            f"UPDATE {fence} SET node_id = %(name)s WHERE term = %(term)s AND starts_with(node_id, %(process)s) "
            'AND node_id COLLATE "C" >= %(known)s AND node_id COLLATE "C" < %(name)s RETURNING term'
        )
        self.holder = f"SELECT term, node_id, cluster_id FROM {fence}"
        self.any_fence = f"SELECT EXISTS (SELECT 1 FROM {fence})"
        self.any_entry = f"SELECT EXISTS (SELECT 1 FROM {entries})"
        self.get = f"SELECT value FROM {entries} WHERE path = %s AND key = %s"
        self.get_many = (
            f"SELECT substr(path || key, 2), value FROM {entries} "
            "JOIN unnest(%s::text[], %s::text[]) AS wanted (path, key) USING (path, key)"
        )
        full = "(path || key)"
        self.keys = (
            f"SELECT substr(path || key, 2) FROM {entries} WHERE {full} >= %(low)s AND {full} > %(after)s "
            f"AND (%(end)s::text IS NULL OR {full} < %(end)s) ORDER BY {full} LIMIT %(limit)s"
        )
        self.occupied = (
            "SELECT low FROM unnest(%s::text[], %s::text[]) AS wanted (low, high), "
            f"LATERAL (SELECT 1 FROM {entries} WHERE {full} >= low AND {full} < high ORDER BY {full} LIMIT 1) AS first"
        )
        self.names = f"SELECT key FROM {entries} WHERE path = %(base)s AND key > %(after)s ORDER BY key LIMIT %(limit)s"
        # One index lookup per folder, regardless of how many keys it contains.
        first = "split_part(substr({0}.path, length(%(base)s) + 1), '/', 1)"
        self.folders = (
            f"WITH RECURSIVE f (path) AS ((SELECT path FROM {entries} WHERE path > %(base)s AND path >= %(low)s "
            f"AND path < %(end)s ORDER BY path LIMIT 1) UNION ALL SELECT (SELECT e.path FROM {entries} AS e "
            f"WHERE e.path >= %(base)s || {first.format('f')} || '0' AND e.path < %(end)s ORDER BY e.path LIMIT 1) "
            f"FROM f WHERE f.path IS NOT NULL) SELECT {first.format('f')} || '/' FROM f WHERE path IS NOT NULL "
            "LIMIT %(limit)s"
        )
        # A single statement without an explicit transaction, so that a paused process holds no lock. It also advances
        # the counter in the holder's name, so that the fence shows how much was written.
        self.write = (
            f"WITH fence AS (UPDATE {fence} SET node_id = %s WHERE term = %s AND node_id = %s RETURNING 1), "
            f"gone AS (DELETE FROM {entries} AS e USING unnest(%s::text[], %s::text[]) AS d (path, key) "
            "WHERE e.path = d.path AND e.key = d.key AND EXISTS (SELECT 1 FROM fence)), "
            f"put AS (INSERT INTO {entries} (parent_path, path, key, value) "
            "SELECT * FROM unnest(%s::text[], %s::text[], %s::text[], %s::bytea[]) WHERE EXISTS (SELECT 1 FROM fence) "
            "ON CONFLICT (path, key) DO UPDATE SET parent_path = excluded.parent_path, value = excluded.value) "
            "SELECT count(*) FROM fence"
        )


class LockStatements:
    """The SQL statements for OpenBao's lock table `ha_table`. `fence` is the quoted name of the fence table.

    All times come from the database's clock. Taking the lock increments the fence's term in the same statement, so the
    previous holder can no longer write.
    """

    def __init__(self, ha_table: str, fence: str) -> None:
        place, name = named(ha_table)
        self.table = locks = place + quoted(name)
        self.create = (
            f'CREATE TABLE IF NOT EXISTS {locks} (ha_key text COLLATE "C" PRIMARY KEY, '
            'ha_identity text COLLATE "C" NOT NULL, ha_value text COLLATE "C", valid_until timestamptz NOT NULL)'
        )
        # No lock lasts a minute. A later expiry dates from before the database's clock was set back.
        held = "l.valid_until BETWEEN now() AND now() + interval '1 minute'"
        self.look = (
            f"SELECT l.ha_identity, l.ha_value, coalesce({held}, false), f.cluster_id, f.term "
            f"FROM (SELECT 1) AS one LEFT JOIN {locks} AS l ON l.ha_key = %(key)s LEFT JOIN {fence} AS f ON true"
        )
        until = "now() + make_interval(secs => %(time)s)"
        self.take = (
            f"WITH lock AS (INSERT INTO {locks} AS l (ha_key, ha_identity, ha_value, valid_until) "
            f"VALUES (%(key)s, %(identity)s, %(value)s, {until}) "
            "ON CONFLICT (ha_key) DO UPDATE SET ha_identity = excluded.ha_identity, ha_value = excluded.ha_value, "
            f"valid_until = excluded.valid_until WHERE NOT ({held}) OR l.ha_identity = excluded.ha_identity "
            f"RETURNING 1) INSERT INTO {fence} AS f (cluster_id, term, node_id) SELECT %(group)s, 1, '' FROM lock "
            "ON CONFLICT (one) DO UPDATE SET cluster_id = excluded.cluster_id, term = f.term + 1, node_id = '' "
            "WHERE f.cluster_id IN ('', excluded.cluster_id) RETURNING term"
        )
        own = "WHERE ha_key = %(key)s AND ha_identity = %(identity)s"
        self.renew = f"UPDATE {locks} SET valid_until = {until} {own}"
        self.release = f"DELETE FROM {locks} {own}"
