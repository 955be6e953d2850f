---
minor_changes:
  - raft_join - the result ``membership`` tells a confirmed membership from an assumed one, and ``displaced`` lists the
    members that OpenBao or Vault has removed because the new server has their cluster address.
bugfixes:
  - raft_join, raft_unseal, grow - a server that was admitted and never received the data is recognised. The error gives
    the address at which the leader tries it, and the way out.
  - raft_join, build - a node ID may contain spaces.
breaking_changes:
  - status, raft_info - a server that never received the data of its join is reported as ``unfinished_join``, not as
    ``sealed`` or ``empty_member``. Add that name to any filter of the findings.
