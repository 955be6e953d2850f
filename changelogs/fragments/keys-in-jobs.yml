# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - AWX jobs with the same ``holdfast_home`` wait for each other.
  - renew_certificates - this new playbook renews certificates that expire soon, and changes nothing else.
breaking_changes:
  - playbooks - ``holdfast_allow_ephemeral`` no longer lets an AWX job give an existing cluster keys that are lost with the job. If you set
    it because a mount was not detected, list that directory in ``holdfast_persistent_paths``.
  - playbooks - an AWX job refuses a ``holdfast_home`` that belongs to another cluster, or that is empty although the cluster has been
    built. To begin with an empty one, set ``holdfast_adopt_home`` for one job.
  - playbooks - an AWX job refuses to apply a secret that a lookup has generated inside its container. Let the lookup write below
    ``holdfast_home``.
