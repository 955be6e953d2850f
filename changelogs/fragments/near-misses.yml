---
breaking_changes:
  - raft_peer - a removal fails before any change if a name is no node ID but plainly means a member, such as its
    address. Give the exact node ID.
