---
bugfixes:
  - playbooks - A printed command acts on the cluster of the run, also after an import with ``vars``. It repeats the
    import's settings, except those that may hold a secret.
