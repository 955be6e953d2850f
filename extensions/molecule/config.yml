# SPDX-License-Identifier: GPL-3.0-or-later
---
# Molecule's prerun would install a copy over the user's collection. The scenarios use a link to this checkout instead.
prerun: false
dependency:
  name: shell
  command: >-
    sh -c 'mkdir -p build/ansible_collections/holdfast && cd build/ansible_collections/holdfast
    && { test -e raft || ln -sfn ../../.. raft; }'
provisioner:
  name: ansible
  config_options:
    defaults:
      internal_poll_interval: 0.005 # The default takes processor time from the local servers.
  env:
    # HOLDFAST_MOLECULE_COLLECTIONS selects an installed collection instead of the checkout.
    # A relative path starts at the scenario's directory.
    ANSIBLE_COLLECTIONS_PATH: ${HOLDFAST_MOLECULE_COLLECTIONS:-../../../build}
