---
bugfixes:
  - build, raft_bootstrap - wait ten minutes for the response that has the only copy of the keys. The advice for lost
    keys names all servers.
