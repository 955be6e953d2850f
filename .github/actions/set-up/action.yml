# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Set up the slow tests
description: Installs the system packages and micromamba in a container with Debian 12.
runs:
  using: composite
  steps:
    - run: .ci/install-packages && git config --global --add safe.directory "$PWD"
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
