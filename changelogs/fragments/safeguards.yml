# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - >-
    playbooks - ``configure``, ``policies``, ``recover_secrets`` and ``snapshot_schedule`` wait for another run that
    changes the cluster. A running ``restore`` could undo their changes. ``upgrade`` and ``decommission`` wait before
    they save their snapshot.
breaking_changes:
  - >-
    playbooks - ``build``, ``grow``, ``rotate_certificates``, ``rolling_restart`` and ``rekey`` save a snapshot before
    they change the servers' version, and report both versions. If they cannot save it, they warn and go on. Give their
    token the policy ``holdfast-snapshot`` for such a run.
