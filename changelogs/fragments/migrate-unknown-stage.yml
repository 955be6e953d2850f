# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - migrate - report a record with an unknown stage as damaged. ``holdfast_back`` succeeded without going back.
