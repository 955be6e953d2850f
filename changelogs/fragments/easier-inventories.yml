# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - ``holdfast_local_dir`` runs a test cluster on the controller, and gives its servers their directories, addresses and supervisor.
  - >-
    playbooks - an unknown ``holdfast_*`` variable causes a warning that suggests the right name. Only a name that is one typing error away from
    a known one is still refused.
  - playbooks - the error for a denied request names the source of the token, and the policies that the playbook needs.
  - brief - shows the running task during long steps, the text of an error only once, and in check mode the tasks that would change something.
bugfixes:
  - brief - shows the warnings of modules and the differences of loops, and no longer shows failures that a task ignores.
  - playbooks - the next steps for OpenBao and Vault name ``bao`` or ``vault`` instead of ``holdfast``.
