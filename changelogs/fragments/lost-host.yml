---
minor_changes:
  - brief callback - the progress line names the hosts that a task is waiting for.
  - >-
    examples, AWX project - they set SSH's keepalive, so that a host that is lost during a task fails within about 30
    seconds instead of two hours. For your own project, see "A host that cannot be reached" in the manual.
  - >-
    build - if the hosts trust an intermediate of your own CA, ``holdfast_ca_cert`` may change to its root. The refusal
    of a certificate from another intermediate says to name the root.
bugfixes:
  - >-
    raft_join - the error of a failed join names the proxy as a possible cause. The manual's example of ``NO_PROXY``
    also covers DNS names.
  - snapshot_job, raft_drill - a full disk and other system errors are no longer blamed on missing privileges.
  - build, grow - the refusal of an API address that cannot be reached names the variables that set it.
  - shrink - if a member has the address of a retired host, the refusal says to delete the old entry.
  - build, status, raft_bootstrap - if no server has data but the keys exist, the advice begins with the mounts.
