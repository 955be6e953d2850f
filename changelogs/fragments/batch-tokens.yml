---
bugfixes:
  - playbooks and modules - a batch token can restart and upgrade servers, and change the membership.
breaking_changes:
  - >-
    build, grow, snapshot_schedule, migrate - a run that must create tokens is refused before its first change if it has
    a batch token, or one with limited uses. Use a service token.
