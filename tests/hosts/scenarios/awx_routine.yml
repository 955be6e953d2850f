# SPDX-License-Identifier: GPL-3.0-or-later
---
about: the job templates of awx/ keep their keys, also without a volume and with an empty second one; they do the
  routine work and a rebuild, and a renewal applies no pending change
outage: .inf
steps:
  - hosts: {vault1: bookworm}
  - job: build
    volume: ""
    fails: inside an execution environment
    changed: 0
    unused: true
  - job: plan
    unused: true
  - variables: {holdfast_secret_shares: 7, holdfast_secret_threshold: 4, holdfast_allow_ephemeral: true}
  - job: build
  - shell: holdfast status
    host: vault1
    prints: Total Shares +7\s+Threshold +4
  - job: rekey
    volume: ""
    fails: covers only the keys of a new cluster
    changed: 0
    unused: true
  - job: snapshot
    volume: second
    fails: has none of the files of the cluster production
    changed: 0
    unused: true
  - job: rekey
  - job: snapshot
    answers: {holdfast_snapshot_file: /var/lib/holdfast-controller/a.snap}
  - credential: [root]
  - job: restore
    answers: {holdfast_snapshot_file: /var/lib/holdfast-controller/a.snap, holdfast_confirm: production}
    fails: launch 'holdfast - restore' again, and add the answer holdfast_override=newer_token
    unused: true
  - job: restore
    answers:
      holdfast_snapshot_file: /var/lib/holdfast-controller/a.snap
      holdfast_confirm: production
      holdfast_override: newer_token
    prints: the restored data do not know the token that was given
  - credential: []
  - variables: {holdfast_allow_ephemeral: false}

  - job: status
    changed: 0
  - job: policies
  - repository: {web.hcl: 'path "from-the-repository" { capabilities = ["read"] }'}
  - encrypted: {password_of_ann: only-the-jobs-decrypt-this}
  - variables:
      holdfast_config:
        - path: sys/policies/acl/web
          data: {policy: "{{ lookup('ansible.builtin.file', inventory_dir | holdfast.raft.repository ~ '/web.hcl') }}"}
        - {path: sys/auth/userpass, data: {type: userpass}}
        - {path: auth/userpass/users/ada,
           write_only: {password: "{{ lookup('ansible.builtin.password', place ~ '/ada') }}"}}
        - {path: auth/userpass/users/ann, data: {token_policies: [web]},
           write_only: {password: "{{ password_of_ann }}"}}
      place: /root/passwords
  - job: configure
    fails: has generated /root/passwords/ada
    unused: true
  - variables: {place: "{{ holdfast_home }}"}
  - job: configure
  - job: export config
    answers: {holdfast_export_file: /var/lib/holdfast-controller/config.yml}
  - shell: test -s .holdfast/production/ada && grep users/ada .holdfast/config.yml
  - shell: grep from-the-repository .holdfast/config.yml
  - shell: printf only-the-jobs-decrypt-this | holdfast login -no-store -method=userpass username=ann password=-
    host: vault1
    prints: policies .*web

  - variables: {holdfast_node_log_format: standard, holdfast_pki_valid_days: 800, holdfast_pki_renew_before_days: 400}
  - shell: (systemctl show -p MainPID holdfast; cat /etc/holdfast/default/*.hcl) >/root/before
    host: vault1
  - job: renew certificates
    changed: 2
    unused: true
  - shell: |
      set -e
      (systemctl show -p MainPID holdfast; cat /etc/holdfast/default/*.hcl) | cmp /root/before
      openssl s_client -connect 192.0.2.11:8200 </dev/null | openssl x509 -noout -checkend 60000000
    host: vault1
  - job: renew certificates
    changed: 0
  - job: rolling restart
  - job: rotate certificates
    answers: {holdfast_override: young_certificates}
  - schedule: 3600
    keep: 0
  - job: snapshot schedule
  - job: drill
    prints: The drill on vault1 passed
  - job: compare secrets
    answers: {holdfast_items: sys/policies/acl/holdfast-status, holdfast_items_to: sys/policies/acl/copy}
    prints: 1 missing, 0 recovered
  - job: recover secrets
    answers: {holdfast_items: sys/policies/acl/holdfast-status, holdfast_items_to: sys/policies/acl/copy}
    prints: 1 missing, 1 recovered
  - job: seal
    unused: true
  - job: unseal

  - job: snapshot
    answers: {holdfast_snapshot_file: /var/lib/holdfast-controller/b.snap}
  - lose: vault1
  - hosts: {vault1: bookworm}
  - job: rebuild
    answers: {holdfast_snapshot_file: /var/lib/holdfast-controller/b.snap, holdfast_confirm: production}
