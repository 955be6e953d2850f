# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - policies - ``holdfast-root-token`` did not work on Vault 2. Run ``policies`` again while you have a token for that.
  - policies - a read-only rule, such as ``auth/+/crls/*`` in ``holdfast-status``, replaces the wildcard rule of its
    holder's other policies. The playbook now warns of such rules. Repeat their paths in the administrators' policy.
  - holdfast_node - Vault now applies ``enable_unauthenticated_access`` without a restart, and so without a token. A
    server that already has this setting restarts once.
