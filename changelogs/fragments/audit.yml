# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - the audit device C(file) logs each request and answer with OpenBao's fields and hashes, also to standard output. It is declared in
    C(audit) blocks and opened again on SIGHUP. C(sys/audit), C(sys/audit-hash), C(sys/config/auditing/request-headers) and
    C(holdfast audit) are there. An upgrade has to be finished first.
  - playbooks - C(holdfast_audit) works for servers of holdfast too. The policy C(holdfast-members) may read C(sys/storage/raft/upgrade) for it.
  - raft_preflight - C(audit) refuses audit devices for a cluster of holdfast whose upgrade is not finished.
