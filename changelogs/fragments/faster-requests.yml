# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - reads and writes need less processor time, especially with an audit device.
bugfixes:
  - node - removing the leader through a standby no longer gets 500 if the new leader needs more than 0.1 seconds to remove it.
