# SPDX-License-Identifier: GPL-3.0-or-later
---
about: OpenBao 2.6 with LDAP logins is upgraded to 2.7 with one edit, gets another version of the plugin, and restores a
  snapshot from before that
outage: .inf
steps:
  - release: older
  - publish_plugins: [auth-ldap 0.1.0, auth-ldap 0.2.0]
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - play: build
  - ldap: auth/ldap
  - play: policies
  - play: snapshot

  - release: openbao
  - check: upgrade
    fails: "holdfast_plugins: .auth-ldap 0.2.0."
  - variables: {holdfast_plugins: [auth-ldap 0.1.0]}
  - play: drill
    prints: passed
  - revoke_root_token: [holdfast-members, holdfast-snapshot, holdfast-upgrade, plugins]
  - play: upgrade
  - logins: v0.1.0

  - replace_root_token: true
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
