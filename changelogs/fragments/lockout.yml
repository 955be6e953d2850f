---
bugfixes:
  - >-
    build, status - name a member of OpenBao or Vault that is locked out because it missed a restore, and say to stop
    it first. They advise opening the cluster port only if a connection to it has failed.
breaking_changes:
  - >-
    status - a member whose lockout shows only in the leader's log has the finding ``locked_out`` instead of
    ``no_log``. An outdated TLS error, or one about another member, no longer causes ``locked_out``.
