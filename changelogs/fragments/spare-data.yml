---
breaking_changes:
  - clean, decommission - The unseal keys and the static seal key always move to ``old-keys``, unless they lie in a test
    cluster's ``holdfast_local_dir``. To make all snapshots unreadable, delete that directory afterwards.
