---
minor_changes:
  - playbooks - the result file has the time of the run's start in ``started``, and warns of a skipped cluster.
bugfixes:
  - playbooks - the result file is this run's, also if an earlier play fails, tags skip the playbook, a later file
    cannot be loaded, or the disk is full.
security_fixes:
  - playbooks - with ansible-core 2.22, the result file hides the values of encrypted variables as the console does, and
    is written to the named path even if that contains one.
