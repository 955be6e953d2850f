# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - playbooks - the next steps no longer name the make targets of the local test cluster when your own Makefile runs a playbook.
