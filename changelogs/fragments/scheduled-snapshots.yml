# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - snapshot_schedule - the new playbook installs a systemd timer that stores snapshots in a directory or at any rclone remote, as set in
    ``holdfast_snapshot_schedule``. ``build`` installs it too.
  - restore - ``holdfast_restore_from`` restores a scheduled snapshot straight from its target, by name, by cluster ID or as ``latest``.
  - status - fails when the newest scheduled snapshot is older than twice the interval. Run the playbook ``policies`` to let
    ``holdfast-status`` read the job's record. Prometheus has the new alert ``HoldfastSnapshotOverdue``.
