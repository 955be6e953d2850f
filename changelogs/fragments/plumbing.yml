---
minor_changes:
  - node - For the command, an entry such as ``.example.com`` in ``NO_PROXY`` also covers ``example.com``.
  - playbooks - A printed command names the run's private key and password files by their absolute paths.
