# SPDX-License-Identifier: GPL-3.0-or-later
---
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
env:
  ALLOWED_SKIPS: .ci/allowed-skips.txt
jobs:
  fast:
    name: test on Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13", "3.14", "3.15"]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
          cache: pip
          cache-dependency-path: requirements/dev.txt
      - run: make test KEEP_GOING=1
      - name: Follow the README's tour
        run: |
          sudo apt-get update -qq && sudo apt-get install -y -qq zsh
          .venv/bin/python -m pytest -q tests/playbooks/test_tour.py -k readme
  controller:
    name: controller with ${{ matrix.system }} and Python ${{ matrix.python }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        include:
          - {system: ubuntu-24.04, python: "3.11"}
          - {system: macos-15, python: "3.15"}
    env:
      PYTHONPATH: ${{ github.workspace }}/build
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: ${{ matrix.python }}
      - name: Install the newest ansible-core for this Python
        run: |
          python -m pip install ansible-core -r tests/unit/requirements.txt
          make build/ansible_collections/holdfast/raft
      - name: Build the server's archive for a Linux host
        run: python roles/holdfast_node/files/build_archive.py --target cp311-x86_64-glibc2.36 --cache dist
      - name: Let two runs take turns
        run: >-
          python -m pytest tests/unit/plugins/lookup/test_cluster_lock.py
          tests/unit/plugins/plugin_utils/plan/test_lock.py
      - name: Download a release without asking the system for proxies
        run: gpg --version && python -m pytest tests/unit/roles/test_release_download.py -k proxies
      - name: Check that the converter says what it needs before it is installed
        if: runner.os == 'macOS'
        shell: python
        run: |
          import pytest
          from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import converter
          with pytest.raises(converter.RaftError, match="needs a controller with Linux"):
              converter.install(None)
  slow:
    name: ${{ matrix.target }}
    runs-on: ubuntu-24.04
    container:
      image: python:3.15-bookworm  # Debian 12 with git
      options: --privileged --init --volume /tmp  # The tests create namespaces and overlay mounts.
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        target:
          - check
          - check-workflows
          - test-sanity
          - test-released
          - test-node-slow
          - test-collection-slow
          - test-live
          - test-hosts
          - test-openbao
          - test-molecule
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # Some tests install an earlier release from its commit.
          persist-credentials: false
      - uses: ./.github/actions/set-up
      - uses: ./.github/actions/set-up-openbao
        if: matrix.target == 'test-openbao'
      - name: Run make ${{ matrix.target }}, and fail on an unexpected skip
        shell: bash  # This sets pipefail.
        run: make ${{ matrix.target }} 2>&1 | python3 -m tools.ci.skips
