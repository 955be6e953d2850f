---
minor_changes:
  - playbooks - ``holdfast_report_file`` names a file that gets the run's result as JSON, also after a failure. The page
    "Run it from CI" has complete jobs for GitLab and GitHub.
  - playbooks - a run names the files that it has changed in a home that is in a git repository. Keys that are encrypted
    there get no reminder to back them up.
  - brief - the callback names the changes of your own plays, ends such a run with a recap, and follows
    ``show_custom_stats``.
  - build and grow - while retired hosts are still members, they print the command of ``shrink`` instead of two
    warnings. ``raft_peer`` has the option ``leaving`` for that.
breaking_changes:
  - playbooks and modules - with ``CI=true``, new unseal keys, seal keys, CA keys and generated passwords are refused in
    the working copy, and anywhere on a runner that serves one job. Create them on a machine that keeps its files, list
    a lasting directory in ``holdfast_persistent_paths``, or set ``holdfast_allow_ephemeral`` for a throw-away cluster.
  - decommission, recover_quorum and rebuild - a ``holdfast_confirm`` in the inventory no longer confirms them. Give it
    with ``-e``.
  - holdfast_node - under systemd, a new socket or ``log_file`` directly in ``/tmp`` or ``/var/tmp`` is refused, because
    no other program could see it. Use a directory below ``/run`` or ``/var/log``.
bugfixes:
  - build - the addresses beside the key file follow the servers, so that ``decommission`` and ``clean`` recognise the
    cluster's keys after all addresses have changed.
  - shrink - a dry run after one of ``build`` reports no problem for the servers that would have joined.
  - holdfast_node - with ``ProtectSystem`` set to ``yes`` or ``full``, the unit allows writes to a configured path that
    this protects.
