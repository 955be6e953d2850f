---
breaking_changes:
  - holdfast_node - the systemd unit of holdfast forbids swap, as that of OpenBao and Vault does. The upgrade's restart
    applies it. Give a server that relied on swap more memory first.
