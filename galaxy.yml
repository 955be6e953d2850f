# SPDX-License-Identifier: GPL-3.0-or-later
---
namespace: holdfast
name: raft
version: 0.11.0
readme: README.md
authors:
  - The holdfast developers
description: Builds, grows, shrinks, saves and restores Raft-backed clusters that speak the Vault and OpenBao API
license:
  - GPL-3.0-or-later
  - BSD-2-Clause
  - Apache-2.0
tags:
  - security
  - storage
  - infrastructure
  - raft
  - vault
  - openbao
dependencies: {}
# `make release REPOSITORY=…` sets them.
repository: https://example.com/holdfast/raft
documentation: https://example.com/holdfast/raft
issues: https://example.com/holdfast/raft
build_ignore:
  - .*
  - .venv
  - .state
  - build
  - dist
  - node/.*
  - node/tests
  - node/typings
  - bench
  - tools
  - requirements
  - inventories/local*.yml
  - snapshots
  - old-keys
  - tests
  - extensions
  - Makefile
  - pytest.ini
  - ruff.toml
  - ansible.cfg
  - '*.tar.gz'
  - roles/holdfast_node/files/*.tar
  - __pycache__
