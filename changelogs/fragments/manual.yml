# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - documentation - the manual has one page per task, and new pages on concepts, troubleshooting, the command line, testing and
    performance. ``make docs`` builds it as a searchable site.
