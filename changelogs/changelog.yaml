ancestor: null
releases:
  0.1.0:
    changes:
      major_changes:
      - Playbooks build, grow, shrink, restart, upgrade, seal, unseal, back up, restore and remove clusters,
        and rotate their certificates.
      - The modules manage holdfast, OpenBao and Vault clusters, with check mode and diff.
      - The holdfast server offers KV secrets, policies and tokens through the OpenBao and Vault API.
        It stores data in Raft, PostgreSQL or files.
      - Servers can discover their cluster through AWS, Kubernetes, mDNS or DNS.
      - An AWX project provides job templates, surveys and a workflow.
      release_summary: The first release.
    codename: ''
    fragments:
    - 0.1.0.yml
    modules:
    - description: Manage ACL policies
      name: acl_policy
      namespace: ''
    - description: Install, configure and run a server
      name: holdfast_node
      namespace: ''
    - description: Manage the CA and certificates of a cluster's API
      name: holdfast_pki
      namespace: ''
    - description: Configure autopilot
      name: raft_autopilot
      namespace: ''
    - description: Initialise a cluster and store its unseal keys
      name: raft_bootstrap
      namespace: ''
    - description: Manage a private CA and its certificates
      name: raft_certificate
      namespace: ''
    - description: Back up or restore a cluster whose data is in PostgreSQL
      name: raft_dump
      namespace: ''
    - description: Wait until a server is safe to restart, or is back in service
      name: raft_gate
      namespace: ''
    - description: Read the state of a cluster and its servers
      name: raft_info
      namespace: ''
    - description: Join a server to a cluster
      name: raft_join
      namespace: ''
    - description: Manage the members of a cluster
      name: raft_peer
      namespace: ''
    - description: Check that a build can complete, before it changes anything
      name: raft_preflight
      namespace: ''
    - description: Seal servers
      name: raft_seal
      namespace: ''
    - description: Save or restore a snapshot
      name: raft_snapshot
      namespace: ''
    - description: Move leadership away from servers
      name: raft_step_down
      namespace: ''
    - description: Rotate the cluster port's CA on holdfast servers
      name: raft_tls
      namespace: ''
    - description: Unseal servers
      name: raft_unseal
      namespace: ''
    - description: Finish the upgrade of a holdfast cluster
      name: raft_upgrade
      namespace: ''
    objects:
      role:
      - description: Install, configure and run a server
        name: holdfast_node
        namespace: null
      - description: Manage the CA and certificates of a cluster's API
        name: holdfast_pki
        namespace: null
    plugins:
      inventory:
      - description: Use a running cluster's members as inventory
        name: cluster
        namespace: null
    release_date: '2026-12-24'
  0.2.0:
    changes:
      breaking_changes:
      - shrink - with ``holdfast_remove``, only the named hosts are removed. Members that are missing
        from the inventory group are removed only if it is not set.
      - restore, raft_snapshot - on OpenBao and Vault, restoring another cluster's snapshot requires ``holdfast_take_over=true``
        (``take_over``), because the restore revokes that cluster's leases.
      - node - ``unauthenticated_metrics_access`` used to have no effect. It now exposes metrics without
        a token.
      bugfixes:
      - playbooks - match hosts to members by address. A host whose name differed from its ``node_id``
        could be removed, or restarted without a quorum check.
      - playbooks - check that every voter receives the Raft log before a restart. A voter that only appeared
        healthy could cause quorum loss.
      - playbooks - fix ``snapshot``, ``upgrade``, ``decommission`` and ``restore`` on ansible-core 2.17
        and 2.18. ``restore`` passed invalid JSON to ``holdfast_shares_command``, which replaced the stored
        keys.
      - restore - reject a snapshot that needs a different seal. It used to seal all servers permanently.
      - seal - seal each of Vault's leaders in turn, not only the first.
      - node - a full disk, a quota or a lack of file descriptors no longer stops a server. On a full
        disk, writes get 507 and deletions continue.
      - node - refuse to start behind a PostgreSQL pooler in transaction mode, which made requests fail
        at random.
      - holdfast_node - reject a port, unit or directory that belongs to another program, and reinstall
        the server if its Python has changed.
      - holdfast_node - prevent ``needrestart`` from restarting, and so sealing, servers.
      - awx - the execution environment now has supported versions of Python, ansible-core and the PostgreSQL
        client.
      major_changes:
      - node - add the AppRole and userpass auth methods, user lockout and response wrapping.
      - node - add auto-unseal with a static key, a transit engine or AWS KMS, and seal migration without
        an outage. The playbooks configure it with ``holdfast_seal``.
      - node - add rekey and key rotation, and the ``rekey`` playbook.
      - node - add the ``file`` audit device. The playbooks configure it with ``holdfast_audit``.
      - node - add Prometheus metrics, with alert rules and a Grafana dashboard.
      - playbooks - install OpenBao or Vault from a release file (``holdfast_release``), and manage servers
        that you installed yourself (``holdfast_service``).
      minor_changes:
      - node - standbys serve reads themselves, and never return stale data.
      - node - the command line supports YAML output, proxies and more of the commands and flags of ``bao``.
      - modules - ``holdfast_api`` sets the address, CA, token and unseal keys once for all tasks.
      - modules - wait and retry when a server responds with 429.
      - policies - add ``holdfast-metrics`` and ``holdfast-rekey``, and extend ``holdfast-members``. Run
        the ``policies`` playbook again. To use response wrapping, add the ``sys/wrapping`` rules to the
        ``default`` policy yourself.
      release_summary: This release adds auth methods, auto-unseal, key rotation, audit logging and metrics.
        The playbooks can now install OpenBao and Vault. After you upgrade from 0.1.0, finish the upgrade
        to enable auth methods, response wrapping, audit devices, auto-unseal and key rotation.
      security_fixes:
      - node - TLS clients that did not read their responses could exceed the connection limit and use
        up all file descriptors.
    fragments:
    - ansible-core.yml
    - audit.yml
    - auto-unseal.yml
    - awx-image.yml
    - command-line.yml
    - files-of-others.yml
    - full-disks.yml
    - holdfast-api.yml
    - hosts.yml
    - install-anywhere.yml
    - installed-by-others.yml
    - inventory-addresses.yml
    - keys-change.yml
    - known-members.yml
    - live-clusters.yml
    - logins.yml
    - metrics.yml
    - needrestart.yml
    - neighbours.yml
    - no-harm-snapshots.yml
    - one-plan.yml
    - rate-limits.yml
    - releases.yml
    - repacked-snapshots.yml
    - seal-and-audit.yml
    - seal-everywhere.yml
    - standby-reads.yml
    - system-cas.yml
    - their-clusters.yml
    - way-back.yml
    modules:
    - description: Manage a cluster's audit devices
      name: audit_devices
      namespace: ''
    - description: Plan a run of one of this collection's playbooks
      name: cluster_plan
      namespace: ''
    - description: Replace a cluster's unseal keys
      name: raft_rekey
      namespace: ''
    plugins:
      callback:
      - description: Show only a run's steps and its summary
        name: brief
        namespace: null
    release_date: '2026-12-25'
