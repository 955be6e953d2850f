---
bugfixes:
  - upgrade, rolling_restart, raft_gate, raft_step_down - an upgrade from OpenBao 2.5 or earlier to 2.6 could stop
    halfway, because autopilot calls the upgraded followers unhealthy. Repeat the run to finish such an upgrade.
