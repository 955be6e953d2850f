# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - holdfast server - password logins and RSA operations use all cores while the server has little else to do.
  - holdfast server - a new TLS connection gets one session ticket instead of two.
