---
breaking_changes:
  - clean, decommission - The unseal keys and the static seal key always move to ``old-keys``, unless they lie in a test
    cluster's ``holdfast_local_dir``. To make all snapshots unreadable, delete that directory afterwards.
  - build, holdfast_node - A new ``holdfast_node_data_dir`` is refused if it is a copy from before the server's last
    write. Stop the server first, and then move its data.
  - shrink - A running member is no longer removed because the inventory lacks it, and the run fails instead. Move its
    host to the group ``holdfast_retired``, or name it in ``holdfast_remove``.
