---
breaking_changes:
  - playbooks - copies of earlier playbooks no longer work, because the steps of ``cluster_plan`` and the keys of its
    result have lost their old names. Import the collection's playbooks instead of copying them.
  - cluster_hosts - the option ``lock`` is gone. It needed the internal plan. Use the lookup ``cluster_lock``.
removed_features:
  - The internal modules ``raft_preflight``, ``data_key_info``, ``removed_servers``, ``snapshot_history``,
    ``migration_convert`` and ``migration_target``. Use the playbooks, which now do that work in their own process.
