# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    node - ``ui = true`` now serves a web UI at ``/ui/``, where it used to have no effect. Users can unseal, sign in, browse, edit and share
    secrets, and see the cluster's health. ``make cluster`` and ``holdfast server -dev`` turn it on. See docs/ui.md.
