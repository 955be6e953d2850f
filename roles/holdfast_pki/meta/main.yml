# SPDX-License-Identifier: GPL-3.0-or-later
---
galaxy_info:
  author: The holdfast developers
  description: Manages a small CA on the controller, with the certificates of the API listeners and their clients
  company: none
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: Debian
      versions: [bookworm, trixie]
    - name: Ubuntu
      versions: [noble]
  galaxy_tags: [security, tls, certificates]
allow_duplicates: true  # Otherwise Ansible skips a second entry in a play's roles.
dependencies: []
