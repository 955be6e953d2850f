# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - server - saving a snapshot takes about 30% less processor time, and a restore verifies the upload while more of it arrives.
