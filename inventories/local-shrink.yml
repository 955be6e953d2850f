# SPDX-License-Identifier: GPL-3.0-or-later
# The two nodes that `make shrink` removes. Use it together with local.yml, which has their variables.
---
holdfast_retired:
  hosts:
    n4: {node_number: 3}
    n5: {node_number: 4}
