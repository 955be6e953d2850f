# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - holdfast_node - a controller with Python 3.10 can build holdfast's archive.
  - recover_secrets - on a controller with Python 3.10, ``holdfast_items_before`` accepts times such as
    ``20260301T143000Z`` and fractions of a second.
