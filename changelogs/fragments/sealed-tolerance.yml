---
breaking_changes:
  - node - autopilot's ``failure_tolerance``, the metric ``vault_autopilot_failure_tolerance`` and the web UI counted
    sealed servers as possible leaders. Three servers with both standbys sealed showed 1, although the loss of the
    leader stopped the cluster. The figure is now at most the number of healthy, unsealed voters minus one, as soon as
    the leader runs this version. So the critical alert ``HoldfastNoFailureTolerance`` now fires for such a cluster,
    and a script that waits for a tolerance of 1 must first unseal a standby.
