---
breaking_changes:
  - holdfast_node - the role refuses an ``https`` address without a certificate, and an ``http`` address with one. Give
    the certificate, correct the address, or set ``tls_disable`` in ``holdfast_node_listener_settings``.
