---
breaking_changes:
  - raft_certificate - the deprecated module is removed. Use ``holdfast_pki``.
  - filters - the deprecated ``argv``, ``conflicts``, ``ephemeral``, ``options`` and ``survey`` are removed. Write
    commands as lists, list servers with ``members``, and leave the checks to the playbooks.
  - on_controller - the option ``copy`` is removed. Use ``ansible.builtin.copy``.
