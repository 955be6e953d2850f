# SPDX-License-Identifier: GPL-3.0-or-later
---
about: a host is lost for good and replaced under its name, while a change of the configuration waits for all
ci: true
outage: 1
steps:
  - hosts: {vault1: bookworm, vault2: trixie, vault3: bookworm}
  - play: build
  - shell: sudo holdfast status  # as an administrator types it: address and CA are those of the server
    host: vault2
    prints: "Sealed +false"
  - lose: vault1  # which leads, being the first that was built
  - play: shrink
    variables: {holdfast_remove: vault1}
  - hosts: {vault1: trixie}
  - variables: {holdfast_node_log_format: standard}
  - play: build
  - play: build
    changed: 0
  - seeds: [171, 92]  # A harmless change and a sealed leader. They are here to save CI a build.
