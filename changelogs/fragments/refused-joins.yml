---
breaking_changes:
  - raft_join - refuses a new server of OpenBao or Vault that is older than the leader. Install the leader's version.
bugfixes:
  - raft_join, raft_info, status - say that a new server's storage is not Raft, as with OpenBao's ``pebbledb``.
