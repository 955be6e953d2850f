# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - >-
    adopt - the inventory has a group for the cluster's retired hosts, which shares the cluster's variables. So do the
    inventories of the manual and the examples. A host that moved to ``holdfast_retired`` lost its login and its paths,
    and was not wiped. With an older inventory, leave the host in its group, and name it in ``holdfast_remove``.
