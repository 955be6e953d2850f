---
bugfixes:
  - holdfast_node role - without systemd, a server that had crashed counted as ready until it was started again.
