# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - drill - the new playbook and the module ``raft_drill`` restore the newest snapshot in a sandbox, read every KV secret, and rehearse a
    pending upgrade. In AWX, the drill runs every night and before the approval in the upgrade workflow.
security_fixes:
  - docs - do not test a restore under ``unshare -n``, as the manual advised. A server there still reaches the host's Unix sockets and
    audit log, and can revoke leases in a local database. Run the playbook ``drill`` instead.
