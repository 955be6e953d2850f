# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - >-
    drill, recover_secrets, migrate, raft_drill - the unseal or recovery keys, static seal keys, seal and storage
    credentials, and a snapshot from the controller passed through ``become`` readably. They no longer do. If you ran
    one of these with an earlier version, check whether sudo on its host had ``log_input`` or ``log_stdin``. If so,
    search the input logs in ``/var/log/sudo-io`` and their central copies for ``"shares":``, with ``zgrep -ral``. Treat
    a match as a leak of the keys and of all secrets in the snapshot. Follow "Unseal keys or the seal key" in
    ``docs/operate/leaks.md``, replace the credentials in ``holdfast_seal`` and ``holdfast_snapshot_schedule``, and
    delete those logs. ``docs/reference/security.md`` lists what sudo can still record, and how to avoid that.
bugfixes:
  - >-
    drill, recover_secrets, migrate, raft_drill - the sandbox works with sudo's ``requiretty``, which gave a good
    snapshot the verdict ``failed``. If ``become`` cannot start the sandbox's program, the verdict is ``refused``.
minor_changes:
  - API modules - warn if keys in a task's arguments pass through ``become``, or go to another host.
