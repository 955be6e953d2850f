# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    holdfast_node - enables Prometheus metrics on OpenBao and Vault. They still need a token. Existing OpenBao and Vault clusters get one rolling
    restart at the next ``build``, unless ``holdfast_node_settings`` has a ``telemetry`` block, which is used unchanged. The configuration of
    holdfast servers does not change.
  - >-
    monitoring - the alert rules and the dashboard also work with OpenBao and Vault. Alerts that only holdfast can raise have the label
    ``only=holdfast``. For Vault, add ``follow_redirects`` from the example in docs/monitoring.md to the scrape configuration.
