# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - migrate, migration_check, migration_proof - a move that used to succeed now stops if the new product drops a setting that is not at its
    default, such as ``rotation_schedule``, ``jwks_pairs`` or ``alias_metadata``. Change the setting, or add the name from the report to
    ``holdfast_leave_behind``. ``fields_not_compared`` now lists only these accepted names. Finish an interrupted move before you update the
    collection, or it may go back.
  - migrate - each user or role that a conversion leaves out must be accepted in ``holdfast_leave_behind``, as ``PATH:missing``.
minor_changes:
  - migrate - the move is first tried on a copy in a sandbox on the first new host, where the package ``bubblewrap`` is installed if
    necessary. One run with ``--check`` gives all reasons against the move.
  - migrate - Vault's own mount ``agent-registry/`` needs no consent.
  - migrate - going back names the static roles whose passwords the new cluster has changed.
bugfixes:
  - migrate - a transit key of a type that OpenBao reads differently is named before the old cluster stops.
  - migrate - the snapshots that the new cluster stored while it was empty no longer make ``latest`` ambiguous.
  - migration_proof - a token whose policies have more than 1,000 rules no longer fails the proof on OpenBao.
  - drill - a server in the sandbox that hangs while it stops is killed.
security_fixes:
  - migrate - the old hosts' tokens for scheduled snapshots are revoked in the new cluster.
