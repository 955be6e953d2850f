# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - migration_check, migration_canaries, migration_proof - new modules that report what a move between Vault, OpenBao and holdfast would
    break, and compare both clusters through their APIs afterwards.
