---
minor_changes:
  - raft_host_info - add the option ``connect_to``, and the return values ``connections``, ``obstacles``,
    ``next_start``, ``failed_probes`` and ``not_checked``.
  - status - warn about a disabled unit, and about a unit that systemd has not loaded since it was edited
    (``restart_in_doubt``).
breaking_changes:
  - status - a running server that would not come back after a restart is now the problem ``restart_would_fail``, for
    example with an invalid configuration, an unreadable key or deleted data. Such a cluster was called healthy. Apply
    the printed remedy before you restart the server.
  - status - a server that is down for a reason that its host shows is now reported as ``cannot_start``, instead of
    ``stopped``, ``not_responding`` or ``certificate_rejected``. Update anything that matches those findings.
bugfixes:
  - status - print the commands that repair a server's permissions, name the program that holds its port, reset
    systemd's start limit, and quote all lines of an error in its log.
  - raft_host_info - find an OpenBao or Vault server whose configuration was deleted, or has lost its first line.
