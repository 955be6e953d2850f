---
breaking_changes:
  - unseal, build, raft_unseal - While a leader serves, servers are unsealed one at a time, and the run stops at the
    first that does not follow it. The old members of a recovered cluster thus elect no second leader, whichever
    controller unseals them. Remove ``former_members`` from ``holdfast_override``.
