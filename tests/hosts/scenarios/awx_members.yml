# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the job templates of awx/ that change the members, and move the cluster to Vault or OpenBao
outage: .inf
steps:
  - hosts: {vault1: bookworm}
  - job: build
  - hosts: {vault2: bookworm, vault3: bookworm}
  - job: grow
  - members: [vault1, vault2]
  - job: shrink
  - lose: vault1
  - job: recovery plan
    answers: {holdfast_remove: vault1}
    unused: true
  - job: recover quorum
    answers: {holdfast_remove: vault1, holdfast_confirm: production}
    unused: true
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
  - job: migration plan
    answers: {holdfast_migrate_from: old}
    unused: true
  - job: migrate
    answers: {holdfast_migrate_from: old, holdfast_confirm: production}
  - variables: {holdfast_node_archive: auto}
  - job: decommission
    answers: {holdfast_confirm: second}
  - shell: ls .holdfast/second/snapshots/*.snap .holdfast/second/old-keys/*.keys.json
