# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - holdfast server - requests with an audit device are faster. The two entries of a KV read are written together, before its response.
  - playbooks - they start faster, because Python caches the collection's compiled libraries. A ``build`` that changes nothing asks each
    server each question only once.
