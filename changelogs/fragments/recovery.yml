---
breaking_changes:
  - recover_quorum - OpenBao and Vault need a fence whenever a lost server could return, also without zones. Give the
    surviving hosts another port in ``holdfast_node_cluster_addr``, or set ``holdfast_override=fencing`` for destroyed
    hosts.
  - unseal, build - The servers that a quorum recovery has left out are not unsealed, and not started with ``--limit``.
    Take them back with ``recover_quorum``, or name them in ``holdfast_remove``.
