# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks, holdfast_node - the new variable ``holdfast_override`` names single checks to override. Errors advise it
    instead of ``holdfast_force``, which still overrides all of them. A run warns of each check that it has overridden.
  - raft_snapshot - the new option ``allow_newer_token`` overrides only the check of the token.
security_fixes:
  - The manual's response to a leak set ``holdfast_force``, which also skips the test of the seal before a restart.
    Replace it in your own procedures with ``holdfast_override=young_certificates``.
