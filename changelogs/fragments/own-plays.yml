---
minor_changes:
  - holdfast_node - warn of an ``https`` address without a certificate, and of an ``http`` address with one.
  - modules - warn of unknown keys in ``holdfast_api``, and name the remedy if a server listens without TLS.
bugfixes:
  - modules - the examples have ``run_once``, so that they work in a play with several hosts.
  - raft_bootstrap - take ``url`` and ``peers`` from ``holdfast_api`` if the task and the environment have no address.
  - raft_bootstrap - ``return_shares`` works although ``holdfast_api`` names a key store.
  - raft_snapshot - ``state=checked`` uses the keys of ``holdfast_api`` if the task names none.
  - raft_snapshot - if the backup before a restore is denied, advise another token instead of ``backup=false``.
  - raft_snapshot, raft_dump - a backup that another task has just saved is no longer moved aside as not recognised.
breaking_changes:
  - raft_join - a second run with ``retry=true`` and ``wait=false`` reports no change while the server waits for keys.
