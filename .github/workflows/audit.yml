# SPDX-License-Identifier: GPL-3.0-or-later
---
name: Audit
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 5 * * 1"  # Advisories appear without a commit.
  workflow_dispatch:
permissions:
  contents: read
jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: python -m pip install pip-audit==2.10.1
      # Even with --strict, pip-audit leaves out a pin whose marker does not match, and it takes only one version of a
      # package at a time. So each pin gets its own file, without the marker.
      - name: Look up every pinned package, and fail if one has an advisory or is skipped
        shell: bash  # This sets pipefail.
        run: |
          files=roles/holdfast_node/files
          grep -hoE '^[^ #]+' requirements/dev.txt $files/requirements.lock $files/extras/*.lock |
            sort -u | split --lines=1 - "$RUNNER_TEMP/pin-"
          printf '%s\n' "$RUNNER_TEMP"/pin-* | xargs -n 1 pip-audit --strict --disable-pip --no-deps --requirement
