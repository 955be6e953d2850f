---
breaking_changes:
  - rekey, raft_rekey - the run fails if the data key could not be rotated. The new shares stay valid. Remove the cause,
    and run it again.
