---
breaking_changes:
  - playbooks - a token that a cluster's ``env`` file has set is not sent to another cluster, and the next ``env`` file
    unsets it. Run ``build`` to rewrite the file, and source it again.
  - playbooks - a run that has a CA file verifies the servers, whatever ``BAO_SKIP_VERIFY`` or ``VAULT_SKIP_VERIFY``
    says. If that fails, correct ``holdfast_ca_cert``.
