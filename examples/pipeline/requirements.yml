# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replace URL with the clone address of the collection, and COMMIT with the commit that you have tested.
collections:
  - name: git+URL
    type: git
    version: COMMIT
