---
breaking_changes:
  - raft_bootstrap - The servers in ``holdfast_api.url`` are asked before an initialisation, wherever the task's own
    address comes from, so that a new host founds no second cluster. To initialise a server while a listed one does not
    respond, or as a separate cluster, set ``peers`` to an empty list.
  - holdfast_node - The key ``autopilot`` in ``holdfast_node_storage_settings`` is refused, because it had no effect.
    Move its settings to ``holdfast_config`` or ``raft_autopilot``.
bugfixes:
  - raft_bootstrap, raft_join, raft_peer, raft_snapshot - Initialisations, removals, demotions and restores of one
    cluster wait for each other on the controller. The tasks of two hosts could destroy the quorum together.
  - A token file may have comments, and other shell variables beside ``VAULT_TOKEN`` or ``BAO_TOKEN``.
