---
bugfixes:
  - playbooks and modules - ansible-runner and ``ansible-navigator --ee false`` no longer need
    ``holdfast_persistent_paths`` when they run outside a container.
