# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - node - transit restores every backup that it makes, and decrypts every batch that it encrypts.
    A batch may have 8 MiB.
  - node - the errors for too much JSON and for a transit key with too many versions name the setting or the remedy.
  - node - an ECDSA key signs a ``prehashed`` input of any SHA-2 size without ``hash_algorithm``.
  - configure - a changed setting of a transit key names the path ``keys/NAME/config``.
