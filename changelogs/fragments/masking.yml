---
security_fixes:
  - >-
    holdfast_node - if a server fails to start and quotes a value of its seal, its audit devices or its environment, the
    error hides that value.
  - >-
    audit_devices and the other modules that call the API - verbose output no longer shows the value of an unknown
    option, such as a misspelt secret one. A nested list of audit devices is refused without being quoted.
minor_changes:
  - audit_devices - the result's ``invocation`` is empty, and the arguments are not written to the system log.
bugfixes:
  - >-
    holdfast_node, audit_devices, raft_snapshot and the playbooks - ordinary values in ``holdfast_seal``,
    ``holdfast_audit`` and ``holdfast_environment``, such as ``file`` or ``2``, are no longer masked in unrelated
    output. With ansible-core 2.22, this damaged the printed paths and commands of the whole run.
  - >-
    holdfast_node - the role accepts ``holdfast_release`` and the other variables in its README as role parameters.
