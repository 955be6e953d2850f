# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - holdfast server - with auto-unseal, a server that was sealed a moment after its initialization unsealed itself again.
