---
minor_changes:
  - holdfast_node - add the option ``backup_id``, which ties a rollback to one restart.
breaking_changes:
  - status - a running server whose port rejects the controller is now the problem ``port_blocked``. It was reported as
    ``stopped``. Open the port, or set ``holdfast_proxy``.
bugfixes:
  - build, rekey, rolling_restart, upgrade - a restart that failed before it changed anything no longer rolls the server
    back to the configuration and version from before an earlier, successful run.
