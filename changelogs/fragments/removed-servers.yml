# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - shrink - a removed OpenBao server that was not stopped went on serving its old data, even to revoked tokens.
breaking_changes:
  - shrink - it seals a removed server that keeps running and answers from its own data, also with
    ``holdfast_wipe=false`` or ``--limit``. Without the permission to seal, it prints the command that stops the server.
  - shrink - it fails at its end if a server that it should stop is still unsealed, or if it has not found or not wiped
    the installation of a running member. A dead host still causes only a warning.
  - status - it fails if a host in ``holdfast_retired`` is no member, and still answers from its old data.
minor_changes:
  - shrink - it warns of a failed login before the removal, with SSH's error.
