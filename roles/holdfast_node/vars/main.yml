# SPDX-License-Identifier: GPL-3.0-or-later
---
# The name of the role's task for each state but the default one.
_holdfast_node_work:
  planned: Inspect the server
  configured: Install and configure the server
  restarted: Restart the server
  renewed: Load the certificate
  previous: Roll the server back
  absent: Remove the server
