---
breaking_changes:
  - node - a PKI role with ``generate_lease=true`` gets 400, because its certificates outlive their token. Stored roles
    still issue. Set it to ``false`` in clients, and in the role's entry of ``holdfast_config``.
