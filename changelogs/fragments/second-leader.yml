---
breaking_changes:
  - raft_join, raft_bootstrap - like ``raft_unseal``, they keep the old members of a recovered cluster sealed. Stop the
    server that the error names, and run again.
  - unseal, build, raft_unseal, raft_join, raft_bootstrap - fail if the unsealed servers elect two leaders, or if
    several of them do not follow the elected one. Stop the old members.
bugfixes:
  - unseal, raft_unseal - a standby that is cut off from the leader no longer keeps a healthy member sealed. If OpenBao
    or Vault has had another leader since, leave that standby out with ``--limit``.
