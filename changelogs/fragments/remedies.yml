---
bugfixes:
  - build, grow, upgrade, rolling_restart - stop at a host that cannot be reached, and print the remedy.
  - build - with ``--limit``, start some servers of a stopped cluster without failing for lack of a leader.
  - build - list the first server among those that it has unsealed.
  - build, grow - the command for a reinstalled host has the inventory and the host's name.
  - build, grow, shrink - if the inventory replaces all hosts at once, say to grow first.
  - playbooks - a failure quotes the logs of all hosts, without the errors of clients' requests.
  - playbooks - the error for a variable that needs a fact says that the playbooks gather none.
  - raft_peer - the warning about an even number of voters says how many losses stop the cluster.
  - status - advise ``shrink`` for a dead member, unless that would remove a healthy one too.
breaking_changes:
  - >-
    build, grow, upgrade, rolling_restart - a host that is lost during the changes ends the run, which used to go on
    with the other hosts. Its exit status can be 2 instead of 4.
