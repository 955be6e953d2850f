# SPDX-License-Identifier: GPL-3.0-or-later
# The two nodes that `make shrink` removes. Use it together with local.yml, which has their variables.
---
holdfast_retired:
  vars:
    ansible_pipelining: true  # Otherwise a host is unreachable if the account has no writable home directory.
  hosts:
    n4: {node_number: 3}
    n5: {node_number: 4}
