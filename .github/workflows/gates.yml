# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Release checks
on:
  schedule:
    - cron: "17 9 * * 0"
  push:
    tags: ["*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  gates:
    runs-on: ubuntu-24.04
    container:
      image: python:3.15-bookworm  # Debian 12 with git
      options: --privileged --init --volume /tmp  # The tests create namespaces and overlay mounts.
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # Some tests install an earlier release from its commit.
          persist-credentials: false
      - uses: ./.github/actions/set-up
      - uses: ./.github/actions/set-up-gates
      - run: make gates STRICT=1
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: gates
          include-hidden-files: true
          path: .state/gates/results/*.log
