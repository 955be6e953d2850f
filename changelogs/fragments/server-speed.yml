# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - password logins from one address, such as a load balancer, use all idle cores. A login from another address
    gets the next free one.
  - node - ``holdfast server -check``, which runs before a restart, is faster. So are transit's verification and
    encryption with RSA keys.
