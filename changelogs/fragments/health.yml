# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    status - logs in to the hosts of every product, and checks the connections between the members, the seal and each
    mount. Run the playbook ``policies``, so that ``holdfast-status`` may list the auth methods and namespaces.
  - raft_info - add the option ``read_snapshot``.
  - >-
    server - ``sys/seal-status?test_seal=true`` tests the seal now, and autopilot's state names the voters that are not
    connected.
breaking_changes:
  - >-
    status, raft_info - a dead seal, a mount that serves nothing, members that cannot reach each other, and a probe that
    ends with an unknown error are now problems. Such clusters were wrongly called healthy.
  - >-
    status, raft_info - both now compute the same failure tolerance. It is never higher than autopilot's, and leaves out
    a server that has just failed. ``status`` prints the checks that were not possible in one line.
  - >-
    build, rolling_restart, upgrade - refuse to restart a server whose seal does not work, on all products, unless the
    restart changes the seal's settings. They also refuse if the leader fails to send the snapshot on which the unseal
    keys are verified. ``holdfast_force=true`` overrides both.
  - >-
    drill - fails if the key service answers the server's own credentials or key with an error. The verdict was
    ``archive_only``, although no snapshot could be opened.
