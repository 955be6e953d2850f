---
breaking_changes:
  - build, grow, shrink, rolling_restart, upgrade, adopt - the hosts try what a leader needs whenever their present or
    planned configuration has a ``plugin_directory``. A missing first or unused plugin is now refused before the leader
    steps down, and such a host no longer counts towards the failure tolerance.
  - status, build, grow - from OpenBao 2.7 on, a host needs each declared plugin unless ``plugin_auto_register`` is
    false, also if the block has no ``sha256sum``.
bugfixes:
  - status - a plugin that is declared without ``sha256sum`` may differ between the hosts.
