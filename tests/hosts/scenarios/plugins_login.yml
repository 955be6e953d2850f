# SPDX-License-Identifier: GPL-3.0-or-later
---
about: OpenBao 2.6 with LDAP as its only login is upgraded to 2.7 with one edit, and gets another version of the plugin.
  It is restored and rebuilt from before each change
outage: .inf
steps:
  - release: older
  - publish_plugins: [auth-ldap 0.1.0, auth-ldap 0.2.0]
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: build
  - ldap: auth/people
  - play: policies
  - revoke_root_token: [holdfast-members, holdfast-snapshot, holdfast-upgrade, plugins]
  - play: snapshot
    variables: {holdfast_snapshot_file: built-in.snap}

  - release: openbao
  - check: upgrade
    fails: "holdfast_plugins: .auth-ldap 0.2.0."
  - variables: {holdfast_plugins: [auth-ldap 0.1.0]}
  - play: drill
    variables: {holdfast_snapshot_file: built-in.snap}
    prints: passed
  - play: upgrade
  - logins: v0.1.0

  - use_login: true
  - play: restore
    variables: {holdfast_snapshot_file: built-in.snap}
  - logins: v0.1.0
    uninterrupted: false
  - lose: vault1
  - lose: vault2
  - lose: vault3
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: rebuild
    variables: {holdfast_confirm: production, holdfast_take_over: true, holdfast_snapshot_file: built-in.snap}
  - logins: v0.1.0
    uninterrupted: false

  - ldap: auth/later  # A new mount asks for the exact version.
  - play: snapshot
    variables: {holdfast_snapshot_file: before.snap}
  - variables: {holdfast_plugins: [auth-ldap 0.2.0]}
  - play: build
  - logins: v0.2.0
  - play: build
    variables: {holdfast_plugins: []}
    fails: no longer has the auth plugin ldap
    changed: 0
  - play: restore
    variables: {holdfast_snapshot_file: before.snap}
  - logins: v0.2.0
    uninterrupted: false
  - lose: vault1
  - lose: vault2
  - lose: vault3
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: rebuild
    variables: {holdfast_confirm: production, holdfast_take_over: true, holdfast_snapshot_file: before.snap}
  - logins: v0.2.0
    uninterrupted: false
