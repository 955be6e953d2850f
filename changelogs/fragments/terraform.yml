# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    node - Terraform and OpenTofu can manage auth methods, roles and users. Set ``vault_version_override`` in the provider, as docs/terraform.md
    describes.
  - >-
    node - adds token roles, moving a mount (``sys/remount``, ``secrets move``, ``auth move``) and upgrading a KV mount to version 2
    (``kv enable-versioning``). They use data format 4, so finish the upgrade first.
  - >-
    node - adds ``sys/leases/revoke-prefix`` (``token revoke -mode=path``), which revokes all tokens of an auth method, user or token role, and
    ``sys/tools/random``.
bugfixes:
  - >-
    node - ``GET sys/mounts/auth/PATH`` returns the auth method's entry instead of 400. ``DELETE`` on that path returns 400 instead of reporting
    success without disabling it.
  - >-
    node - looking up or destroying a secret ID of a deleted AppRole role, or destroying an unknown accessor, returns 404 instead of 400, so that
    Terraform creates the secret ID again.
