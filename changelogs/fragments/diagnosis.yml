# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - status - names the cause of each fault, and prints the commands that repair it. The next steps of all playbooks come from the same rules.
  - raft_info - returns ``findings`` and ``not_checked``. The new module ``raft_host_info`` reads disk space, limits and logs on a host.
  - policies - ``holdfast-status`` may also read ``sys/metrics``. With the older policy, those checks are reported as not checked.
bugfixes:
  - >-
    status and raft_info - no longer report a healthy cluster if a member gets no log, a disk is full, one of three servers has no vote, versions
    or clocks differ, or a certificate expires within 14 days. For short-lived certificates, lower ``holdfast_certificate_days``.
  - raft_info - a sealed OpenBao or Vault server no longer counts towards ``failure_tolerance``.
  - shrink - updates the file of shell variables, which could name the removed host.
  - raft_snapshot - waits for a restore of another cluster's snapshot that OpenBao or Vault starts late, and then unseals the servers.
