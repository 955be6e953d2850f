---
minor_changes:
  - playbooks - A ``build`` that changes nothing is faster. ``--list-tasks`` shows a restart as one task.
  - playbooks - A ``holdfast_config`` that all hosts share is evaluated once, not for each host.
  - server - AppRole logins need less processor time, and the command ``holdfast`` starts sooner.
