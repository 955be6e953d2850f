# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - collection - include the server's source. A collection that is installed from git, or built with ``make collection``, can now build a
    holdfast cluster without further steps.
  - make dist - no longer needs the development tools, and shows its progress.
  - make test - runs only the fast tests, without root. ``make test-slow`` runs the others, and ``make test-all``
    runs both.
