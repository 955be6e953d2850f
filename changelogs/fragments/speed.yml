---
minor_changes:
  - playbooks - A ``build`` that changes nothing is faster. ``--list-tasks`` shows a restart as one task.
