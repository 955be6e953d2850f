# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    holdfast_node - ``holdfast_node_hcl`` appends plain HCL to the configuration. Its values stay out of diffs and errors. In
    ``holdfast_node_settings``, ``listener``, ``plugin``, ``service_registration`` and ``user_lockout`` are written as blocks with labels, and
    ``plugin_directory`` is created. See docs/openbao.md, which has a complete inventory for OpenBao.
  - >-
    holdfast_node - installs a logrotate file for the audit logs, unless another logrotate file names them already. It deletes logs after 90
    daily rotations. Change that number with ``holdfast_node_audit_log_days``, or set it to 0 to install no file.
  - holdfast_node - Vault validates a new configuration before the running server is stopped, as holdfast and OpenBao do.
  - >-
    playbooks - ``holdfast_tls_server_name`` is the name to expect in the servers' certificates. The inventory plugin has the option
    ``tls_server_name``.
bugfixes:
  - >-
    cluster inventory plugin - members that all report a load balancer as their ``api_addr`` get their own hosts and API addresses. The load
    balancer also works as ``url`` if it connects to a standby.
  - modules - a certificate that lacks ``tls_server_name`` is reported as rejected, and no longer as a server that does not respond.
security_fixes:
  - >-
    modules - with ansible-core 2.22, secrets in an ``auto_join`` expression appeared in the system log and in verbose output. They are masked
    again, as are tokens, keys and database passwords that a module reads or derives itself.
