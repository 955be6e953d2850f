# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Set up the gates
description: Adds the programs that only the gates need, among them two more Pythons and two releases of OpenBao.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v7
      with:
        node-version: "26"
    - name: Install libfaketime, logrotate and Python
      shell: bash
      run: |
        apt-get install -y -qq --no-install-recommends libfaketime logrotate
        micromamba create --yes --quiet --override-channels -c conda-forge -p /opt/python python=3.13
        ln -s /opt/python/bin/python3.13 /usr/local/bin/
    - uses: ./.github/actions/set-up-openbao
