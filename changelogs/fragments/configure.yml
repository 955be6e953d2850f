# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - >-
    api_objects, configure - a write keeps the fields that its entry does not declare, on any path. Before, some paths
    reset them silently, such as the name of a PKI issuer or the settings of a JWT auth method. If you relied on that,
    declare the field with its empty or default value. A warning and the diff name each field that cannot be kept.
    KV secrets are still replaced whole, and PKI and SSH roles are still reset, which check mode now predicts.
  - >-
    api_objects, configure - a new root CA is refused if the mount's ``max_lease_ttl`` would shorten its ``ttl``, or if
    the server would ignore one of its name constraints. Raise ``max_lease_ttl``, or correct the entry. An existing CA
    that differs from its entry in its lifetime, key or constraints gets a warning.
minor_changes:
  - api_objects, configure - ``MOUNT/intermediate/generate/internal`` with ``signed_by`` declares an intermediate CA.
  - config_export, export_config - the settings of autopilot and of key rotation are exported.
  - node - writing a PKI role warns if its issuer does not exist.
bugfixes:
  - >-
    config_export, export_config - ACME settings follow the roles and the address that they need, and roles refer to
    their issuers by name. The file lists other generated IDs, and has the entries that an empty cluster would refuse
    as comments.
