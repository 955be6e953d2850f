# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - local cluster - ``make shrink`` removes the two servers that ``make grow`` adds. ``make restore`` restores the
    newest snapshot or ``FILE``, and prints the command that undoes it.
  - local cluster - ``make cluster``, ``make status`` and ``make snapshot`` use all five servers after ``make grow``,
    without ``INVENTORY``.
bugfixes:
  - local cluster - ``make stop`` ended with a traceback if the server's supervisor had been killed.
  - local cluster - ``make clean`` left the servers running if ``HOLDFAST_STATE_DIR`` contained a space.
