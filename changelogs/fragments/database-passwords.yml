---
minor_changes:
  - >-
    restore, raft_snapshot - a warning names each database connection and static role whose password the restore loses.
    The warnings name the mounts of namespaces by their paths.
