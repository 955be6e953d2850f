---
breaking_changes:
  - playbooks - a running cluster of holdfast below data format 7 gets no other version, and a server older than 0.6.0
    takes no part in a migration. Upgrade with 0.9.0 and ``holdfast_finish_upgrade=true`` first, or stop all servers and
    run ``build``.
  - node - a server refuses peers older than 0.6.0, offers all features on older data, and raises its format to 7.
    Policies may gain rights then, so search the leader's log for ``a policy has gained rights``.
  - node - the JSON of ``operator init -status``, ``operator members`` and ``operator raft autopilot state`` has only
    the keys of ``bao``. Read ``.Initialized``, ``.Nodes`` and ``.Healthy``.
  - adopt - an inventory that 0.6.0 or earlier wrote counts as different. Remove it before you export again.
  - internal modules, and copies of the collection's playbooks, may now break in any release. Import the playbooks.
