---
breaking_changes:
  - >-
    seal - without ``--limit``, the run fails if the servers that were not seen sealed could elect a leader or answer
    reads. It seals the others first, and prints the commands that stop them. Before, it could succeed while a host was
    off, and the cluster served again once that host was back.
  - raft_seal - the task fails in the same case, if ``url`` has all members and the token may read the membership.
  - >-
    restore - a host that cannot be reached for the closing snapshot causes a warning, and ``next:`` has the command
    that repairs its job. Before, the run failed although the data was restored.
minor_changes:
  - seal - the first line of the report says whether secrets can still be read.
  - raft_seal - the new return values ``forwarding`` and ``may_serve`` name forwarding standbys and servers to stop.
  - >-
    restore - the error of a step after the restore says that the data is restored, and what to run instead of a second
    restore.
  - status - the report says that a sealed server with auto-unseal may have been sealed on purpose.
