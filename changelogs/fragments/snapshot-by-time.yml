---
minor_changes:
  - restore, rebuild, drill, recover_secrets - wherever ``latest`` is accepted, so is a time such as
    ``2026-03-01T02:40Z``, for the newest snapshot up to then.
  - restore, rebuild - a dry run lists the snapshots around its choice, and ends with the command that restores exactly
    that one. A refusal names it too.
