---
bugfixes:
  - raft_seal - check mode no longer claims that it would seal every OpenBao standby that has
    ``disable_standby_reads``. It warns of the servers that would keep their keys in memory, as it does for Vault.
