# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - migrate - with auto-unseal, restart the new OpenBao or Vault server after the restore. It could keep its old keys
    for the cluster port, so that no other server could join it.
