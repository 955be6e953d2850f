---
breaking_changes:
  - seal, raft_seal - check mode only warns, and no longer fails, if an election decides whether the standbys can be
    sealed.
  - holdfast_node - for a running server whose unit only had to be enabled or reloaded, ``done`` has ``enable`` or
    ``daemon-reload`` instead of ``start``. ``build`` no longer reports such a server as started.
  - modules - an empty ``BAO_TOKEN`` no longer hides ``VAULT_TOKEN``, which made playbooks fail with status 403. The
    same applies to the variables for the address, the CAs, the client certificate and the TLS server name.
bugfixes:
  - unseal - the error about a server that does not respond no longer quotes the logs of the other servers.
  - build, grow, upgrade - wait until a server that was sealed or stopped knows the leader. With a snapshot schedule,
    the run could fail with ``local node not active but active cluster node not found``.
  - build, grow - no longer warn that the cluster has no leader while the leader is in ``holdfast_retired``.
  - shrink - print ``build`` as the next step after a host was replaced under the same name, with
    ``holdfast_wipe=false``.
  - shrink - warn about a host that stays because it is both in ``holdfast_retired`` and in the cluster's group.
  - seal - with ``--limit``, seal the leader first, and only then look for the namespaces that this has sealed.
  - rolling_restart, build, shrink - the check of the leader's successors reads the mount tables, and no longer sends
    requests to every mount. With an audit device or a plugin, the closing report asks the mounts once instead of twice.
