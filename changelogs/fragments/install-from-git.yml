# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - collection - it includes the server's source, so a collection that is installed from git or made by C(make collection) builds a holdfast
    cluster with no further step.
  - make dist - needs none of the development tools, and shows its progress.
  - make test - runs the fast tests, in under 10 minutes and without root. C(make test-slow) runs the others, C(make test-all) both, and
    C(make docs) builds the documentation site.
