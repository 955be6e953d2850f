# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - configure - the new playbook applies ``holdfast_config``, a list of mounts, policies, roles, users and other API objects, with the new module
    ``api_objects``. ``build`` applies it too, and AWX gets a job template for it.
bugfixes:
  - raft_snapshot - a server that seals itself a second time during the restore of another cluster's snapshot is unsealed again.
