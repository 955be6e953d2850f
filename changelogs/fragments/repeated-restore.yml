# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - restore - a run that repeats an interrupted restore of a snapshot from before a rekey no longer names the replaced
    keys after a backup that they do not open. It warns that the first run's backup is the one for a rollback.
