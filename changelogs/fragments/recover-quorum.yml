# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - recover_quorum - the new playbook recovers a holdfast, OpenBao or Vault cluster from quorum loss, with the data of the survivor that has
    the most up-to-date log. AWX gets a workflow for it with an approval step.
  - holdfast_node - the new ``state=configured`` installs and configures a server without starting it.
