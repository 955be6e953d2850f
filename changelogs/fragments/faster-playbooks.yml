# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - an unchanged ``build`` and each restart take less time, with the same checks.
