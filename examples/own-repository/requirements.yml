# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replace URL with the clone address of the collection.
collections:
  - name: git+URL
    type: git
  # Its lookups need the Python package hvac on the controller.
  - name: community.hashi_vault
