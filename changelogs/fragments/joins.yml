---
minor_changes:
  - raft_join - the result ``membership`` tells a confirmed membership from an assumed one, and ``displaced`` lists the
    members that OpenBao or Vault has removed because the new server has their cluster address.
bugfixes:
  - raft_join, raft_unseal, grow - a server that was admitted and never received the data is recognised. The error gives
    the address at which the leader tries it, and the way out.
  - raft_join, build - a node ID may contain spaces.
  - raft_bootstrap - Ctrl-C and SIGTERM wait until the keys of a new cluster are stored.
  - raft_snapshot - a save deletes the temporary files that killed saves have left more than a day ago. A restore warns
    of data from a newer version. A full disk, an encrypted file and a proxy's size limit are named as such.
  - snapshot - a cluster's name may contain an environment variable, such as ``$HOME``.
breaking_changes:
  - raft_snapshot, snapshot - a save keeps a snapshot of the same cluster that has a higher Raft index. If that file was
    there before the save, it is moved aside with a warning. Set ``force`` to overwrite it.
  - raft_snapshot, restore - check mode refuses a snapshot that needs another static seal key, as the real run does. Put
    that key into ``previous.seal.key``.
  - status, raft_info - a server that never received the data of its join is reported as ``unfinished_join``, not as
    ``sealed`` or ``empty_member``. Add that name to any filter of the findings.
