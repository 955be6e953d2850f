# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - status - it could succeed although files of an installed program were empty, truncated or missing. It now compares
    them with what was installed, and fails if they differ. Run ``build``, which replaces them without a restart. This
    also undoes changes that you have made to those files yourself.
bugfixes:
  - playbooks - a power cut on the controller soon after ``decommission``, ``clean``, ``restore`` or a rotation of the
    seal key could leave the only copy of the old keys empty. Keys, their directories and generated passwords are now
    synced before anything that they replace is deleted.
  - holdfast_node - a power cut soon after an installation could leave a program whose files were empty, but which
    counted as complete. Programs, backups of the configuration and the links that enable units are now synced.
  - holdfast_node - ``build`` repairs a damaged program of holdfast, OpenBao or Vault, and a damaged archive in the
    controller's cache. The file ``.complete`` no longer has to be deleted by hand.
minor_changes:
  - on_controller - the option ``copy`` is obsolete, and gives a warning. It and ``file`` now sync what they change.
