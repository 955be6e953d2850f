---
breaking_changes:
  - playbooks and roles - Only a close spelling of one of our variables stops a run, and never a name that a template
    uses. ``status``, ``unseal``, ``seal`` and ``snapshot`` only warn of a name in the inventory. Read the warnings,
    because a name such as ``holdfast_auto_unseal`` now counts as your own.
