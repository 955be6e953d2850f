---
breaking_changes:
  - raft_snapshot, restore - an OpenBao standby that has no reachable address of its own, as behind a load balancer, is
    always returned in ``stale_standbys``, and the playbook fails at its end. Such a standby was often left with the old
    data without a message. Give each server's own address, even with ``disable_standby_reads``.
  - raft_snapshot, restore - a follower that is sealed, stopped or cut off during a restore gets a warning, like one
    that was down before. It used to fail the restore after the whole timeout, and the other standbys were not reloaded.
    Run ``status`` afterwards if your automation needs every server in service.
minor_changes:
  - restore - prints the lost revocations and key versions, and the members that may have to join again, before the
    upload. A repeated run prints the first run's losses too. For this, the run reads the present state and any
    converted snapshot once more.
  - build, status - warn of a restore that this controller has begun and not finished (``restore_unfinished``).
bugfixes:
  - playbooks - after a change, the summary waits up to 15 seconds for autopilot before it calls a member unhealthy. It
    leaves the advice to remove a dead member to ``status``.
  - restore - the error of a repeated restore names the first run's backup as the state before the restore.
  - raft_snapshot - a leader that is lost and replaced during a restore is reported without waiting for the timeout.
