# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - upgrade, build, grow, rolling_restart, drill, holdfast_node - a new version of OpenBao or Vault could lock clients
    out or grant them more, while the run succeeded. The run now names the affected policies and roles, and stops before
    the first restart. ``holdfast_override=version_differences`` continues.
