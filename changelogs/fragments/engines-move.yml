# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - snapshot conversion - PKI, SSH and transit mounts move to and from holdfast. A mount stays behind if the new product would not enforce
    one of its settings. It also stays behind if ``--leave-behind`` or ``holdfast_leave_behind`` names it, so remove its name to move it.
  - migration_proof - with holdfast on either side, the proof compares these mounts, including their revocations. Each transit key must accept
    the old cluster's ciphertexts, signatures and HMACs, so the token must be allowed to use the keys.
