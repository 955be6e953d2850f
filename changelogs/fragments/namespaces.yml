---
bugfixes:
  - restore, raft_snapshot - what clients write in a namespace with its own seal stays readable after a restore.
breaking_changes:
  - >-
    restore, raft_snapshot - namespaces with their own seal are sealed before the upload, and their key holders must
    unseal them afterwards. If their keys have changed since the snapshot, a token that may not seal them is refused,
    and the run fails at its end unless it can reseal or restart all standbys. Run the playbook ``policies`` to give
    ``holdfast-restore`` that permission.
