# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - node - on Python 3.11.2, the version in Debian 12, valid request bodies above about 150 KB with quotes or non-ASCII text are no longer
    rejected with "failed to decode JSON input".
  - node - a server whose log is on a full disk now exits with status 0 instead of 120 after a clean shutdown.
