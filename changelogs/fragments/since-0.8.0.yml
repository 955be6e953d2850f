---
breaking_changes:
  - policies - run it once, so that the shipped policies may read ``sys/key-status`` and the namespaces, and new hosts
    get their snapshot job without the root token. Old tokens keep working.
  - raft_info, raft_snapshot, raft_dump, snapshot_schedule - a periodic token is renewed only after a tenth of its
    period. Use it at least once in the other nine tenths.
  - playbooks - a member of OpenBao or Vault is not started with another cluster address. Keep the old one, or run the
    printed commands.
  - playbooks - with a ``plugin_directory``, a leader does not step down while a host lacks a plugin, even a first or
    unused one. Such a host does not count towards the failure tolerance.
  - playbooks - from OpenBao 2.7 on, each host needs every declared plugin, unless ``plugin_auto_register`` is false.
  - playbooks - they warn of a missed data key only if a server shows that it lacks the key.
  - build, rolling_restart - a seal migration is reported only once the leader has the new seal.
  - unseal - reads the number of the data key with the same token as the other playbooks. It still works without one.
  - seal, raft_seal - check mode only warns if an election decides whether the standbys can be sealed.
  - renew_certificates - fails if OpenBao or Vault still reject all client certificates after the CA's renewal.
    ``status`` prints the commands that restart them.
  - holdfast_node - a path in the settings that the server could not write, such as a ``log_file`` directly in
    ``/var/log``, is refused before the restart.
  - holdfast_node - a Vault that could not write to its ``plugin_tmpdir`` or ``post_unseal_trace_directory`` gets a new
    unit, and restarts once.
  - holdfast_node - for a running server whose unit was only enabled or reloaded, ``done`` has ``enable`` or
    ``daemon-reload`` instead of ``start``.
  - holdfast_node role - each call inspects the host, so a second call starts a server that has stopped since the first.
  - holdfast_node and holdfast_pki roles - a role that a play lists twice runs each time. With
    ``holdfast_node_state=restarted``, each call restarts the server.
  - raft_peer, raft_step_down, shrink - a voter that is sealed, empty or stopped counts as unhealthy at once, so a
    change that needs it is refused. A sealed holdfast server still counts for the quorum.
  - raft_join - without a token, fails for a server of another cluster, and warns if it cannot confirm the membership.
  - raft_snapshot - a restore on OpenBao keeps the members' roles. If it cannot, it warns and returns ``unset_roles``.
  - raft_snapshot - check mode predicts ``foreign`` and ``retired_keys``, and fails if the real restore would be refused
    for its keys.
  - modules - an empty ``BAO_*`` variable does not hide the ``VAULT_*`` one.
  - modules - with ``use_proxy``, a stopped proxy does not make the servers behind it count as stopped.
  - modules - any failure of an open connection means that the request may have taken effect.
minor_changes:
  - holdfast_node - creates the directories of ``log_file``, ``pid_file``, a ``unix`` listener and similar settings, and
    makes them writable.
  - build, rolling_restart - store a snapshot after a seal migration, because no earlier one can be restored. Without a
    schedule, they print the command.
  - build, grow - warn before a join if the run's token cannot create the token of the new snapshot job.
  - status - the new warning ``snapshot_job_missing`` names a voter that would store no snapshot as the leader.
  - restore, rebuild, drill - list the newest stored snapshots if none matches.
  - playbooks - printed commands keep the run's login and vault options, such as ``-K``, and can be pasted into ``zsh``.
  - holdfast_node - supports Python 3.15.
bugfixes:
  - modules, playbooks - a stopped server is recognised on a controller in another language, and if its name also has an
    address without a route.
  - build - does not restart a returning server of OpenBao or Vault a second time if the data key was never replaced.
  - build, status, unseal, renew_certificates - after the API addresses have changed, they print a command that installs
    new certificates.
  - playbooks - a failed restart is rolled back also if the server's API could not be reached before it.
  - build, grow, upgrade - wait until a server that was sealed or stopped knows the leader.
  - build, grow - work with key holders and a snapshot schedule, and do not warn of keys that the holders have.
  - shrink - wipes a removed Vault server that is sealed, and warns of a retired host that is still in the cluster's
    group.
  - seal - with ``--limit``, seals the leader before it examines anything.
  - rolling_restart, build, shrink - the check of successors sends no request to each mount.
  - raft_bootstrap, raft_join - the play that built a cluster of OpenBao or Vault also brings it back after all servers
    have restarted.
  - raft_join, raft_peer, raft_snapshot - wait for the election just after the leader has restarted.
  - raft_snapshot - a restore does not wait for servers in ``url`` that are no members.
  - holdfast_node - the server's archive is built with tested versions of the build tools, also with
    ``require-virtualenv`` in ``pip.conf``.
  - holdfast_node role - your own play takes no settings from a playbook that was imported before it.
