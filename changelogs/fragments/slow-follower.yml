---
breaking_changes:
  - >-
    restore, rebuild, raft_snapshot - an OpenBao follower that has received another cluster's snapshot, but still uses
    its old keys, is no longer taken for a lost server. The playbooks restart and unseal it. The module fails and names
    those steps, as do the playbooks if they cannot log in to that host. Before, the run succeeded with a warning, and
    left that server out of service.
