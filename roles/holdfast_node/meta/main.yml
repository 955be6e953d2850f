# SPDX-License-Identifier: GPL-3.0-or-later
---
galaxy_info:
  author: The holdfast developers
  description: Installs, configures and runs a holdfast, OpenBao or Vault server, even on hosts without internet access
  company: none
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: Debian
      versions: [bookworm, trixie]
    - name: Ubuntu
      versions: [noble]
  galaxy_tags: [security, storage, vault, openbao, raft]
allow_duplicates: true  # Otherwise Ansible skips a second entry in a play's roles.
dependencies: []
