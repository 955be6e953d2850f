---
bugfixes:
  - raft_seal - check mode no longer promises to seal every OpenBao standby that has
    ``disable_standby_reads``. It warns of the servers that may keep their keys in memory, as it does for Vault.
