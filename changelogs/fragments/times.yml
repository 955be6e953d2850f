---
breaking_changes:
  - >-
    recover_secrets - ``holdfast_items_before`` refuses a time without a zone, which it took for UTC. A local time
    could bring back an older secret. Add ``Z`` or an offset.
minor_changes:
  - playbooks - a time can also be a Unix time, or what ``date``, systemd or Go print with UTC or an offset.
bugfixes:
  - restore, rebuild, drill - ``2026-03-01T02-10`` is refused. Its minutes were taken for a zone.
  - rebuild - a time no longer takes the snapshot of a rehearsal without asking, if the other side went on.
  - restore - a time is not refused for a missing snapshot that is later than one that was found after that time.
  - restore - the running cluster's own snapshots are not called those of another side.
  - drill - a snapshot that is chosen by its time is not overdue.
