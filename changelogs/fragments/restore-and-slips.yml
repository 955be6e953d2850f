# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - >-
    restore, rebuild, raft_snapshot - OpenBao's standbys kept the mounts, policies and transit keys from before a
    restore. They are now resealed or restarted, one at a time. If you restored with an earlier version, run
    ``rolling_restart``.
breaking_changes:
  - >-
    restore - on OpenBao, the run fails at its end if it can neither reseal nor restart a standby. The data is restored,
    and the error has the command that finishes the job. ``raft_snapshot`` only warns, and returns ``stale_standbys``.
  - >-
    restore, rebuild - with auto-unseal, ``holdfast_take_over`` restarts all OpenBao or Vault servers. They could keep
    their old keys for the cluster port, and lock out the next server that restarted.
  - >-
    raft_snapshot, raft_dump, snapshot - a path that is one of the run's key, token or certificate files is refused.
    Without ``force``, any other file that is not recognised is moved to ``PATH.replaced-TIME`` instead of being lost.
minor_changes:
  - raft_snapshot - add the option ``reseal_standbys``. ``cluster_shares_file`` has a default from ``holdfast_api``.
  - raft_data - add the state ``restarted``.
  - raft_peer - warn if a name to remove is no member, but plainly means one.
bugfixes:
  - >-
    raft_bootstrap, raft_gate, raft_join, raft_peer, raft_unseal - a wait ends at once, with the remedy, if the server
    has been removed from the cluster.
