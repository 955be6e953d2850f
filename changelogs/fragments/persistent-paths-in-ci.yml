---
breaking_changes:
  - playbooks and modules - With ``CI=true``, new keys and the snapshot before a new version or an adoption go only to
    ``holdfast_persistent_paths``. List a directory that outlasts the job there, and keep ``holdfast_home`` or
    ``holdfast_snapshot_dir`` in it.
