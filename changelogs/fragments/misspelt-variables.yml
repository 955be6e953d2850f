---
breaking_changes:
  - playbooks and roles - A variable that resembles one of ours stops the run, and so does a misspelt key in the seal,
    the audit options or the server's settings. Rename each variable for which 0.9.0 prints ``did you mean``, and remove
    ``holdfast_data_dir`` where there is no ``holdfast_service``.
  - playbooks - An unknown ``holdfast_`` variable in ``-e NAME=VALUE`` stops the run, unless a template of the inventory
    uses it. Correct it, or give your own variables another prefix.
  - modules - ``holdfast_api`` with an unknown key, or one that is no dictionary, fails the task. Remove the keys of
    which 0.9.0 warns.
