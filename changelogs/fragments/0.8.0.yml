---
release_summary: >-
  **If you have used an earlier version, check three things now.** A server of OpenBao or Vault that was away during a
  rekey looks healthy, and seals itself when it is elected. On OpenBao with ``disable_standby_reads``, each change of
  leader seals the namespaces that have their own seal. A standby whose host lacks an audit receiver or a plugin fails
  its clients once it leads. ``docs/operate/upgrade-notes.md`` says what to do about each.
  This version counts a standby only if it could take over, and warns before a CA expires. Some runs that used to
  succeed now fail or are refused, so read the porting guide. holdfast's data format is the same as in 0.7.0.
