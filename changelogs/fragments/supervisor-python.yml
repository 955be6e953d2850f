---
bugfixes:
  - holdfast_node - OpenBao and Vault now start without systemd on a host with Python 3.8.
