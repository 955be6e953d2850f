# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - a run that changes a cluster ends with its changes, such as ``joined n4, n5``, and then the cluster's
    state. In check mode, these lines begin with ``would have``.
  - playbooks - a reminder to back up a file appears only if that file is new or has changed, and until a run that shows
    it has succeeded. The file ``backup-reminders`` in the cluster's directory records that, and holds no secret.
  - seal, unseal - name the servers that were sealed or unsealed, and those that were so already.
bugfixes:
  - rotate_certificates - ``ca_begin`` reminds you to back up the next CA's key.
