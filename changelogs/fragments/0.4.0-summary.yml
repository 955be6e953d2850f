# SPDX-License-Identifier: GPL-3.0-or-later
---
release_summary: >-
  The holdfast server gains the PKI, SSH and transit engines. New playbooks recover deleted secrets from a snapshot, export a cluster's
  configuration and renew certificates. The playbooks also download OpenBao and Vault by version, and open firewalls. Read the porting guide
  first, especially if you use AWX. After you upgrade, run the playbook ``policies``, and finish the upgrade to enable the new engines.
