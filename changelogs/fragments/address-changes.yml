---
breaking_changes:
  - build, grow, raft_join - No server joins OpenBao or Vault while a member's stored cluster address differs from its
    own. Run the commands in the error, or keep a stored address that works in ``holdfast_node_cluster_addr``.
  - playbooks - A new API address is refused if the certificate would lose the old one while that still leads to the
    server. Keep the old address in ``holdfast_pki_subject_alt_names``, or in your own certificate, until the clients
    have moved.
bugfixes:
  - playbooks and modules - Addresses that differ only in their IPv6 spelling, case, final dot, trailing slash or
    default port count as the same. A member's ``api_address`` and the leader's address are returned as ``url``
    spells them.
  - status - A leader that the others look for at its former address gets the commands to join again.
