# SPDX-License-Identifier: GPL-3.0-or-later
---
about: through a bastion, Vault (or OpenBao) is installed from a mirror, and recovered without that mirror or a cache
outage: .inf
bastion: bookworm
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - mirror: live
  - variables: {holdfast_proxy: ssh}
  - play: build
  - play: snapshot
  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1
  - shell: test -d .cache/holdfast/releases
  - offline: .cache/holdfast
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: [vault1, vault3]}
