# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - status, raft_info - ask each holdfast server to verify its Raft files, and report ``damaged_files`` and
    ``files_repaired``. Run ``policies`` to give ``holdfast-status`` and ``holdfast-members`` that permission.
  - raft_gate - lets a holdfast server verify and repair its files before a restart. The new options ``verify_files``
    and ``allow_damage`` control that.
breaking_changes:
  - raft_gate, and every playbook that restarts a serving server - refuse the restart if a holdfast server cannot repair
    or verify its files, and no healthy member has the data. The restart discarded the only good copy. Save a snapshot,
    and remove the cause. ``holdfast_override=damaged_files`` or ``allow_damage`` overrides the refusal.
  - status - fails while a holdfast server has damaged files that it cannot repair. It called such a cluster healthy.
bugfixes:
  - status - recognises damaged data also if the server wrongly calls itself the only voter. If no other server has the
    data, it advises ``rebuild``.
