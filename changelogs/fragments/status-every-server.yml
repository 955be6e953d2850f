---
breaking_changes:
  - status, raft_info - a standby that fails requests which the leader serves, or that serves other data, is now the
    problem ``standby_failing``, and lowers the failure tolerance. Such a cluster was reported as healthy. Run the
    printed restart.
  - status, raft_host_info - a required unit (``Requires=``, ``BindsTo=`` or ``Requisite=``) that is missing, masked or
    invalid is now a problem, because the server would not start again. So is an inactive ``Requisite=``.
  - status, raft_info - servers that only the controller cannot reach are now reported as ``unreachable``, with the
    error of SSH or the proxy, and no longer as ``quorum_lost``. The leader is asked through a standby first.
minor_changes:
  - raft_keys_info - the new return value ``snapshot_skipped`` says why no snapshot was read.
bugfixes:
  - status, raft_info - more probes that did not run are listed as not checked, among them those of a missing or
    encrypted key file, of a snapshot that the token may not read, and of an unreachable host.
