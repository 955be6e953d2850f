---
release_summary: >-
  Before you install this version, run ``ansible-galaxy collection verify --offline holdfast.raft | grep -v
  __pycache__``, and move the files that it lists out of the collection. Earlier versions stored unseal keys
  and snapshots there if a path began with
  ``playbook_dir``, and an update deletes them. See ``docs/operate/restart-and-upgrade.md``.
breaking_changes:
  - >-
    playbooks and modules - a run that would write keys, a CA or a snapshot into an installed collection is refused, and
    so is a playbook whose ``password`` lookup would. Start such paths from ``inventory_dir``. Keys that are there
    already are still read, and each playbook prints the command that moves them.
  - >-
    build - an imported ``build`` creates no new cluster while settings are in ``group_vars`` or ``host_vars`` beside
    the importing playbook, where Ansible hides them from it. An existing cluster gets a warning. Move them beside the
    inventory, and review them with ``--check --diff``.
  - playbooks - a value that ``-e NAME=VALUE`` has cut at a space is refused, and the error shows the right quoting.
  - >-
    recover_secrets - a time such as ``14.30`` in ``holdfast_items_before`` means 14:30, and no longer 14:00. Other
    fractions of an hour are refused. The report repeats the time.
  - >-
    playbooks - beside other plays, an imported playbook is skipped if ``--limit`` or the inventory leaves it no host. A
    direct call and a file with only plain imports for one cluster still fail.
bugfixes:
  - playbooks - a variable that cannot be templated is reported with its entry, and with the file that a lookup could
    not read.
  - playbooks - a playbook that is imported twice validates its variables both times, and ``migrate`` can be skipped by
    a condition.
  - playbooks - a variable that does not work in the ``vars`` of ``import_playbook`` gets a warning.
