# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - recover_quorum - the checks no longer wait ten more seconds for a lost leader that the survivors still name.
