---
breaking_changes:
  - playbooks - The ``vars`` of ``import_playbook`` refuse the settings that last on the servers, such as
    ``holdfast_audit``, ``holdfast_release`` and ``holdfast_config``, and the variables that those use. Move each one
    that the error names to the inventory.
