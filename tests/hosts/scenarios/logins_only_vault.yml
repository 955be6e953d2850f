# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the scenario logins_only, on Vault or OpenBao
outage: .inf
steps:
  - release: live
  - include: logins_only
