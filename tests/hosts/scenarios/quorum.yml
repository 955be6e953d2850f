# SPDX-License-Identifier: GPL-3.0-or-later
---
about: two of three hosts are destroyed under load, one is replaced by a bare machine, and the third recovers the
  cluster
outage: .inf
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - lose: vault3
  - shell: sleep 2  # From now on, a write is acknowledged only when vault2 has it.
  - lose: vault1  # the leader
  - hosts: {vault3: bookworm}
  - play: recover_quorum
    variables: {holdfast_confirm: production, holdfast_remove: vault1}
  - shell: |
      set -e
      name=$(ls /etc | grep -x -e holdfast -e openbao -e vault)
      test "$(systemctl is-enabled $name)" = enabled
      test -z "$(find /var/lib/$name/default ! -user $name)"
      ls /var/lib/$name/default
    host: vault2
    prints: before-recovery-
