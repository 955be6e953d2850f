---
breaking_changes:
  - build, rolling_restart - report a seal migration only once the leader has the new seal, and also predict it in check
    mode.
bugfixes:
  - build, grow, upgrade, rolling_restart - store a snapshot after a seal migration, because no earlier one can be
    restored into the cluster. Without a schedule, the command is printed below ``next:``.
minor_changes:
  - restore, rebuild, drill - if no stored snapshot matches, for example because a date was given, list the five newest
    with their times.
