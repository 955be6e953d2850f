# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - rekey - do not rotate the seal key while the members cannot be read. One outside the inventory could be overlooked.
