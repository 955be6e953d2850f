# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    migrate - moves a cluster whose clients keep logging in, with ``new-logins`` and ``token-renewals`` in
    ``holdfast_leave_behind``. Other writes are refused before the old cluster stops. The report names the roles whose
    secret IDs have limited uses, and is printed once.
breaking_changes:
  - >-
    migrate, restore - a conversion to or from holdfast now keeps autopilot's ``cleanup_dead_servers``. It was switched
    off without a message, so check it in a cluster that has moved earlier.
  - >-
    migrate, migration_proof - compare all settings below ``sys/``, so a lost one now needs consent.
