---
breaking_changes:
  - >-
    playbooks and holdfast_node - a run is refused if a lasting variable that was set for a server is undefined, such as
    ``holdfast_node_listener_settings``. To remove its settings, give it the empty value that the error prints. The next
    ``build`` records the variables' names in each configuration, without a restart.
  - >-
    build and grow - a new host is refused if it lacks a lasting variable that all members have, also with ``--limit``.
