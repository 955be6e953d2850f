# SPDX-License-Identifier: GPL-3.0-or-later
---
requires_ansible: '>=2.17.0'
action_groups:
  raft:
    - acl_policy
    - api_objects
    - audit_devices
    - migration_canaries
    - migration_check
    - migration_convert
    - migration_proof
    - migration_target
    - raft_autopilot
    - raft_bootstrap
    - raft_dump
    - raft_gate
    - raft_info
    - raft_join
    - raft_keys_info
    - raft_peer
    - raft_preflight
    - raft_rekey
    - raft_seal
    - raft_snapshot
    - raft_step_down
    - raft_tls
    - raft_unseal
    - raft_upgrade
    - snapshot_token
plugin_routing:
  modules:
    acl_policy:
      action_plugin: holdfast.raft.raft_info
    api_objects:
      action_plugin: holdfast.raft.raft_info
    audit_devices:
      action_plugin: holdfast.raft.raft_info
    migration_canaries:
      action_plugin: holdfast.raft.raft_info
    migration_check:
      action_plugin: holdfast.raft.raft_info
    migration_convert:
      action_plugin: holdfast.raft.raft_info
    migration_proof:
      action_plugin: holdfast.raft.raft_info
    migration_target:
      action_plugin: holdfast.raft.raft_info
    raft_autopilot:
      action_plugin: holdfast.raft.raft_info
    raft_bootstrap:
      action_plugin: holdfast.raft.raft_info
    raft_dump:
      action_plugin: holdfast.raft.raft_info
    raft_gate:
      action_plugin: holdfast.raft.raft_info
    raft_join:
      action_plugin: holdfast.raft.raft_info
    raft_keys_info:
      action_plugin: holdfast.raft.raft_info
    raft_peer:
      action_plugin: holdfast.raft.raft_info
    raft_preflight:
      action_plugin: holdfast.raft.raft_info
    raft_rekey:
      action_plugin: holdfast.raft.raft_info
    raft_seal:
      action_plugin: holdfast.raft.raft_info
    raft_snapshot:
      action_plugin: holdfast.raft.raft_info
    raft_step_down:
      action_plugin: holdfast.raft.raft_info
    raft_tls:
      action_plugin: holdfast.raft.raft_info
    raft_unseal:
      action_plugin: holdfast.raft.raft_info
    raft_upgrade:
      action_plugin: holdfast.raft.raft_info
    snapshot_token:
      action_plugin: holdfast.raft.raft_info
