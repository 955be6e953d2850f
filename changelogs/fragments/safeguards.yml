# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - >-
    playbooks - ``configure``, ``policies``, ``recover_secrets`` and ``snapshot_schedule`` wait for another run that
    changes the cluster. A running ``restore`` could undo their changes. ``upgrade`` and ``decommission`` wait before
    they save their snapshot. Your own playbooks that can run at once must import them for several clusters in the same
    order.
  - >-
    playbooks - ``build``, ``grow``, ``rotate_certificates``, ``rolling_restart`` and ``rekey`` save a snapshot before
    they change the servers' version, and report both versions. If they cannot save it, they warn and go on.
