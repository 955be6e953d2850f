# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - playbooks - tasks that call the servers start faster, because the controller imports requests only once.
  - make - ``WORKERS`` is the total number of test processes. Passing tests print little, unless you set ``VERBOSE=1``.
