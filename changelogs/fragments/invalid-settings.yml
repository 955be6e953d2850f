---
breaking_changes:
  - node - the server refuses an invalid value in ``user_lockout``, ``telemetry``, ``ui``, the two switches for audit
    devices, ``BAO_DISABLE_USER_LOCKOUT`` and ``TRANSIT_WRAPPER_DISABLE_RENEWAL``, and a ``tls_ca_path`` without a
    readable certificate. The playbooks stop before the first restart. Correct the values of which the old version warns
    at its start.
  - node - a transit seal's ``tls_ca_path`` and ``BAO_CAPATH`` replace the system's CAs, as in OpenBao. Before the
    upgrade, put the other cluster's CA into that directory.
