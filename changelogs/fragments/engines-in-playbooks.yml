# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - drill - uses each PKI, SSH and transit key in the copy, and fails if one is broken.
  - restore - warns of the revocations, CAs and transit key versions that it undoes, also in check mode.
  - status - warns of a CA or CRL in a PKI mount that expires soon. Run the playbook ``policies``, so that ``holdfast-status`` may read
    ``sys/mounts``. Until then, they are listed as not checked.
  - configure - generates a declared PKI root once, and warns if writing a PKI or SSH role resets undeclared fields.
  - web UI - lists PKI, SSH and transit mounts.
