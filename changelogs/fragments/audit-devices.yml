# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - holdfast_audit - a device with ``declare`` set to ``false`` gets its directory and log rotation, but no block in the configuration.
    This keeps a device that was enabled through the API, as after a move from Vault to OpenBao.
  - restore - warns that settings of another product's snapshot can be dropped, and points to ``migrate``.
bugfixes:
  - build - refuses an audit device with which OpenBao would start but could not become the leader, such as one whose path belongs to a
    device that was enabled through the API. The restarts used to leave the cluster without a leader.
  - holdfast_audit - a file device that names its file with the option ``path`` gets its directory, write access in the unit and log
    rotation too. Under systemd, such servers restart once.
  - migrate - refuses, before the old cluster stops, audit devices that conflict with the new cluster's or that it would lose, and logs
    that the new servers cannot write.
  - restore - refuses a snapshot whose audit devices would keep OpenBao from electing a leader, if the available keys decrypt them.
    Otherwise the timeout names the likely cause.
breaking_changes:
  - build - while an OpenBao cluster has no leader, a new or changed audit device needs ``holdfast_force=true``, because it cannot be
    compared with the enabled devices.
