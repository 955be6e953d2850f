---
minor_changes:
  - >-
    playbooks - a run that takes OpenBao from 2.5 or earlier to 2.6 or later warns before it changes a server, if
    ``cleanup_dead_servers`` is on or cannot be read, or if the run would also add a host.
bugfixes:
  - >-
    status - during an upgrade to OpenBao 2.6, a server that lacks only heartbeats is no longer reported as moved or
    unhealthy. The advice was to move its data aside.
  - >-
    rolling_restart, raft_gate - an interrupted upgrade to OpenBao 2.6 can be resumed on unmanaged servers whose node
    IDs differ from their host names. Before, the upgraded servers were not recognised as members.
breaking_changes:
  - >-
    raft_step_down - during an upgrade to OpenBao 2.6, an upgraded non-voter with the default cluster address no longer
    counts in place of a sealed or stopped voter. Bring that voter back first.
