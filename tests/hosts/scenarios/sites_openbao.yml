# SPDX-License-Identifier: GPL-3.0-or-later
---
about: two sites of OpenBao switch over and fail over, and the old leader cannot harm the new one when it returns
outage: 15
default_timers: true
steps:
  - release: openbao
  - hosts: {e1: &suite bookworm+firewalls, e2: *suite, e3: *suite, w1: *suite, w2: *suite, w3: *suite}
  - shell: ufw allow 22/tcp && ufw logging off && ufw --force enable
    host: all
  - sites: {east: [e1, e2, e3], west: [w1, w2, w3]}
    round_trip: 0.05
    rate: 50
  - variables: {holdfast_active_zone: west, holdfast_seal: {static: {}}}
  - schedule: 60
    keep: 0
  - play: build
  - active: west
  - new_snapshot: 120

  - variables: {holdfast_active_zone: east}
  - play: build
    fails: To switch over, run the playbook build with holdfast_confirm=production
    changed: 0
  - active: west
  - switch_over: east
  - new_snapshot: 120

  - cut_off: east
    loss: 1
  - fail_over: west  # with recover_quorum
  - new_snapshot: 120

  - reconnect: east
    serves: true
  - play: status
    fails: w\d leads the recovered side, and e\d leads the old one
  - play: build
    fails: The cluster has two leaders
    changed: 0
  - take_back: east

  - step_down: 3
    settle: 12
  - active: west
  - new_snapshot: 120
  - play: build
    changed: 0
  - play: status
    prints: 'active zone: west; standby lag in log entries: e1 \d+, e2 \d+, e3 \d+'
