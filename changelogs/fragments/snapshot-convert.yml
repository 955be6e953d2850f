# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - server - ``holdfast operator raft snapshot convert`` converts snapshots between holdfast, OpenBao and Vault.
