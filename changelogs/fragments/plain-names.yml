# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - collection, node - help texts, task names and many messages are reworded in the terms of Vault and OpenBao.
  - holdfast_node - the option ``rollback`` and the variable ``holdfast_node_rollback`` are new names for ``way_back`` and
    ``holdfast_node_way_back``, which still work.
bugfixes:
  - holdfast_node - variables of other collections, such as ``node_user`` or ``pki_dir``, no longer cause a failure.
  - holdfast_node - removal no longer follows another user's symbolic link in a world-writable directory.
