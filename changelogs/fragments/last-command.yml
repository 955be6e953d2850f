# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - status - without systemd, recognise a server whose configuration is gone also if its path is not ASCII.
