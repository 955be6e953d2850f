---
minor_changes:
  - >-
    node - a Raft server checks every file that its next start would read, in the background and on request at
    ``sys/storage/raft/verify``, and repairs damaged files from memory. The metrics ``holdfast_storage_repairs_total``
    and ``holdfast_storage_damaged_files`` and the alerts ``HoldfastFilesRepaired`` and ``HoldfastFilesDamaged`` report
    the outcome.
  - >-
    node - the error of a server that cannot start because its Raft data is damaged begins with
    ``error_code=damaged_data``.
bugfixes:
  - >-
    node - a server with a damaged log no longer derives its advice from the readable part of that log. A member of
    three could call itself the only voter, and advise starting from a backup of its directory.
  - >-
    node - a leader that cannot read its snapshot file for a follower logs the file's name and writes a new snapshot.
    The follower stayed behind if the file was truncated, and the leader stopped if it was missing.
  - node - a compaction no longer stops the server if an obsolete log segment has been deleted.
major_changes:
  - >-
    node - at a start, a server now compares a restore file with its recorded SHA-256, and a snapshot with its recorded
    size. It refuses to start if they differ, where it used to serve wrong data.
