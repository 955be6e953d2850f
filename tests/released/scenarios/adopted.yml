# SPDX-License-Identifier: GPL-3.0-or-later
---
about: an OpenBao with its own unit and drop-ins is adopted, and its host's files are copied to $RECORDING
layout: renamed
outage: .inf
steps:
  - hosts: {vault1: bookworm, vault2: bookworm, vault3: bookworm}
  - install: [vault1, vault2, vault3]
  - shell: |
      set -e
      mkdir "$RECORDING/before"
      cd ../../machine-1/root
      cp -a --parents etc/bao etc/systemd/system/bao* usr/lib/systemd/system/bao* "$RECORDING/before"
  - play: adopt
    variables: {holdfast_export_file: production.yml}
  - inventory: production.yml
  - play: adopt
    variables: {holdfast_confirm: production}
  - adopted: 3
  - shell: |
      set -e
      mkdir "$RECORDING/host" "$RECORDING/controller"
      cp -a production*.yml init.json ca.pem "$RECORDING/controller"
      sed -i "s#$PWD#@FOLDER@/controller#; s#${PWD%/controllers/*}#@FOLDER@#" "$RECORDING/controller/production.yml"
      cd ../../machine-1/root
      cp -a --parents etc/bao etc/systemd/system/bao* usr/lib/systemd/system/bao* "$RECORDING/host"
      cp -a --parents etc/openbao-managed etc/needrestart/conf.d/bao.conf opt/openbao-releases "$RECORDING/host"
      # The restart lock names the controller.
      rm "$RECORDING"/host/etc/openbao-managed/default/turn "$RECORDING"/host/opt/openbao-releases/current/bin/bao
