---
minor_changes:
  - >-
    restore, rebuild, raft_snapshot, raft_dump - on OpenBao and Vault, a warning names the mounts that can manage
    credentials in other systems. A restore can drop database users that are in use, and no undo brings them back.
    ``restore --check`` gives the warning too, and the manual says what to do afterwards.
bugfixes:
  - >-
    restore, rebuild, raft_snapshot - when OpenBao or Vault ends an upload after 30 seconds, the error says how much was
    sent in what time, and gives settings that suffice. Before, it reported a TLS error.
  - >-
    restore, rebuild, raft_snapshot - an upload may pause for 60 seconds instead of 10. If the connection breaks before
    the whole file is sent, the error says that nothing was restored. If it breaks afterwards, the outcome is always
    reported as unknown.
