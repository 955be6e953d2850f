---
security_fixes:
  - modules - the token that a cluster's file ``env`` has set is sent only by tasks that name one of that cluster's
    addresses.
  - modules - with ansible-core 2.22, an API module on a host no longer prints its secrets for Ansible to mask, which
    sudo could record under ``sudo su -``. Give such a task ``no_log`` if it loops over secrets.
breaking_changes:
  - modules - a task with another address, such as a load balancer's, no longer gets the token from the file ``env``.
    Give it in ``token``.
  - rebuild, restore - without a running cluster, ``latest`` is refused if the old side of a recovery or rehearsal has
    gone on storing snapshots. Name the history or the snapshot.
  - migrate - a resumed move is refused if the old cluster has run in between. Return to it with ``holdfast_back=true``.
  - build, grow, upgrade, holdfast_node - for Vault, a node ID may have only letters, digits, ``._-/`` and a port.
bugfixes:
  - raft_peer - removing a server that is gone is ``ok``, also if a member now runs on the host of that name.
  - playbooks - the file ``env`` unsets another cluster's ``BAO_CACERT`` and ``BAO_TLS_SERVER_NAME``.
  - restore, raft_snapshot - if ``previous.seal.key`` has the snapshot's key already, the error asks only for ``build``.
