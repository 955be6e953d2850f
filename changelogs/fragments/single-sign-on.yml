# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    node - adds the auth methods ``jwt``, ``oidc`` and ``kubernetes``, and ``holdfast login -method=oidc``. CI jobs, people and pods can log in
    with the identity that they already have, as docs/single-sign-on.md describes. They use data format 4, so finish the upgrade first.
