---
minor_changes:
  - recover_secrets - recovers the secrets, KV mounts and policies of OpenBao's namespaces.
  - export_config, config_export - export namespaces with their contents.
  - migrate - the dry run names what the proof will not compare.
  - The manual has pages on namespaces, LDAP logins and database secrets.
bugfixes:
  - configure - a mount that is called ``v1`` keeps that name inside a namespace.
  - restore, raft_snapshot - what clients write in a namespace with its own seal stays readable after a restore.
breaking_changes:
  - >-
    configure, api_objects - the drift report searches all namespaces, and names one that has no entry. Its token needs
    ``list`` on ``sys/namespaces/``. Declare each namespace, or put its name in ``holdfast_config_drift_ignore``.
  - >-
    status, raft_info - an expired CA or CRL in a namespace is reported like one in the root. Run the playbook
    ``policies``, so that ``holdfast-status`` may read the mounts of namespaces.
  - >-
    migrate, migration_check, migration_proof - between two OpenBao clusters, namespaces get the same checks and proof
    as the root, so pause their writers too. A new cluster that has a namespace is not empty.
  - >-
    restore, raft_snapshot - namespaces with their own seal are sealed before the upload, and their key holders must
    unseal them afterwards. If their keys have changed since the snapshot, a token that may not seal them is refused,
    and the run fails at its end unless it can reseal or restart all standbys. Run the playbook ``policies`` to give
    ``holdfast-restore`` that permission.
