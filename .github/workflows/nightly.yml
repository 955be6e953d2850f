# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of a run to repeat
      turn:
        description: Its turn, from 1 to 7
permissions:
  contents: read
jobs:
  nightly:
    runs-on: ubuntu-24.04
    container:
      image: python:3.15-bookworm  # Debian 12 with git
      options: --privileged --init --volume /tmp  # The tests create namespaces and overlay mounts.
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        gate: [properties, server, sim, attack, sequences, soak, turn]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # Some tests install an earlier release from its commit.
          persist-credentials: false
      - uses: ./.github/actions/set-up
      - uses: ./.github/actions/set-up-gates
      - run: make nightly GATE=${{ matrix.gate }}
        env:
          SEED: ${{ inputs.seed }}
          TURN: ${{ inputs.turn }}
      - name: Keep the logs and the fuzzer's failing inputs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.gate }}
          include-hidden-files: true
          path: |
            .state/gates/results/*.log
            node/tests/fuzz/corpus/
  development-core:
    name: build with the development version of ansible-core
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: make plays
      - run: .venv/bin/pip install https://github.com/ansible/ansible/archive/devel.tar.gz
      - run: make cluster
      - name: Check that the build has used that version
        run: .venv/bin/ansible-playbook --version | grep 'core .*dev'
