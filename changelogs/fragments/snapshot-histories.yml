# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - recover_quorum, rebuild, restore - a quorum recovery, a rebuild or the restore of another cluster's snapshot starts
    a new history, and later snapshots are named ``NAME-ID-HISTORY-TIME.snap``. The old side of a recovery could delete
    the recovered side's snapshots, and ``latest`` could restore the old side. No ``keep`` deletes an old history, so
    remove it yourself. Older versions of the collection do not see the new names. Other clusters keep their names.
  - rebuild, drill, recover_secrets - the controller's snapshots from before an upgrade or an adoption now count for the
    newest one. ``rebuild`` silently took an older one. It also names newer files that it does not take, such as the
    backup of a restore.
minor_changes:
  - restore, rebuild, drill - ``holdfast_restore_from`` and ``holdfast_drill_from`` accept the ID of a history.
  - build, adopt - the summary lists the certificates that exist only on the hosts for backup, and ``rebuild --check``
    fails if a new host lacks them.
bugfixes:
  - snapshot_schedule - snapshots in a directory are synced to disk before their checksum is written and before older
    ones are deleted. An empty checksum file no longer marks a snapshot as complete.
  - rebuild - find the controller's snapshots of a cluster whose name has a space or another special character.
  - rebuild - a successful run no longer warns about the token and the keys, and shows the cluster once.
  - recover_secrets - the record of an unfinished run is synced to disk.
