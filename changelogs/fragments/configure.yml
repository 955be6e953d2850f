# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - >-
    api_objects, configure - a write keeps the fields that its entry does not declare, on any path. Before, some paths
    reset them silently, such as the name of a PKI issuer or the settings of a JWT auth method. If you relied on that,
    declare the field with its empty or default value. A warning and the diff name each field that cannot be kept.
    KV secrets are still replaced whole, and PKI and SSH roles are still reset, which check mode now predicts.
