---
breaking_changes:
  - build, grow, rolling_restart, rotate_certificates - while a leader serves, a run that changes the version stops if
    it cannot save a snapshot first. Give it a token that may save one, or set ``holdfast_override=rollback_snapshot``.
