# SPDX-License-Identifier: GPL-3.0-or-later
---
deprecated_features:
  - raft_certificate - the module is deprecated in favour of ``holdfast_pki``. It prints a warning, and keeps working in every later version.
  - filters argv, conflicts, ephemeral, options and survey - these are deprecated, because no playbook uses
    them. They print a warning, and keep working in every later version. The removal date 9999-12-31 is only a placeholder.
minor_changes:
  - cluster_plan, on_controller, raft_preflight, snapshot_fetch, snapshot_token, migration_step, migration_convert, migration_target - the
    documentation marks these modules as internal steps of the playbooks. They work as before.
  - documentation - there are new pages on load balancers, KV versions and changing a server's address. The index of pages and the list of
    modules have moved from the README to ``docs/README.md``.
bugfixes:
  - status - the remedy for a cluster that has lost all its data led to a procedure that failed on OpenBao and Vault. It now names
    "Rebuild a lost cluster" in ``docs/backup-and-restore.md``, which works for all three products.
  - documentation - the table of variables now lists every playbook that reads ``holdfast_release``, ``holdfast_release_checksum``,
    ``holdfast_seal`` and ``holdfast_extras``.
