# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - snapshot_schedule - the new playbook installs a systemd timer that stores snapshots in a directory or at any rclone remote, as set in
    ``holdfast_snapshot_schedule``. ``build`` installs it too.
