# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - node - autopilot no longer undoes the demotion of a server that it was about to promote.
