# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Set up OpenBao
description: Installs two releases of OpenBao, and names them in BAO_BIN and BAO_BIN_OLDER.
runs:
  using: composite
  steps:
    - name: Install OpenBao
      shell: bash
      run: |
        download() {  # VARIABLE VERSION ARCHIVE CHECKSUMS
          mkdir "/opt/openbao-$2"
          cd "/opt/openbao-$2"
          curl -fsSL --remote-name-all "https://github.com/openbao/openbao/releases/download/v$2/"{"$3","$4"}
          sha256sum --check --ignore-missing "$4"
          tar -xzf "$3" bao
          echo "$1=$PWD/bao" >> "$GITHUB_ENV"
        }
        download BAO_BIN 2.7.4 openbao_2.7.4_linux_amd64.tar.gz checksums.txt
        download BAO_BIN_OLDER 2.6.6 openbao_2.6.6_linux_amd64.tar.gz checksums.txt
