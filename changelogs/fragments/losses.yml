---
breaking_changes:
  - >-
    holdfast_node - a server with data no longer gets another CA, an older certificate, an older OpenBao or Vault, or
    another cluster address. The error names the ``holdfast_override`` that accepts the change.
