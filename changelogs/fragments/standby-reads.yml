---
breaking_changes:
  - holdfast_node - every OpenBao since 2.5 gets ``disable_standby_reads = true`` unless the inventory has a value, at
    the price of one rolling restart. The leader then serves all reads. To keep reads at standbys, first set it to
    ``false`` in ``holdfast_node_settings``. If a namespace has its own seal, the playbooks stop until you have set a
    value.
  - adopt - an OpenBao whose standbys answer reads has the difference ``disable_standby_reads``. Name it in
    ``holdfast_accept_differences``, or set it to ``false`` in ``holdfast_node_settings``.
