---
minor_changes:
  - examples - ``examples/own-repository`` imports ``build`` into a ``site.yml``, and ``examples/own-playbook``
    manages a cluster with the roles and the modules. Each has a page in the manual.
