---
minor_changes:
  - playbooks - a run warns if it cannot reach the leader's host for the restart lock, or cannot write that lock.
