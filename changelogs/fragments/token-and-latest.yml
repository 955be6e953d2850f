---
minor_changes:
  - >-
    raft_info, raft_snapshot, raft_dump - a periodic token is renewed in every run, and before a snapshot, a dump or the
    backup of a restore is saved. Before, it was renewed only after half its period, as it still is in check mode.
  - >-
    restore, raft_snapshot, raft_dump - a restore warns if the run's periodic token may have expired in the snapshot,
    and says how to get a new one. The playbook does so before it changes anything, and in check mode.
breaking_changes:
  - >-
    restore, snapshot, status - after a discarded failover test, the running cluster keeps its own history. Before,
    ``latest`` restored the test's data, and ``snapshot`` saved under the test's history. If neither the controller nor
    a snapshot job can tell such a test from a restore, ``latest`` is refused with the command for each history.
  - >-
    raft_snapshot - the renewal of a periodic token changes the cluster's state, so saving an otherwise idle cluster
    again after a minute reports a change.
bugfixes:
  - migrate - a renewal of the run's own periodic token counts neither as a client's nor as a difference.
