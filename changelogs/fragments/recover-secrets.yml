# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - recover_secrets - the new playbook copies deleted KV secrets, folders, KV mounts and policies from a snapshot into the running cluster.
    AWX has the templates ``recover secrets`` and ``compare secrets``.
bugfixes:
  - drill - the temporary Vault server no longer runs autopilot, which could deadlock during the restore.
