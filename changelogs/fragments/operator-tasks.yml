# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - The manual has new pages on taking a host out for maintenance, and on responding to a leaked token or key.
