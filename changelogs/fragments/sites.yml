---
minor_changes:
  - >-
    playbooks - ``holdfast_zone`` names what fails together, and ``holdfast_active_zone`` makes all other hosts a
    standby site. ``build`` switches over, and ``recover_quorum`` fails over. See ``docs/operate/sites.md``.
  - >-
    recover_quorum - a later run takes the lost hosts back, and keeps their last data aside.
  - >-
    raft_peer - ``non_voters`` demotes members in the same plan, after all promotions.
  - >-
    raft_join - ``keep_role`` leaves the role of a member unchanged.
  - >-
    raft_info - ``nodes_only`` reads only the status of each address.
bugfixes:
  - >-
    build - roles change in one plan, with promotions first. Before, the cluster could end with other voters than the
    inventory has.
  - >-
    recover_quorum, build, raft_peer - a recovered non-voter of OpenBao keeps its vote after the next election.
  - >-
    recover_quorum - warn if the survivors are non-voters, and say how to promote them.
  - >-
    recover_quorum - the firewall rules let the lost members of holdfast connect, so that they stop serving.
  - >-
    restore - the members of OpenBao keep their roles, also if the snapshot has other non-voters.
breaking_changes:
  - >-
    status, raft_info - two leaders of one cluster are a problem, also among retired hosts, and the playbooks refuse
    changes until one is left. Before, ``status`` could advise removing the recovered servers. Run ``recover_quorum``
    again to stop the old ones.
  - >-
    playbooks - ``holdfast_zone`` and ``holdfast_active_zone`` were ignored. Rename variables of your own that have
    these names.
