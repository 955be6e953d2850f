# SPDX-License-Identifier: GPL-3.0-or-later
# To install the collection from git, replace the entry with:
#   - name: git+URL
#     type: git
---
collections:
  - name: holdfast.raft
    version: ">=0.1.0"
