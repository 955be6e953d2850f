---
bugfixes:
  - >-
    status, raft_info - an OpenBao server that still has its keys from before a restore gets the commands for a restart.
    Before, the advice was to check its address.
  - >-
    status - without root, a server that its supervisor restarted during the check could be reported as unable to start,
    because of its own ports.
