#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_dump
short_description: Save or restore the tables of a cluster whose data is in PostgreSQL
version_added: 0.1.0
description:
  - Use this module for clusters with C(ha_storage). Their data is not in Raft, so M(holdfast.raft.raft_snapshot) cannot
    save it.
  - Saves the data table and its fence table to a file with C(pg_dump), or restores such a file. Every file is verified
    in full first.
  - A saved file has mode 0600, and gets its final name only when it is complete. An existing file with the same entries
    is left unchanged. Overwriting a dump of another cluster requires O(force).
  - A file that is not recognised is moved to C(PATH.replaced-TIME), with a warning. The task's own key, token and
    certificate files are refused, even with O(force).
  - A restore first verifies the unseal keys against the file and the current database. It then seals every reachable
    server and backs up the database. It replaces both tables in one transaction, which also stops the previously active
    server from writing. Finally, it unseals the servers. An interrupted restore can be run again.
  - The connection settings are passed to the PostgreSQL programs in environment variables, never as arguments.
author:
  - The holdfast developers (@holdfast)
requirements:
  - pg_dump, pg_restore and psql, in the version of the database or a later one
  - cryptography (to try unseal keys)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._shares
attributes:
  check_mode:
    support: partial
    details: Saving and restoring always report a change. The file, the unseal keys, the token and the database
      connection are checked.
  idempotent:
    support: partial
    details: A restore runs every time. Saving leaves an existing file unchanged if it has the same entries.
options:
  url:
    description:
      - API addresses of all servers of the cluster. Needed with O(state=restored) only.
      - With them, a periodic token is renewed before a dump or a backup is saved.
    required: false
  path:
    description:
      - The dump file, on the host where the module runs. Its directory must exist.
      - Required unless O(state=absent).
    type: path
  state:
    description:
      - V(saved) writes the file, and V(restored) restores it. V(absent) permanently drops both tables.
      - If the tables hold a cluster's data, V(absent) needs that cluster's unseal keys, unless the cluster uses
        auto-unseal.
    type: str
    choices: [saved, restored, absent]
    default: saved
  connection_url:
    description:
      - The database connection string, as in the servers' configuration. Files that it refers to, such as
        C(sslrootcert), must exist on the host where the module runs.
      - Defaults to libpq's environment variables, such as E(PGHOST) and E(PGPASSFILE).
    type: str
  table:
    description: The servers' data table, optionally as C(schema.table). The table of the same name with the suffix
      C(_fence) is included.
    type: str
    default: openbao_kv_store
  force:
    description:
      - With O(state=saved), overwrite the file even if it is a dump of another cluster, or is not recognised.
      - With O(state=restored), restore a dump even if it does not contain this task's token. That token then cannot
        undo the restore.
    type: bool
    default: false
  backup_dir:
    description: With O(state=restored), the directory for the backup of the current data (a new file, mode 0600).
      Defaults to the directory of O(path).
    type: path
  backup_name:
    description: Private. The name for that backup, so that a playbook can show it first.
    type: str
    default: ""
    version_added: 0.6.0
  allow_ephemeral:
    description: Allow saving a dump to a path that is not mounted into the AWX execution environment. The dump is lost
      when the job ends.
    type: bool
    default: false
  wait_timeout:
    description: The maximum total time, in seconds, to seal the servers, restore the data, unseal them and wait until
      they serve requests.
    type: int
    default: 300
seealso:
  - module: holdfast.raft.raft_snapshot
"""

EXAMPLES = r"""
- name: Save both tables
  holdfast.raft.raft_dump:
    connection_url: "{{ holdfast_postgresql_url }}"
    path: /var/backups/holdfast/monday.dump
  run_once: true
  delegate_to: localhost

- name: Restore them
  holdfast.raft.raft_dump:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    shares_file: ~/.holdfast/init.json
    connection_url: "{{ holdfast_postgresql_url }}"
    path: /var/backups/holdfast/monday.dump
    state: restored
  run_once: true
  delegate_to: localhost

- name: Save a table with a custom name
  holdfast.raft.raft_dump:
    connection_url: "{{ holdfast_postgresql_url }}"
    table: vault.kv
    path: /var/backups/holdfast/vault.dump
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
entries:
  description: How many entries the file holds.
  returned: when the file was written or read
  type: int
  sample: 214
sha256:
  description: The SHA-256 hash of the entries in the file.
  returned: when the file was written or read
  type: str
  sample: 9f2c7a0c5b1f4e0fd0b7a6b3c2d1e0f9a8b7c6d5e4f3a2b1c0d9e8f7a6b5c4d3
undone_revocations:
  description: The serial numbers of the certificates that are no longer revoked after the restore, by PKI mount.
  returned: when O(state=restored)
  type: dict
  sample: {pki/: ["3f:0a:91:c2"]}
  version_added: 0.4.0
backup_file:
  description: The backup of the data from before the restore. Empty if there was no data.
  returned: when restored
  type: str
  sample: /var/backups/holdfast/before-restore-20261126T061736Z.dump
unsealed:
  description: The servers that were unsealed with the restored data. Empty if no cluster uses the database yet.
  returned: when restored
  type: list
  elements: str
  sample: [https://10.0.0.1:8200]
"""

import contextlib
import os
import time
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import ephemeral, overrides
from ..module_utils._base.errors import ArchiveError, KeyStoreError, RaftError, Refused, Unreachable
from ..module_utils._cluster import module_base
from ..module_utils._cluster import token as api_token
from ..module_utils._cluster.session import Cluster
from ..module_utils._cluster.snapshot import overwriting
from ..module_utils._cluster.snapshot.metadata import SnapshotContents
from ..module_utils._cluster.snapshot.pg_restore import Restore
from ..module_utils._cluster.snapshot.postgres import Database, Dump
from ..module_utils._cluster.snapshot.saving import check_writable, keep, publish, temporary_file_for


def as_dict(dump: Dump | None) -> dict[str, object]:
    return {"entries": dump.entries, "sha256": dump.sha256} if dump else {}


def existing_dump(database: Database, path: str, contents: SnapshotContents) -> Dump | None:
    """Return the dump at `path`, or None if it is missing or invalid."""
    try:
        return database.read(path, contents) if os.path.exists(path) else None
    except ArchiveError:
        return None


def renew_token(module: AnsibleModule, urls: t.Sequence[str]) -> None:
    """Renew a periodic token before a dump, if possible. A database can be dumped while its servers are down."""
    if urls:
        with contextlib.suppress(RaftError):
            api_token.renew(Cluster(urls, module_base.settings_of(module, needs_token=False)).leader())


def saved(module: AnsibleModule, database: Database) -> dict[str, object]:
    path = module.params["path"]
    overwriting.check_target(path)
    overwriting.check_credentials(path, module.params)
    ephemeral.check(path, module.params["allow_ephemeral"])
    before = SnapshotContents(path)
    after = SnapshotContents(path)
    if database.tables() is None:
        raise RaftError(f"the database has no table {database.table}: there is nothing to save")
    if module.check_mode:
        check_writable(os.path.dirname(os.path.abspath(path)))
        old = existing_dump(database, path, before)
        if old is None and not module.params["force"]:
            overwriting.predict_move(path)
        return {"changed": True, "diff": {"before": as_dict(old), "after": {"sha256": "that of the database"}}}
    renew_token(module, module.params["url"])
    with temporary_file_for(path) as partial:
        began_at = time.time()
        new = database.save(partial.name, after)
        with overwriting.locking_directory_of(path):
            old = existing_dump(database, path, before)  # Another task may have saved it meanwhile.
            if old and before.origin == after.origin and began_at < os.path.getmtime(path) <= time.time():
                new = old  # That task began later, so its dump is newer.
            changed = old is None or old.sha256 != new.sha256
            if changed:
                overwriting.protect(path, before if old else None, after, module.params["force"])
                with contextlib.suppress(OSError):  # Some file systems refuse this.
                    os.utime(partial.name, (began_at, began_at))  # A dump has the state of its beginning.
                publish(partial.name, path)
            else:
                keep(path)
    return {"changed": changed, "diff": {"before": as_dict(old), "after": as_dict(new)}, **as_dict(new)}


def restored(module: AnsibleModule, database: Database) -> dict[str, object]:
    params = module.params
    job = Restore(
        database=database,
        path=params["path"],
        urls=params["url"],
        settings=module_base.settings_of(module, needs_token=False),
        shares=module_base.shares_of(module),
        waiter=module_base.waiter_of(module),
    )
    dump = job.examine()
    module_base.mask(module, job.shares)
    if job.unsealed:
        # A dump has no timestamp, but it is at least as old as its file.
        with overrides.checking(overrides.NEWER_TOKEN, params["force"]), contextlib.suppress(Unreachable):
            leader = Cluster([node.url for node in job.unsealed], job.settings).leader()
            api_token.check_survives_restore(leader, params["path"], int(os.path.getmtime(params["path"])))
    for url in job.silent:
        module.warn(
            f"{url} does not respond, so it was not sealed; after the restore, the database rejects its writes unless "
            "it is elected leader again"
        )
    directory = params["backup_dir"] or os.path.dirname(os.path.abspath(params["path"]))
    ephemeral.check(directory, params["allow_ephemeral"])
    check_writable(directory)
    job.keep_present(directory, keep=False)
    if job.claimed and len(job.silent) == len(job.nodes):
        raise Unreachable(
            f"no server responds ({job.nodes[0].error}), though the database holds the data of a cluster; nothing was "
            "changed. Start the servers (playbook build), or name the right addresses and CA"
        )
    if module.check_mode:
        for warning in job.losses.warnings:
            module.warn(warning)
    else:
        perform(module, job, dump, directory)
    diff = {"before": {"state": "that of the database"}, "after": as_dict(dump)}

    return {
        "changed": True,
        "diff": diff,
        "backup_file": job.backup_file,
        "unsealed": job.served,
        "undone_revocations": job.losses.revocations,
        **as_dict(dump),
    }


def perform(module: AnsibleModule, job: Restore, dump: Dump, backup_dir: str) -> None:
    """Seal the servers, replace the tables, and bring the servers back. Any error names the backup."""
    renew_token(module, [node.url for node in job.unsealed])
    try:
        job.seal()
        # The backup follows the sealing, so that it includes every acknowledged write.
        job.keep_present(backup_dir, name=module.params["backup_name"])
        try:
            job.replace(dump)
        except RaftError:  # the tables are unchanged, so the servers can resume with them
            with contextlib.suppress(RaftError):
                job.finish()
            raise
        for warning in job.losses.warnings:
            module.warn(warning)
        job.finish()
    except RaftError as exc:
        backup_note = f". The state before the restore is in {job.backup_file}" if job.backup_file else ""
        raise RaftError(f"{exc}{backup_note}. Run the same again when the cause is removed", **exc.details) from exc


def prove_ownership(module: AnsibleModule, database: Database) -> None:
    """Raise Refused if the database holds a cluster's data and the given unseal keys do not decrypt it."""
    present = database.contents()
    if not present.provable:
        return
    try:
        present.prove(module_base.shares_of(module))
    except (KeyStoreError, Refused):
        raise Refused(
            f"the unseal keys given do not open the data in the table {database.table}, which may belong to another "
            "cluster; nothing was removed. Check connection_url and table, and give the unseal keys of the cluster "
            f"that you want to remove (shares_file). If they are lost, remove {database.table} and "
            f"{database.table}_fence with DROP TABLE"
        ) from None


def absent(module: AnsibleModule, database: Database) -> dict[str, object]:
    has_tables = database.tables() is not None
    if has_tables:
        prove_ownership(module, database)
        if not module.check_mode:
            database.drop()
    return module_base.changes({"tables": has_tables}, {"tables": False})


def run(module: AnsibleModule) -> dict[str, object]:
    database = Database(module.params["connection_url"] or "", module.params["table"])
    module_base.mask(module, database.secrets)
    actions = {"saved": saved, "restored": restored, "absent": absent}
    action = actions[module.params["state"]]
    return action(module, database)


def main() -> None:
    options: module_base.Spec = {
        "url": {**module_base.connection()["url"], "required": False},
        **module_base.shares(),
        "path": {"type": "path"},
        "state": {"type": "str", "choices": ["saved", "restored", "absent"], "default": "saved"},
        "connection_url": {"type": "str", "no_log": True},
        "table": {"type": "str", "default": "openbao_kv_store"},
        "force": {"type": "bool", "default": False},
        "backup_dir": {"type": "path"},
        "backup_name": {"type": "str", "default": ""},
        "allow_ephemeral": {"type": "bool", "default": False},
        "wait_timeout": {"type": "int", "default": 300},
    }
    module = module_base.api_module(
        options, required_if=[("state", "saved", ["path"]), ("state", "restored", ["path", "url"])]
    )
    module_base.run(module, run)


if __name__ == "__main__":
    main()
