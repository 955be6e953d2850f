---
breaking_changes:
  - restore, rebuild, drill, recover_secrets - If the schedule's target is a directory, ``latest`` is the newest
    snapshot on any host. It is refused if the cluster's record names a newer one, or if a host that cannot be reached
    may have one. Name the snapshot in ``holdfast_restore_from`` or ``holdfast_drill_from`` then.
  - rebuild, drill - Without a running cluster's history, ``latest`` is refused if an earlier history has a newer
    snapshot than the last one, as after a rehearsal. Name the snapshot or its history.
  - rebuild - It stops if the controller has a newer snapshot than the schedule's target. Choose with
    ``holdfast_snapshot_file`` or ``holdfast_restore_from``.
