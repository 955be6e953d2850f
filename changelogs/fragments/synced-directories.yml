# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - modules - the directory is now synced after writing the CA's key, a certificate, the keys of a rekey, a snapshot, a dump or a
    server's configuration. A power failure shortly after a successful run could bring back the old file, or lose a new one.
