---
bugfixes:
  - >-
    build, rolling_restart - after a migration to unseal keys, the servers of OpenBao and Vault restart once
    more. Most could save no snapshot as the leader.
  - recover_quorum - a dry run that plans a recovery no longer says that nothing would change.
breaking_changes:
  - >-
    recover_quorum - the servers keep their version, plugins and settings, apart from what they need in order to serve.
    Run ``build`` afterwards to apply what the run names as pending, and to join the hosts that it has left out.
  - >-
    playbooks - without a leader, the servers start with the version and plugins that they have, so run ``build`` twice
    to upgrade a stopped cluster. If they cannot lead, ``build`` gives all of them the inventory's at once.
