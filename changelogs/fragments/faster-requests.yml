# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - reads and writes need less processor time, especially with an audit device.
