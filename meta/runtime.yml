# SPDX-License-Identifier: GPL-3.0-or-later
---
requires_ansible: '>=2.18.0'
action_groups:
  raft:
    - acl_policy
    - api_objects
    - audit_devices
    - config_export
    - migration_canaries
    - migration_check
    - migration_proof
    - raft_autopilot
    - raft_bootstrap
    - raft_dump
    - raft_gate
    - raft_info
    - raft_join
    - raft_keys_info
    - raft_peer
    - raft_rekey
    - raft_seal
    - raft_snapshot
    - raft_step_down
    - raft_tls
    - raft_unseal
    - raft_upgrade
    - snapshot_token
    - upgrade_rules
plugin_routing:
  modules:
    acl_policy:
      action_plugin: holdfast.raft.api_action
    api_objects:
      action_plugin: holdfast.raft.api_action
    audit_devices:
      action_plugin: holdfast.raft.api_action
    config_export:
      action_plugin: holdfast.raft.api_action
    migration_canaries:
      action_plugin: holdfast.raft.api_action
    migration_check:
      action_plugin: holdfast.raft.api_action
    migration_proof:
      action_plugin: holdfast.raft.api_action
    raft_autopilot:
      action_plugin: holdfast.raft.api_action
    raft_bootstrap:
      action_plugin: holdfast.raft.api_action
    raft_dump:
      action_plugin: holdfast.raft.api_action
    raft_gate:
      action_plugin: holdfast.raft.api_action
    raft_info:
      action_plugin: holdfast.raft.api_action
    raft_join:
      action_plugin: holdfast.raft.api_action
    raft_keys_info:
      action_plugin: holdfast.raft.api_action
    raft_peer:
      action_plugin: holdfast.raft.api_action
    raft_rekey:
      action_plugin: holdfast.raft.api_action
    raft_seal:
      action_plugin: holdfast.raft.api_action
    raft_snapshot:
      action_plugin: holdfast.raft.api_action
    raft_step_down:
      action_plugin: holdfast.raft.api_action
    raft_tls:
      action_plugin: holdfast.raft.api_action
    raft_unseal:
      action_plugin: holdfast.raft.api_action
    raft_upgrade:
      action_plugin: holdfast.raft.api_action
    snapshot_token:
      action_plugin: holdfast.raft.api_action
    upgrade_rules:
      action_plugin: holdfast.raft.api_action
