---
breaking_changes:
  - build, grow, raft_join - No server joins OpenBao or Vault while a member's stored cluster address differs from its
    own. Run the commands in the error, or keep a stored address that works in ``holdfast_node_cluster_addr``.
bugfixes:
  - status - A leader that the others look for at its former address gets the commands to join again.
