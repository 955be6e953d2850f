# SPDX-License-Identifier: GPL-3.0-or-later
---
major_changes:
  - holdfast server - it has the secrets engines ``pki``, ``ssh`` (certificates) and ``transit``, with OpenBao's API. They need data format
    5, so finish the upgrade first.
minor_changes:
  - holdfast command - has ``read -format=raw`` and ``list -detailed``.
