# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - >-
    recover_secrets - a deleted secret is left alone if the cluster still has a version that is newer than the snapshot.
    The run used to make the older value current. Use the ``kv undelete`` or ``kv rollback`` command from the report, or
    set ``holdfast_items_overwrite=true`` for the old result.
  - >-
    recover_secrets - versions keep their numbers instead of being numbered from 1, and a deleted version is undeleted
    instead of copied. Add ``update`` on the mount's ``destroy/`` and ``undelete/`` paths and ``read`` on its ``config``
    to the token's policy. The old policy still works, but leaves skipped versions empty instead of destroyed.
bugfixes:
  - >-
    recover_secrets - without ``holdfast_items_overwrite``, a write no longer removes versions through ``max_versions``.
    A token that may not update the secret's metadata leaves such a secret alone.
  - >-
    recover_secrets - a name that ends with a space is recovered on OpenBao and Vault. A secret that cannot be read or
    written no longer stops the others. It is reported as ``failed``, and the run fails at its end.
  - >-
    recover_secrets - the report points to older snapshots for each item that may be incomplete, and the search goes
    past a secret that has only metadata. ``--check`` names the version numbers that would change.
