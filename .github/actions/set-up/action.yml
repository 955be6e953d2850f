# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Set up the slow tests
description: Installs Python, micromamba and the system packages.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version: "3.11"
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - run: sudo .ci/install-packages
      shell: bash
    - name: Prepare Ubuntu for Debian machines and for the drill's sandbox
      run: |
        sudo apt-get install --yes debian-archive-keyring
        sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      shell: bash
