# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - restore - show the name of the backup before the upload. A run that repeats an interrupted one names the first run's
    backup as the state before the restore, and names the replaced keys after it.
