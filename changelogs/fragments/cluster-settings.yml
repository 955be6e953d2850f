---
breaking_changes:
  - playbooks - a run stops if its group has several cluster names, or if its hosts disagree about a variable of the
    whole cluster. Only ``status``, ``unseal``, ``seal`` and ``snapshot`` still warn. Choose one cluster with
    ``holdfast_group``, and set such variables for its whole group.
