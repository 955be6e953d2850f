---
breaking_changes:
  - >-
    restore, rebuild, raft_snapshot - a snapshot that a later release series of OpenBao has written is refused, because
    no server might be able to lead with it. Upgrade first, or set ``holdfast_override=older_version``.
  - >-
    restore - with ``CI=true``, the backup of the present data goes only to ``holdfast_persistent_paths``. List a
    lasting directory there, or set ``holdfast_backup=false``.
