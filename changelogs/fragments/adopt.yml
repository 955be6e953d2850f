---
major_changes:
  - >-
    playbooks - the new playbook ``adopt`` takes over an OpenBao or Vault that a package or another role has installed.
    It writes the inventory, proves that no setting changes, and can give the servers back.
minor_changes:
  - holdfast_node - the new options ``storage_path``, ``unit`` and ``unit_settings`` name the exact data directory and
    the systemd unit, and add directives to that unit.
  - playbooks - with ``holdfast_pki=false``, a host needs no certificate from the controller if
    ``holdfast_node_listener_settings`` names its own, or has ``tls_disable``.
  - holdfast_node - ``cluster_name`` and ``cluster_addr`` in ``settings`` replace the module's own lines instead of
    repeating them. A server that has one of them restarts once.
  - audit_devices - the new return value ``present`` lists the enabled devices.
breaking_changes:
  - >-
    holdfast_node - without a certificate from the controller, ``tls_cert_file`` in ``listener_settings`` was ignored,
    and the listener had no TLS. It now uses that certificate. To keep plain HTTP, add ``tls_disable: true``.
  - >-
    playbooks - ``holdfast_node_storage_path``, ``holdfast_node_unit`` and ``holdfast_node_unit_settings`` now have a
    meaning. Rename variables of your own that have these names.
bugfixes:
  - holdfast_node - an administrator's own needrestart file with the product's name is no longer replaced or removed.
  - playbooks - ``build`` no longer fails at its end if the keys and certificates are outside ``holdfast_home``, and
    that directory does not exist.
