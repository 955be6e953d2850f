# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - migrate playbook - moves a cluster between Vault, OpenBao and holdfast, compares the result, and goes back on any difference. AWX gets a workflow
    with an approval step. Entities, groups, and JWT, OIDC and Kubernetes logins move in every direction. The old cluster may run holdfast 0.2.0.
  - raft_snapshot - the options ``convert`` and ``leave_behind`` restore another product's snapshot. The playbook ``restore`` has them as
    ``holdfast_convert`` and ``holdfast_leave_behind``.
