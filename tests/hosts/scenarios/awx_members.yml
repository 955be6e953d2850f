# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the workflows and job templates of awx/ that upgrade, change the members, and move the cluster to Vault or
  OpenBao
outage: .inf
steps:
  - hosts: {vault1: bookworm}
  - job: build
  - release: next
  - workflow: upgrade with approval
    answers: {}
    runs: {snapshot: {}, drill: {prints: The drill on vault1 passed}, upgrade: {}, status: {changed: 0}}
  - hosts: {vault2: bookworm, vault3: bookworm}
  - job: status
    fails: launch 'holdfast - build'
    unused: true
  - job: grow
  - job: rolling restart
    limit: vault3
    away: 1
    prints: \A(?!.*vault2 . ok=)
  - members: [vault1, vault2]
  - job: shrink
  - lose: vault1
  - workflow: recover quorum with approval
    answers: {holdfast_remove: vault1, holdfast_confirm: production}
    runs: {recovery plan: {unused: true}, recover quorum: {unused: true}}
  - members: [vault2]
  - members: [vault2]  # The lost host also leaves the group of retired hosts.
  - job: status

  - succeed: second
  - release: live
  - hosts: {new1: bookworm}
  - variables: {holdfast_home: /var/lib/holdfast-controller/production}
  - job: build
    fails: "belongs to another cluster: production"
    changed: 0
    unused: true
  - variables: {holdfast_home: /var/lib/holdfast-controller/second}
  - job: build
    unused: true
  # The converter is part of it, and the job has no package index.
  - variables: {holdfast_node_archive: "{{ server_archive }}"}
  - workflow: migrate with approval
    answers: {holdfast_migrate_from: old, holdfast_confirm: production}
    runs: {migration plan: {unused: true}, migrate: {}}
  - variables: {holdfast_node_archive: auto}
  - job: decommission
    answers: {holdfast_confirm: second}
  - shell: ls .holdfast/second/snapshots/*.snap .holdfast/second/old-keys/*.keys.json
