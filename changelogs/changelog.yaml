ancestor: null
releases:
  0.1.0:
    changes:
      major_changes:
      - An AWX project provides job templates, surveys and a workflow.
      - Playbooks build, grow, shrink, restart, upgrade, seal, unseal, back up, restore
        and remove clusters, and rotate their certificates.
      - Servers can discover their cluster through AWS, Kubernetes, mDNS or DNS.
      - The holdfast server offers KV secrets, policies and tokens through the OpenBao
        and Vault API. It stores data in Raft, PostgreSQL or files.
      - The modules manage holdfast, OpenBao and Vault clusters, with check mode and
        diff.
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
      - node - ``unauthenticated_metrics_access`` used to have no effect. It now exposes
        metrics without a token.
      - restore, raft_snapshot - on OpenBao and Vault, restoring another cluster's
        snapshot requires ``holdfast_take_over=true`` (``take_over``), because the
        restore revokes that cluster's leases.
      - shrink - with ``holdfast_remove``, only the named hosts are removed. Members
        that are missing from the inventory group are removed only if it is not set.
      bugfixes:
      - awx - the execution environment now has supported versions of Python, ansible-core
        and the PostgreSQL client.
      - holdfast_node - prevent ``needrestart`` from restarting, and so sealing, servers.
      - holdfast_node - reject a port, unit or directory that belongs to another program,
        and reinstall the server if its Python has changed.
      - node - a full disk, a quota or a lack of file descriptors no longer stops
        a server. On a full disk, writes get 507 and deletions continue.
      - node - refuse to start behind a PostgreSQL pooler in transaction mode, which
        made requests fail at random.
      - playbooks - check that every voter receives the Raft log before a restart.
        A voter that only appeared healthy could cause quorum loss.
      - playbooks - fix ``snapshot``, ``upgrade``, ``decommission`` and ``restore``
        on ansible-core 2.17 and 2.18. ``restore`` passed invalid JSON to ``holdfast_shares_command``,
        which replaced the stored keys.
      - playbooks - match hosts to members by address. A host whose name differed
        from its ``node_id`` could be removed, or restarted without a quorum check.
      - restore - reject a snapshot that needs a different seal. It used to seal all
        servers permanently.
      - seal - seal each of Vault's leaders in turn, not only the first.
      major_changes:
      - node - add Prometheus metrics, with alert rules and a Grafana dashboard.
      - node - add auto-unseal with a static key, a transit engine or AWS KMS, and
        seal migration without an outage. The playbooks configure it with ``holdfast_seal``.
      - node - add rekey and key rotation, and the ``rekey`` playbook.
      - node - add the AppRole and userpass auth methods, user lockout and response
        wrapping.
      - node - add the ``file`` audit device. The playbooks configure it with ``holdfast_audit``.
      - playbooks - install OpenBao or Vault from a release file (``holdfast_release``),
        and manage servers that you installed yourself (``holdfast_service``).
      minor_changes:
      - modules - ``holdfast_api`` sets the address, CA, token and unseal keys once
        for all tasks.
      - modules - wait and retry when a server responds with 429.
      - node - standbys serve reads themselves, and never return stale data.
      - node - the command line supports YAML output, proxies and more of the commands
        and flags of ``bao``.
      - policies - add ``holdfast-metrics`` and ``holdfast-rekey``, and extend ``holdfast-members``.
        Run the ``policies`` playbook again. To use response wrapping, add the ``sys/wrapping``
        rules to the ``default`` policy yourself.
      release_summary: This release adds auth methods, auto-unseal, key rotation,
        audit logging and metrics. The playbooks can now install OpenBao and Vault.
        After you upgrade from 0.1.0, finish the upgrade to enable auth methods, response
        wrapping, audit devices, auto-unseal and key rotation.
      security_fixes:
      - node - TLS clients that did not read their responses could exceed the connection
        limit and use up all file descriptors.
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
  0.3.0:
    changes:
      breaking_changes:
      - build - the next run restarts each OpenBao and Vault server once, to add ``MemorySwapMax=0``
        to its unit, and a ``telemetry`` block unless you have your own. If key holders
        unseal the servers, pause any scheduled ``build`` and run it with them present,
        or it leaves a server sealed.
      - collection, node - help texts, task names and many messages are reworded in
        the terms of Vault and OpenBao.
      - holdfast_node - installs a logrotate file for the audit logs, unless another
        logrotate file names them already. It deletes logs only if ``holdfast_node_audit_log_days``
        names the number of days to keep. Set that to 0 to install no file.
      - node - ``GET sys/mounts/auth/PATH`` returns the auth method's entry instead
        of 400. ``DELETE`` on that path returns 400 instead of reporting success without
        disabling it.
      - node - ``allowed_parameters`` and ``denied_parameters`` read a value as the
        endpoint does, even before the upgrade is finished. A request that avoided
        a rule with a list, a comma-separated string or an older name such as ``policies``
        gets 403. Some requests that got 403 are now allowed, such as a list whose
        items are all allowed, or ``3600`` where the rule says ``1h``.
      - node - ``ui = true`` used to have no effect, and now serves the web UI at
        ``/ui/``. Remove the setting if you do not want that.
      - node - a static seal key that looks like a file path is rejected on uninitialised
        storage.
      - node - looking up or destroying a secret ID of a deleted AppRole role, or
        destroying an unknown accessor, returns 404 instead of 400, so that Terraform
        creates the secret ID again.
      - node - once the upgrade is finished, a policy that may write ``auth/token/*``
        can create a token role, and with it a token with any policy except ``root``.
        Writing below ``identity/`` grants policies too. Before you finish, narrow
        such rules and ``path "*"``, or deny ``auth/token/roles/*`` and ``identity/*``.
      - node - once the upgrade is finished, every login has an ``entity_id``. It
        used to be empty.
      - node - policy rules with an identity template used to be ignored. Once the
        upgrade is finished, they grant and deny for tokens with an entity, so review
        them first.
      - node - writing a policy with an identity template, and a restore that changes
        the valid unseal or recovery keys, can return 200 with a warning instead of
        204.
      - playbooks - ``status``, ``build``, ``grow``, ``upgrade``, ``rekey`` and ``restore``
        fail if the cluster rejects the stored keys. After a rekey, update or remove
        the key file on every other controller.
      - playbooks - a new cluster needs at least OpenBao 2.4 or Vault 1.10, and its
        first ``build`` refuses ``--limit``.
      - playbooks - a variable that is set but cannot be templated fails the run.
        It used to be treated as unset.
      - playbooks - the keys for old snapshots are saved in ``old-keys`` (``holdfast_old_keys_dir``)
        instead of next to the snapshots. Add that directory to your backup.
      - policies - ``holdfast-status`` may read ``holdfast/snapshot``, the snapshot
        job's record, and ``holdfast-snapshot`` may also change it. If you keep a
        secret there, move it before you run ``policies``.
      - raft_snapshot - with auto-unseal, reject a snapshot from before a rekey unless
        its recovery keys are supplied. The restore used to invalidate the stored
        keys silently.
      - status - a server that needs more than 1.5 seconds counts as unreachable.
        On a slow network, set ``BAO_CLIENT_TIMEOUT``.
      - status - logs in to the hosts with ``become`` after a problem, and always
        for OpenBao and Vault. Set ``holdfast_status_hosts=false`` to use only the
        API, as before.
      - status, raft_info - a cluster is no longer healthy if a member gets no log,
        a disk is full, one of three servers has no vote, versions or clocks differ,
        or a certificate expires within 14 days. For short-lived certificates, lower
        ``holdfast_certificate_days``.
      bugfixes:
      - brief - shows the warnings of modules and the differences of loops, and no
        longer shows failures that a task ignores.
      - cluster inventory plugin - members that all report a load balancer as their
        ``api_addr`` get their own hosts and API addresses. The load balancer also
        works as ``url`` if it connects to a standby.
      - holdfast_node - booleans accept every spelling that Ansible accepts, and strings
        reach the server's configuration unchanged.
      - holdfast_node - variables of other collections, such as ``node_user`` or ``pki_dir``,
        no longer cause a failure.
      - modules - OpenBao before 2.6 is no longer mistaken for Vault.
      - modules - a certificate that lacks ``tls_server_name`` is reported as rejected,
        and no longer as a server that does not respond.
      - node - a failing audit device no longer withholds new key shares that are
        already valid. A cancelled rekey keeps the backup of the valid shares.
      - node - a login is dropped without hashing the password or issuing a token
        if its client has disconnected.
      - node - a server whose log is on a full disk now exits with status 0 instead
        of 120 after a clean shutdown.
      - node - a wiped server that joined again under its old ID could elect itself
        while it was catching up, if that ID had once been the only voter.
      - node - on Python 3.11.2, the version in Debian 12, valid request bodies above
        about 150 KB with quotes or non-ASCII text are no longer rejected with "failed
        to decode JSON input".
      - node - removing the leader through a standby no longer gets 500 if the new
        leader needs more than 0.1 seconds to remove it.
      - node - the configuration accepts ``mode = 0640`` in an audit block, ``2.0``
        as an integer, and ``tls_skip_verify`` with an ``http`` address.
      - node - with PostgreSQL storage, enabling or tuning an auth method takes effect
        immediately instead of after a restart.
      - playbooks - OpenBao can migrate from one automatic seal to another. The last
        server used to stay sealed, waiting for recovery keys.
      - playbooks - ``build`` applies ``holdfast_secret_shares`` and ``holdfast_secret_threshold``
        to the recovery keys of a new cluster. It also generates the static seal key
        when a cluster migrates from another automatic seal.
      - playbooks - a change to an enabled OpenBao or Vault audit device is rejected
        before any restart.
      - playbooks - a rollback keeps a static seal key that the restart added. ``build``
        restarts a server immediately if auto-unseal has failed and its configuration
        has changed.
      - playbooks - fix three regressions from 0.1.0. Restarts work with that version's
        ``holdfast-members`` policy, each host can have its own ``holdfast_wait_timeout``,
        and ``make cluster`` installs ``.venv/bin/holdfast``.
      - playbooks - seal mistakes are rejected before any restart. These are a removed
        seal, a wrong seal key, a missing setting, a seal that needs a plugin in OpenBao
        2.7, and a new seal before an upgrade is finished. A stopped server's seal
        key is no longer overwritten with a wrong one.
      - raft_info - a sealed OpenBao or Vault server no longer counts towards ``failure_tolerance``.
      - raft_peer, raft_gate - a lost host no longer makes a healthy voter look as
        if it did not receive the Raft log.
      - raft_rekey - the key file keeps its format, owner and other content, and a
        symbolic link stays a link.
      - raft_snapshot - refuse to restore a holdfast snapshot into OpenBao or Vault,
        an OpenBao snapshot into Vault, or a snapshot that cannot be identified.
      - raft_snapshot - the restore of another cluster's snapshot unseals servers
        that start it late, or that seal themselves a second time.
      - raft_unseal - no longer fails when a seal migration ends just before the keys
        are submitted to a holdfast server.
      - shrink - names each removed server that it did not stop, and updates the file
        of shell variables.
      major_changes:
      - configure - the new playbook applies ``holdfast_config``, a list of mounts,
        policies, roles, users and other API objects, with the new module ``api_objects``.
        ``build`` applies it too, and AWX gets a job template for it.
      - drill - the new playbook and the module ``raft_drill`` restore the newest
        snapshot in a sandbox, read every KV secret, and rehearse a pending upgrade.
        In AWX, the drill runs every night and before the approval in the upgrade
        workflow.
      - migrate - the new playbook moves a cluster between Vault, OpenBao and holdfast,
        compares the result, and goes back on any difference. The old cluster may
        run holdfast 0.2.0. AWX gets a workflow with an approval step.
      - node - add a web UI, in which users unseal, sign in, edit and share secrets,
        and see the cluster's health.
      - node - add entities, aliases, groups and identity templates in policies. ``holdfast_config``
        can give aliases and members by name.
      - node - add the auth methods ``jwt``, ``oidc`` and ``kubernetes``, and ``holdfast
        login -method=oidc``.
      - recover_quorum - the new playbook recovers a holdfast, OpenBao or Vault cluster
        from quorum loss, with the data of the survivor that has the most up-to-date
        log. AWX gets a workflow for it with an approval step.
      - snapshot_schedule - the new playbook installs a systemd timer that stores
        snapshots in a directory or at any rclone remote, as set in ``holdfast_snapshot_schedule``.
        ``build`` installs it too.
      - status - names the cause of each fault, and prints the commands that repair
        it. ``raft_info`` returns ``findings`` and ``not_checked``.
      minor_changes:
      - brief - shows the running task during long steps, the text of an error only
        once, and in check mode the tasks that would change something.
      - collection - an installation from git includes the server's source, and can
        build a holdfast cluster without further steps.
      - documentation - the manual has one page per task, and new pages on concepts,
        troubleshooting, the command line, testing and performance. ``make docs``
        builds it as a searchable site.
      - holdfast_node - Vault validates a new configuration before the running server
        is stopped, as holdfast and OpenBao do.
      - holdfast_node - ``holdfast_node_hcl`` appends plain HCL to the configuration.
        Its values stay out of diffs and errors. In ``holdfast_node_settings``, ``listener``,
        ``plugin``, ``service_registration`` and ``user_lockout`` are written as blocks
        with labels, and ``plugin_directory`` is created. See docs/start/openbao.md,
        which has a complete inventory for OpenBao.
      - holdfast_node - the new ``state=configured`` installs and configures a server
        without starting it.
      - holdfast_node - the option ``rollback`` and the variable ``holdfast_node_rollback``
        are new names for ``way_back`` and ``holdfast_node_way_back``, which still
        work.
      - modules - key files and token files can be encrypted with Ansible Vault.
      - monitoring - the alert rules and the dashboard also work with OpenBao and
        Vault. Alerts that only holdfast can raise have the label ``only=holdfast``.
        For Vault, add ``follow_redirects`` from the example in docs/operate/monitoring.md
        to the scrape configuration.
      - node - Terraform and OpenTofu can manage auth methods, roles and users. Set
        ``vault_version_override`` in the provider, as docs/use/terraform.md describes.
      - node - ``holdfast operator raft recover`` makes a stopped server the only
        voter after quorum loss, and keeps its whole log. Former members that return
        stop serving as soon as they hear from the recovered cluster. Those that run
        0.1 or 0.2 must be wiped first.
      - node - ``seal "transit"`` works without a token, over a Unix socket, with
        ``tls_ca_path`` and with RSA keys. Failed calls to a key service are retried.
      - node - add token roles, moving a mount (``sys/remount``), upgrading a KV mount
        to version 2, ``sys/leases/revoke-prefix`` and ``sys/tools/random``.
      - node - an unsealed server tests its seal every 30 seconds. Failures appear
        in ``sys/health``, the metric ``vault_seal_unreachable_time`` and the alert
        ``HoldfastSealFails``. The ``status`` playbook reports them, and ``rolling_restart``
        refuses to run.
      - node - if the response to the last request of a rekey is lost, you can repeat
        that request for one day to get the new keys. A sealed server returns them
        at ``sys/rotate/last-response``.
      - node - the audit entry for a login names the user in ``auth``. A failed login
        has the error ``invalid credentials``.
      - node, playbooks - requests, snapshots, the cleanup of tokens and playbook
        runs are faster.
      - playbooks - ``holdfast_local_dir`` runs a test cluster on the controller,
        and gives its servers their directories, addresses and supervisor.
      - playbooks - ``holdfast_release_checksum`` verifies the release file. Runs
        list the files to back up, and ``clean`` saves the keys for any snapshots
        that remain.
      - playbooks - ``holdfast_tls_server_name`` is the name to expect in the servers'
        certificates. The inventory plugin has the option ``tls_server_name``.
      - playbooks - an unknown ``holdfast_*`` variable causes a warning that suggests
        the right name. Only a name that is one typing error away from a known one
        is still refused.
      - playbooks - the error for a denied request names the source of the token,
        and the policies that the playbook needs.
      - playbooks - with ``holdfast_rotate_seal_key=true``, ``rekey`` rotates the
        static seal key that ``build`` generated.
      - policies - ``holdfast-status`` may read ``sys/metrics``, ``holdfast-members``
        may read ``sys/audit``, and ``holdfast-rekey`` may rotate the root key. Run
        the ``policies`` playbook again.
      - restore - ``holdfast_restore_from`` restores a scheduled snapshot straight
        from its target, by name, by cluster ID or as ``latest``.
      - restore, raft_snapshot - ``holdfast_convert`` and ``holdfast_leave_behind``
        (``convert``, ``leave_behind``) restore another product's snapshot. ``holdfast
        operator raft snapshot convert`` converts a file.
      - status - reports an overdue scheduled snapshot, and so does the new alert
        ``HoldfastSnapshotOverdue``.
      release_summary: This release adds configuration as code, scheduled snapshots,
        restore drills, recovery from quorum loss, and moves between Vault, OpenBao
        and holdfast. The server gains identity, single sign-on, token roles and a
        web UI. Read the porting guide first, because stored policies can gain rights.
        Then upgrade, finish the upgrade to enable data format 4, and run the playbooks
        ``policies`` and ``rekey``.
      security_fixes:
      - docs - do not test a restore under ``unshare -n``, as the manual advised.
        A server there still reaches the host's Unix sockets and audit log, and can
        revoke leases in a local database. Run the playbook ``drill`` instead.
      - holdfast_node - removal no longer follows another user's symbolic link in
        a world-writable directory.
      - modules - with ansible-core 2.22, secrets in an ``auto_join`` expression appeared
        in the system log and in verbose output. They are masked again, as are tokens,
        keys and database passwords that a module reads or derives itself.
      - node - a rekey, a seal migration and a seal key rotation now also replace
        the data key, and saved snapshots no longer let an old key recover a new one.
        Run one more rekey to lock out keys that 0.2.0 replaced.
      - node - a token stops working as soon as its parent expires or is revoked,
        or its auth method is disabled. A rewrapped response is revoked with its mount.
      - node - a token with only ``create`` can no longer overwrite an entry in a
        race, and one with only ``update`` can no longer create one.
      - node - another spelling of a value or parameter no longer avoids ``allowed_parameters``
        and ``denied_parameters``. See the porting guide.
      - node - the audit log hashes credentials of any JSON type, also on paths that
        do not exist.
    fragments:
    - configure.yml
    - debian-python.yml
    - diagnosis.yml
    - drill.yml
    - easier-inventories.yml
    - faster-playbooks.yml
    - faster-requests.yml
    - faster-snapshots.yml
    - identity.yml
    - install-from-git.yml
    - manual.yml
    - migrate-playbook.yml
    - migration-proof.yml
    - monitoring.yml
    - old-keys-and-tokens.yml
    - plain-names.yml
    - raft-recover.yml
    - recover-quorum.yml
    - scheduled-snapshots.yml
    - server-settings.yml
    - single-sign-on.yml
    - snapshot-convert.yml
    - stored-keys.yml
    - terraform.yml
    - web-ui.yml
    modules:
    - description: Manage mounts, policies, roles, users and other API objects of
        holdfast, OpenBao or Vault
      name: api_objects
      namespace: ''
    - description: Create or remove the test logins of a move to another product
      name: migration_canaries
      namespace: ''
    - description: Report what a move to another product would break
      name: migration_check
      namespace: ''
    - description: Convert the old cluster's snapshot during a migration
      name: migration_convert
      namespace: ''
    - description: Prove that a new cluster has the data of the old one
      name: migration_proof
      namespace: ''
    - description: Run one step of the playbook migrate
      name: migration_step
      namespace: ''
    - description: List and remove the new cluster's mounts during a migration
      name: migration_target
      namespace: ''
    - description: Manage a file on the controller, from a play for other hosts
      name: on_controller
      namespace: ''
    - description: Read a server's Raft log from its disk, and recover it after quorum
        loss
      name: raft_data
      namespace: ''
    - description: Restore a snapshot of holdfast, OpenBao or Vault in a sandbox,
        and read every secret
      name: raft_drill
      namespace: ''
    - description: Read the facts about a server that only its host knows
      name: raft_host_info
      namespace: ''
    - description: Check that stored keys belong to a running cluster
      name: raft_keys_info
      namespace: ''
    - description: Fetch a scheduled snapshot from its target to the controller
      name: snapshot_fetch
      namespace: ''
    - description: Install the systemd timer that stores snapshots of holdfast, OpenBao
        or Vault
      name: snapshot_job
      namespace: ''
    - description: Create a token that may only save snapshots
      name: snapshot_token
      namespace: ''
    plugins:
      lookup:
      - description: Return the variables that holdfast_local_dir implies for the
          current host
        name: local_defaults
        namespace: null
    release_date: '2026-12-27'
  0.4.0:
    changes:
      breaking_changes:
      - api_objects - ``resend_write_only`` (``holdfast_config_resend``) skips an
        entry that would replace a generated key, and a change of such an entry's
        ``data`` is refused. To replace the key, name the entry in ``resend``.
      - api_objects - a limit that the server would store or ignore without enforcing
        it is refused, such as ``max_lease_ttl`` among a mount's ``options``. Move
        it to the place that the error names.
      - api_objects - an entry whose values the server renames, completes, masks or
        normalises no longer counts as changed. Hashes of such values are stored in
        ``holdfast-config/record``, and that mount is enabled if necessary. ``docs/use/configure.md``
        lists the permissions for this.
      - awx - ``configure.yml`` adds schedules that run ``status`` every hour and
        renew certificates every week. You can switch them off in AWX.
      - awx - ``holdfast_allow_ephemeral`` no longer lets a job write new keys of
        an existing cluster inside its container. If you set it because a mount was
        not detected, list that directory in ``holdfast_persistent_paths``.
      - awx - a job refuses a ``holdfast_home`` that belongs to another cluster, or
        that is empty although the cluster exists. To begin with an empty one, set
        ``holdfast_adopt_home`` for one job.
      - awx - a job refuses to apply a secret that a lookup has generated inside its
        container. Let the lookup write below ``holdfast_home``.
      - awx - a variable that you delete in git now disappears from AWX, except in
        the group ``all``. Variables that you entered for groups or hosts in AWX disappear
        too, so move them to git before you run ``configure.yml``.
      - awx - jobs get the collection only from the image. Move your entry from ``collections/requirements.yml``
        to ``execution-environment.yml``, or AWX may install a version that overrides
        the image's.
      - awx - jobs with the same ``holdfast_home`` wait for each other, for up to
        an hour. ``status``, ``seal``, ``unseal``, ``export_config`` and jobs in check
        mode never wait.
      - awx - surveys have no defaults, because those overrode the inventory. An unanswered
        question now takes the inventory's value. Check yours for variables such as
        ``holdfast_force`` and ``holdfast_remove``, and run ``configure.yml`` again.
      - build - in an active firewalld or ufw, a new cluster's API port is opened
        for everyone, and its cluster port for the members. Later runs update these
        rules. Set ``holdfast_firewall`` to ``false`` to write your own. An existing
        cluster only gets a warning until you set that variable.
      - build - while an OpenBao cluster has no leader, a new or changed audit device
        needs ``holdfast_force=true``, because it cannot be compared with the enabled
        devices.
      - build, grow, recover_quorum - the run fails before a server joins if the hosts
        cannot reach each other's ports, and prints the command that opens the port.
        ``holdfast_force=true`` turns this into a warning.
      - build, rolling_restart - a server with a new configuration must become the
        leader before the last old one restarts. Otherwise the change is rolled back
        on all servers.
      - drill - a limit of the host, such as a process that is killed for lack of
        memory, gives the verdict ``refused`` instead of ``failed``. With a transit
        or AWS KMS seal it gives ``archive_only``.
      - drill - a snapshot with the seal ``transit`` or ``awskms`` is restored if
        its key service works, so its verdict can now be ``failed``.
      - drill, raft_drill - a drill now fails if a PKI, SSH or transit key is broken,
        or if a KV version is missing before the time that ``delete_version_after``
        sets. A rehearsal also fails if a mount no longer serves requests. If only
        the rehearsal fails, do not upgrade.
      - holdfast_audit - a file device that names its file with the option ``path``
        gets its directory, write access in the unit and log rotation too. Under systemd,
        such servers restart once.
      - holdfast_node - the role's task is named after what it does, such as ``Restart
        the server``. Update scripts that match its name.
      - holdfast_node - with the default ``python3``, an installation keeps its interpreter,
        and a new one finds or installs a newer Python if necessary. To move an installation
        to the system's Python, set ``holdfast_node_python`` to ``/usr/bin/python3``.
      - migrate - each user or role that a conversion leaves out must be accepted
        in ``holdfast_leave_behind``, as ``PATH:missing``.
      - migrate, migration_check, migration_proof - a move that used to succeed now
        stops if the new product drops a setting that is not at its default, such
        as ``rotation_schedule``, ``jwks_pairs`` or ``alias_metadata``. Change the
        setting, or add the name from the report to ``holdfast_leave_behind``. ``fields_not_compared``
        now lists only these accepted names. Finish an interrupted move before you
        update the collection, or it may go back.
      - migrate, migration_proof - with holdfast on either side, each transit key
        must accept the old cluster's ciphertexts, signatures and HMACs, so the token
        must be allowed to use the keys.
      - migrate, restore - a conversion needs consent if a setting would allow a login
        or request that was refused, or refuse one that worked. Add the name from
        the report, such as ``jwt-issuer``, ``parameter-values`` or ``strict-matching``,
        to ``holdfast_leave_behind`` or ``--leave-behind``. ``docs/compatibility.md``
        lists all names.
      - node - ``null`` in ``member_entity_ids`` or ``member_group_ids`` empties the
        group, as in OpenBao. Leave the field out to keep the members. An external
        group with members refuses that field. A group alias ignores ``entity_id``;
        use ``canonical_id``.
      - node - a Kubernetes login is refused if the review has an error, names another
        account than the token, or does not confirm the token's audience.
      - node - a write of settings with an unknown field gets 200 with a warning instead
        of 204, unless the field is empty or false. An unknown restriction, such as
        ``bound_cidrs`` in an AppRole role, gets 400. Such fields never had an effect,
        so correct or remove them.
      - node - the ID token of a browser login must have the discovered issuer, whatever
        ``bound_issuer`` says. Every key in an item of ``jwt_validation_pubkeys``
        or ``pem_keys`` now counts, so remove those that you do not trust.
      - playbooks - after a timeout or a server's error, a run logs in to the hosts
        and quotes the servers' logs. Set ``holdfast_status_hosts=false`` to prevent
        that.
      - playbooks, raft_info - a cluster with a Raft leader but no active server is
        no longer healthy. ``status`` reports a problem. Playbooks that leave a quorum
        unsealed, such as ``build`` and ``unseal``, wait for an active server, and
        fail if there is none.
      - recover_quorum - a survivor whose node ID is not a member in its own log is
        refused, and so is an ``initialize`` block on another server. Both left a
        broken cluster.
      - status - without ``holdfast_certificate_days``, a certificate is a problem
        only in the last fifth of its lifetime, or in its last 14 days if that is
        shorter. A healthy cluster gets no lines about backups, and no next command.
      - upgrade, raft_upgrade - the upgrade stays unfinished if a stored policy would
        newly let its holders get other policies, such as one for ``auth/token/*``
        from 0.2.0. Narrow it, or name it in ``holdfast_accept_policies`` (``accept_policies``).
      bugfixes:
      - api_objects - the removal of a large mount may take ``wait_timeout``. It used
        to fail after the ``timeout`` of an ordinary request.
      - awx - ``configure.yml`` keeps the credentials that you have added to job templates.
      - brief callback - progress lines reach a pipe at once, and name no skipped
        task or play.
      - brief callback - with ansible-core 2.22, a failed loop showed "One or more
        items failed" instead of its error.
      - build - a new default of the collection no longer restarts a server that the
        run cannot unseal.
      - build, restore - refuse audit devices that would keep OpenBao from electing
        a leader. ``restore`` can check this only if the available keys decrypt the
        snapshot.
      - drill - the sandbox needs no capability, and runs a server program that only
        its own account may execute.
      - drill - the temporary server no longer blocks the run by hanging while it
        stops, or through a deadlock in Vault's autopilot.
      - migrate - OpenBao and Vault get the snapshot on one server, and the others
        join after the proof, so no follower is left behind.
      - migrate - a move no longer fails because of a certificate that Vault 2 has
        issued, Vault's policy ``control-group``, or a token whose policies have more
        than 1,000 rules.
      - migrate - conflicting or lost audit devices, logs that the new servers cannot
        write, and transit keys that OpenBao reads differently are reported before
        the old cluster stops.
      - migrate - the snapshots that the new cluster stored while it was empty no
        longer make ``latest`` ambiguous.
      - migrate, restore - a conversion keeps the behaviour of a Kubernetes mount
        without ``issuer``, and of ``token_strictly_bind_ip`` and ``token_no_default_policy``
        where the old product ignored them. Its JSON report lists these in ``changed_settings``.
      - modules - a power failure shortly after a run no longer loses a newly written
        key, certificate, snapshot, dump or configuration.
      - node - reads at a standby no longer fail while identities are written, and
        a standby accepts auth settings as large as the leader does.
      - node - the web UI shows all of a folder under ``pagination_limit``, and leads
        from a standby that redirects to the active server.
      - node - with auto-unseal, a server that was sealed a moment after its initialization
        unsealed itself again.
      - playbooks - the controller works without ``os.memfd_create``, and without
        a home directory of its account.
      - playbooks - the next steps no longer name the make targets of the local test
        cluster when your own Makefile runs a playbook.
      - playbooks - the snapshot job, the drill and ``recover_quorum`` work on hosts
        with Python 3.8 and 3.9.
      - recover_quorum - a wiped server with ``retry_join`` may get a new node ID.
        A log in ``raft_wal`` is no longer called damaged.
      - recover_quorum, migrate, status - the environment of an unmanaged server's
        unit overrides its configuration, as it does for the server.
      - restore - the snapshot's keys are stored as soon as one server has accepted
        them, also if the run then fails.
      - restore, raft_snapshot - Vault servers marked themselves as removed if they
        could reach the running cluster that a snapshot came from. A restore that
        brings other unseal keys now prevents that. With auto-unseal, stop that cluster
        first, or the run fails and names the cause.
      - restore, raft_snapshot - a follower of OpenBao or Vault that misses another
        cluster's snapshot, and a Vault that hangs after the upload, are reported
        before the timeout. ``restore`` repairs such a follower if it can reach its
        host.
      - snapshot - a file with a time in the future no longer makes ``holdfast_snapshot_keep``
        delete the new snapshot.
      - snapshot_schedule - the job works with stores without object versions, with
        buckets that encrypt with KMS, and after a distribution upgrade has replaced
        Python. It removes the files of interrupted uploads.
      - status - the remedy for a cluster that has lost all its data led to a procedure
        that failed on OpenBao and Vault. It now names "Rebuild a lost cluster" in
        ``docs/operate/backup-and-restore.md``, which works for all three products.
      - status, build - verifying the keys no longer counts as a saved snapshot on
        holdfast 0.2.0, or through a standby.
      deprecated_features:
      - filters argv, conflicts, ephemeral, options and survey - these are deprecated,
        because no playbook uses them. They print a warning, and keep working in every
        later version. The removal date 9999-12-31 is only a placeholder.
      - raft_certificate - the module is deprecated in favour of ``holdfast_pki``.
        It prints a warning, and keeps working in every later version.
      major_changes:
      - export_config - the new playbook writes a running cluster's mounts, policies,
        roles and groups as ``holdfast_config``, without secrets.
      - migrate - PKI, SSH and transit mounts move to and from holdfast with their
        keys and revocations. A mount stays behind if the new product would not enforce
        one of its settings, or if ``holdfast_leave_behind`` still names it.
      - migrate - the move is first tried on a copy in a sandbox on the first new
        host, where the package ``bubblewrap`` is installed if necessary. One run
        with ``--check`` gives all reasons against the move.
      - node - add the secrets engines ``pki``, ``ssh`` (certificates) and ``transit``,
        with OpenBao's API. They need data format 5, so finish the upgrade first.
      - playbooks - ``holdfast_release`` takes a version such as ``openbao 2.6.2``,
        or a URL. The controller downloads the release and verifies its signature.
      - recover_secrets - the new playbook copies deleted KV secrets, folders, KV
        mounts and policies from a snapshot into the running cluster. AWX has the
        templates ``recover secrets`` and ``compare secrets``.
      minor_changes:
      - api_objects - ``resend`` (``holdfast_config_resend_only``) sends named entries
        again.
      - api_objects - a 403 names the path and the capability, and the server's warnings
        are shown for mounts and identities too.
      - api_objects - entries can declare secrets in mounts with ``cas_required``,
        audited headers, settings that cannot be read, and objects in namespaces.
        A policy can name an auth method by its path.
      - awx - ``configure.yml`` assigns the image ``holdfast_awx_image`` and the credentials
        ``holdfast_awx_credentials``, and warns about an incomplete setup. ``holdfast_awx_drill=false``
        removes the nightly drill.
      - awx - new job templates renew and rotate certificates, write policies, export
        the configuration and decommission a cluster.
      - configure - generates a declared PKI root once, and warns if writing a PKI
        or SSH role resets undeclared fields.
      - documentation - add pages on supported hosts, load balancers, KV versions
        and changing a server's address. ``docs/README.md`` lists all pages and modules,
        and says which modules are internal.
      - 'holdfast_audit - ``declare: false`` keeps a device that was enabled through
        the API, as after a move from Vault to OpenBao. The device gets its directory
        and log rotation, but no block in the configuration.'
      - holdfast_node - restores SELinux labels, warns of FIPS mode, and refuses to
        install a version that fapolicyd would not let run.
      - migrate - going back names the static roles whose passwords the new cluster
        has changed.
      - migrate - the report of a conversion counts keys, issuers, certificates, roles
        and connections. Unknown data can be left behind by name, and Vault's own
        mount ``agent-registry/`` needs no consent.
      - node - audited requests and lists of entities are faster. The two audit entries
        of a KV read are written together, before its response.
      - node - logins accept signed userinfo, a reviewer token that is not a JWT,
        key sets of any length and longer JWTs. A refused browser login gives the
        provider's reason.
      - node - supports ``allow_slashes_in_identity_templates`` once the upgrade to
        data format 5 is finished.
      - node - the command line has ``read -format=raw`` and ``list -detailed``.
      - node - the web UI lists PKI, SSH and transit mounts, and calls a snapshot
        old after twice the interval of the schedule.
      - playbooks - ``HOLDFAST_FORK=0`` in the environment runs the controller's modules
        in Ansible's usual way.
      - playbooks - packages are installed with ``apt-get`` or ``dnf`` directly, because
        Ansible's module does not work on RHEL 8.
      - playbooks - runs start faster, and a ``build`` that changes nothing sends
        fewer requests.
      - policies - a warning names a mount of your own at ``holdfast/``.
      - renew_certificates - this new playbook renews certificates that expire soon,
        and changes nothing else.
      - restore - warns of the revocations, CAs and transit key versions that it undoes,
        also in check mode.
      - restore - warns that settings of another product's snapshot can be dropped,
        and points to ``migrate``.
      - status - warns of a CA or CRL in a PKI mount that expires soon. Run the playbook
        ``policies``, so that ``holdfast-status`` may read ``sys/mounts``. Until then,
        they are listed as not checked.
      release_summary: The holdfast server gains the PKI, SSH and transit engines.
        New playbooks recover deleted secrets from a snapshot, export a cluster's
        configuration and renew certificates. The playbooks also download OpenBao
        and Vault by version, and open firewalls. Read the porting guide first, especially
        if you use AWX. After you upgrade, run the playbook ``policies``, and finish
        the upgrade to enable the new engines.
      security_fixes:
      - api_objects - masked text in a path or a diff no longer reveals that a password
        equals a name.
      - awx - a path that is exposed to isolated jobs, as the manual advised for ``holdfast_home``,
        is readable by every job on that node. Use ``holdfast_awx_volume_claim`` or
        ``holdfast_awx_instance_group``, and move the files there.
      - migrate - the old hosts' tokens for scheduled snapshots are revoked in the
        new cluster.
      - migrate, restore - after a move out of holdfast, a JWT mount with ``oidc_discovery_url``
        accepted tokens of any issuer. The conversion now sets ``bound_issuer``. Set
        it yourself in a cluster that you moved with 0.3.0.
      - node - a deny rule no longer lapses during a change of more than 500 memberships,
        or after a crash in one.
      - node - after a write to the ``config`` of a JWT or OIDC mount, keys that the
        provider has withdrawn are refused at once.
      - node - an undeclared name for a field can no longer avoid ``allowed_parameters``.
      - node - revoking the tokens of a userpass user covers every spelling of the
        name.
    fragments:
    - 0.4.0-features.yml
    - 0.4.0-fixes.yml
    - 0.4.0-porting.yml
    - 0.4.0-summary.yml
    modules:
    - description: Write the mounts, policies, roles and groups of a cluster into
        a file
      name: config_export
      namespace: ''
    - description: Internal. Keep a server's rules in firewalld or ufw
      name: firewall_rules
      namespace: ''
    - description: Internal. Test the connections between a cluster's hosts
      name: port_check
      namespace: ''
    - description: Internal. Copy secrets and policies from a snapshot into the running
        cluster
      name: secret_recovery
      namespace: ''
    release_date: '2026-12-28'
  0.5.0:
    changes:
      breaking_changes:
      - api_objects, configure - a new root CA could get a shorter lifetime than its
        ``ttl``, or lack a declared name constraint, and still count as in place.
        Such an entry is now refused before the CA is made. Raise the mount's ``max_lease_ttl``,
        or correct the entry.
      - api_objects, configure - on some paths, a write silently reset the fields
        that its entry does not declare, such as a PKI issuer's name or the settings
        of a JWT auth method. They are now kept. To reset one, declare its empty or
        default value. KV secrets are still replaced whole, and PKI and SSH roles
        are still reset.
      - awx - jobs could not write to the new volume of a new container group. Its
        pod now gets ``fsGroup`` 1000, and an existing pod keeps its own. On OpenShift,
        set ``holdfast_awx_fs_group`` to ``auto``.
      - build - an imported ``build`` silently ignored settings in ``group_vars``
        and ``host_vars`` beside the importing playbook, because Ansible hides them
        from it. Now a new cluster is refused if ``build`` reads one of them. Other
        runs get a warning. Move the settings beside the inventory, and review them
        with ``--check --diff``.
      - build, renew_certificates, rolling_restart - a certificate could be replaced
        by one without the server's address, which clients then rejected. That is
        now refused. To change to certificates with only the service's name, set ``holdfast_tls_server_name``
        and run ``build``.
      - build, rolling_restart - servers on several machines could get loopback addresses,
        which locked their clients out. That is now refused. Instead of SSH tunnels,
        use the servers' own addresses and set ``holdfast_proxy`` to ``ssh``.
      - build, rolling_restart, upgrade - a server whose seal did not work was restarted,
        and stayed sealed. Now the run stops first, unless it changes the seal's settings.
        It also stops if the leader fails to send the snapshot on which the unseal
        keys are verified. Repair the cause, or set ``holdfast_force=true`` if the
        restart is the repair.
      - drill, raft_drill - a drill passed although a mount served nothing, no server
        started with a supported seal, or the key service rejected the server's own
        credentials or key. It now fails. Repair the seal, give the servers the missing
        plugin, or disable the mount.
      - 'holdfast_node - without a certificate from the controller, ``tls_cert_file``
        in ``listener_settings`` was ignored, and the listener had no TLS. It now
        uses that certificate. To keep plain HTTP, add ``tls_disable: true``.'
      - holdfast_node, playbooks - an upgrade succeeded although the new version lacked
        the type of a mount, as OpenBao 2.7 lacks LDAP, Kerberos and RADIUS. A version
        without the type of a mount or of the seal is now refused before the first
        restart. Give it the plugins, as ``docs/start/releases.md`` describes, or
        set ``holdfast_force=true``.
      - migrate - after a move from Vault to OpenBao, clients could backdate certificates.
        PKI roles now get ``not_before_bound=forbid``. Add that to the roles in ``holdfast_config``,
        or accept ``not-before`` to go without it.
      - migrate, restore - a conversion to or from holdfast silently switched off
        autopilot's ``cleanup_dead_servers``. It is now kept. Check that setting in
        a cluster that has moved earlier.
      - migrate, restore - a move missed some changes of behaviour, and lost settings
        below ``sys/``. It now asks for consent to them, also between Vault and OpenBao
        and between versions of one product. Change the data, or add the name from
        the report, such as ``list-rules``, to ``holdfast_leave_behind``. After an
        earlier move, check the cluster against the table in ``docs/compatibility.md``.
      - modules - a module that failed after a change reported none, as ``raft_join``
        with ``replace`` did after it had removed the old member. It now returns ``changed=true``,
        and lists what was done. Review conditions that read ``changed`` from a failed
        task.
      - modules, playbooks - keys, a CA, snapshots and generated passwords could be
        written into an installed collection, whose next update deleted them. That
        is now refused. Start such paths from ``inventory_dir`` instead of ``playbook_dir``.
        Keys that are there already are still read, and each playbook prints the command
        that moves them.
      - node - a healthy voter that was briefly silent could be removed while another
        voter's disk was full, which blocked all writes. That is now refused. Free
        some space on the full server, or remove that one first.
      - node - an empty or ``null`` ``max_path_length`` made a CA without a limit,
        where OpenBao makes one that cannot sign other CAs. It now means 0, with a
        warning. For no limit, leave the field out or send ``-1``. Existing CAs do
        not change.
      - playbooks - ``-e NAME=VALUE`` cut a value at its first space, and the run
        went on with that part. It is now refused. Use the quoting that the error
        shows.
      - raft_join - check mode with ``replace`` passed although the real run could
        not remove the old member. It now fails too. Remove the cause that the error
        names.
      - recover_secrets - a deleted secret got the snapshot's value although the cluster
        still had a newer one, so a retired password could become current. Such a
        secret is now left alone. Use the ``kv undelete`` or ``kv rollback`` command
        from the report, or set ``holdfast_items_overwrite=true``.
      - recover_secrets - a time such as ``14.30`` in ``holdfast_items_before`` was
        read as 14:00. It now means 14:30, and other fractions of an hour are refused.
        Write ``14:30``, and check the time that the report repeats.
      - recover_secrets - recovered versions were numbered from 1, so a number could
        stand for another value. They now keep their numbers, and a deleted version
        is undeleted instead of copied. Give the token ``update`` on the mount's ``destroy/``
        and ``undelete/`` paths, and ``read`` on its ``config``. The old policy still
        works, but leaves skipped versions empty instead of destroyed.
      - status - some faults got the wrong finding. A running server whose port rejects
        the controller is now ``port_blocked`` instead of ``stopped``. A server whose
        host shows why it is down is ``cannot_start`` instead of ``stopped``, ``not_responding``
        or ``certificate_rejected``. Add the new names to anything that matches findings.
      - 'status, raft_info - some broken clusters were called healthy. These are now
        problems: a dead seal or mount, members that cannot reach each other, a probe
        with an unknown error, a server that would not survive a restart (``restart_would_fail``),
        and a certificate file without the server''s address (``certificate_lacks_address``).
        Apply the printed remedy before you restart a server.'
      - status, raft_info - the failure tolerance could be too high, and differ between
        the two. It now leaves out a server that has just failed, and is never higher
        than autopilot's. Review alerts that use it.
      - status, raft_info, playbooks - with two leaders after a recovery, ``status``
        could advise removing the recovered servers. Two leaders are now a problem,
        also among retired hosts, and the playbooks refuse changes until one is left.
        Run ``recover_quorum`` again to stop the old servers.
      bugfixes:
      - api_objects, build, configure - a limit without effect that the cluster has
        already, such as ``max_versions`` in a mount's ``options``, gets a warning
        instead of stopping the run. A new one is still refused. ``upgrade`` no longer
        validates ``holdfast_config``, which it does not apply.
      - awx - ``configure.yml`` keeps changes that were made in AWX to the pod and
        to the image's pull policy. It reports a credential of the wrong kind in ``holdfast_awx_credentials``
        before it changes anything.
      - build - after a failed change of address, the server is unsealed at its previous
        address. Its certificate, key and logrotate file are rolled back with its
        configuration.
      - build - it no longer fails at its end if the keys and certificates are outside
        a ``holdfast_home`` that does not exist.
      - build, raft_peer, recover_quorum, restore - a cluster no longer ends with
        other voters than the inventory has. That could happen after several changes
        of roles, and with OpenBao after a restore or the recovery of a non-voter.
      - build, rekey, rolling_restart, upgrade - a restart that failed before it changed
        anything no longer undoes an earlier, successful run.
      - config_export, export_config - an empty cluster accepts an export with ACME
        settings or with the CRL of a certificate auth method. PKI roles refer to
        their issuers by name, other generated IDs are listed, and an ``ocsp_expiry``
        of one hour is no longer left out.
      - configure, policies, recover_secrets, snapshot_schedule - these wait for another
        run that changes the cluster, because a ``restore`` could undo their changes.
        ``upgrade`` and ``decommission`` wait before they save their snapshot. Playbooks
        of your own that can run at once must take several clusters in the same order.
      - drill, migrate, recover_secrets - the sandbox gets the server's plugins, and
        Vault leaves no temporary directory behind.
      - holdfast_node - ``cluster_name`` and ``cluster_addr`` in ``settings`` replace
        the module's own lines instead of repeating them. A server that has one of
        them restarts once.
      - holdfast_node - a release is downloaded only for a host that lacks its version,
        so repairs work with an empty cache and without the release site. A new URL
        for an installed version is no longer compared with the installation.
      - holdfast_node - an administrator's own needrestart file with the product's
        name is no longer replaced or removed.
      - holdfast_node - without systemd, OpenBao and Vault start on a host with Python
        3.8, and a crashed server no longer counts as ready.
      - migrate - it asks the new OpenBao cluster for its types of mounts, instead
        of assuming those of 2.6. The report no longer calls objects "left behind"
        that move and behave differently.
      - migrate, recover_secrets - a 404 from a load balancer or a broken mount no
        longer counts as a missing secret.
      - modules - key files are read whole if a key has a note, if other lines surround
        the JSON, or if they have the YAML of ``operator init``. A damaged key with
        a note gets a warning that names its line.
      - modules - with Python 3.13 or later, they accept the same server certificates
        as with older Pythons, such as those of a CA without a key usage.
      - modules, roles - the examples name the CA, and start their paths from ``inventory_dir``.
        The errors for a missing CA and for ``yes`` or ``no`` in a server's settings
        name the option.
      - node - PKI accepts CSRs and CAs that are not in strict DER, CSRs with SHA-1,
        and common names with unusual spaces or the form ``Name (address)``. Such
        a CA needs a finished upgrade.
      - node - PKI imports every CA that it can generate, and revokes large bundles
        that it has issued. A certificate or CSR may follow its private key in one
        file.
      - node - a login, token, secret ID, change of password, KV write or mount with
        an unknown limit, such as ``max_ttl``, succeeds again with a warning, where
        0.4.0 responded with 400. Roles, users, groups and policies still refuse a
        restriction that they would ignore.
      - node - autopilot no longer undoes the demotion of a server that it was about
        to promote.
      - node - the command line reads files in UTF-16 or with a byte order mark, and
        the server ignores such a mark before a policy or the input of transit. ``KEY=@FILE``
        converts UTF-16 with a warning, and still sends UTF-8 unchanged.
      - node - the errors for a PKCS 7 chain, an SSH key in another form, too much
        JSON and too many versions of a transit key name the remedy.
      - node - the leader cancels a large forwarded request that its standby has abandoned.
      - node - transit restores every backup that it makes, and decrypts every batch
        that it encrypts. An ECDSA key signs a ``prehashed`` input of any SHA-2 size
        without ``hash_algorithm``.
      - node - with ``ha_storage``, a leader that has just started no longer steps
        down at its first failed check of the storage.
      - node - writing back a policy, entity, group, alias, mount or KV metadata as
        it was read gets 204 again instead of 200 with a warning. An unknown field
        with the value ``"0"``, ``"0s"`` or ``"false"`` counts as empty.
      - playbooks - ``drill``, ``recover_quorum``, ``rekey``, ``rolling_restart``
        and ``rotate_certificates`` warn and use the installed holdfast server if
        the collection's newer one cannot be built.
      - playbooks - a playbook that is imported twice validates its variables both
        times, and a condition can skip ``migrate``. A variable that does not work
        in the ``vars`` of an import gets a warning, and one that cannot be templated
        is reported with its entry and file. The role ``holdfast_node`` warns of misspelt
        variables in every state.
      - playbooks, raft_host_info - a server is found although its configuration was
        deleted, and values with a backslash or several lines in its environment file
        are read as systemd reads them.
      - raft_snapshot, restore - if an OpenBao or Vault leader with unseal keys seals
        itself because the restore has failed, the run says so at once instead of
        timing out.
      - recover_quorum - it no longer waits ten seconds for the lost leader. Its firewall
        rules let the lost members of holdfast connect, so that they stop serving.
      - recover_secrets - a secret that cannot be read or written no longer stops
        the others, and the run fails at its end. Names that end with a space are
        recovered, and the report points to older snapshots for items that may be
        incomplete.
      - recover_secrets - without ``holdfast_items_overwrite``, a write no longer
        removes versions through ``max_versions``.
      major_changes:
      - adopt - the new playbook takes over an OpenBao or Vault that a package or
        another role has installed. It writes the inventory, proves that no setting
        changes, and can give the servers back. See ``docs/start/adopt.md``.
      - node - clients can log in with TLS certificates (``auth/cert``, ``holdfast
        login -method=cert``). This needs a finished upgrade, and a listener with
        ``tls_cert_logins`` and ``tls_client_ca_file``. See ``docs/use/auth-methods.md``.
      - playbooks - a cluster can have a standby site. ``holdfast_zone`` names what
        fails together, and ``holdfast_active_zone`` chooses the site that votes.
        ``build`` switches over, and ``recover_quorum`` fails over. See ``docs/operate/sites.md``.
      - 'playbooks - with ``holdfast_proxy: ssh``, the controller reaches each server''s
        API through SSH, also behind a bastion. That variable, and the option ``proxy``
        of the modules and the inventory plugin, also take the URL of an HTTP or SOCKS5
        proxy. See ``docs/start/bastion.md``.'
      - rebuild - the new playbook brings a lost cluster back on empty hosts, from
        its saved keys and its newest snapshot or a given one. See ``docs/operate/rebuild.md``.
      minor_changes:
      - api_objects, configure - ``MOUNT/intermediate/generate/internal`` with ``signed_by``
        declares an intermediate CA. An existing CA whose lifetime, key or constraints
        differ from its entry gets a warning.
      - audit_devices - the new return value ``present`` lists the enabled devices.
      - awx - ``holdfast_awx_repository_credential`` and ``holdfast_awx_registry_credential``
        name the credentials for a private repository and registry.
      - awx - there are job templates for ``adopt`` and ``rebuild``, and the execution
        environment has ``gpgv``.
      - build - the summary says so if nothing changed.
      - build, grow, rekey, rolling_restart, rotate_certificates - a run that changes
        the servers' version first saves a snapshot, and reports both versions. If
        it cannot save one, it warns and goes on.
      - config_export, export_config - the settings of autopilot and of key rotation
        are exported.
      - documentation - the pages are grouped in folders below ``docs/``, so update
        your bookmarks. New pages cover maintenance of a host, leaked tokens and keys,
        and the examples ``examples/own-repository`` and ``examples/own-playbook``.
      - drill, migrate, recover_secrets - large clusters are read faster, and long
        work shows its progress.
      - holdfast_node - a download is retried after a transient failure. A mirror
        may hold the publisher's key, which is checked against the pinned fingerprint.
        An AWX job caches releases in ``holdfast_home``.
      - holdfast_node - the new options ``storage_path``, ``unit`` and ``unit_settings``
        name the exact data directory and the systemd unit, and add directives to
        that unit. ``backup_id`` ties a rollback to one restart. The results include
        ``api_addr``, ``cluster_addr`` and ``network_id``.
      - holdfast_node role - a change that waits for a restart gets a warning, appears
        in ``--diff``, and sets ``holdfast_node_restart_pending``.
      - migrate - a cluster can move while its clients keep logging in, with ``new-logins``
        and ``token-renewals`` in ``holdfast_leave_behind``. Other writes are now
        found before the old cluster stops.
      - migrate, restore - certificate auth methods move to and from holdfast with
        their roles, CRLs and tokens, and so do PKI mounts with ``ocsp_servers`` or
        ``generate_lease``. The report asks for ``cert-listener`` or ``certificate-leases``
        where they then behave differently.
      - migration_check - the new options ``to_version`` and ``types`` describe the
        new cluster, and ``known_secrets`` saves a reading. ``snapshot convert`` has
        ``--to-version``.
      - modules - a playbook made of the roles and modules passes check mode on new
        hosts. A warning names what could not be checked.
      - monitoring - the new alert ``HoldfastNoStandby`` fires when only one site
        has the latest writes.
      - node - PKI mounts have an OCSP responder that needs no token; ``ocsp_disable``
        in ``config/crl`` switches it off. They also have ``sign-self-issued`` and
        ``certs/detailed``, and ``pki health-check`` works.
      - node - RSA keys of the transit engine sign and verify with ``hash_algorithm=none``.
      - node - ``sys/seal-status?test_seal=true`` tests the seal, and autopilot's
        state names the voters that are not connected.
      - node - once the upgrade is finished, PKI mounts accept ``ocsp_servers``, and
        ``generate_lease`` with a warning that no lease is made. Writing a PKI role
        warns if its issuer does not exist.
      - playbooks - beside other plays, an imported playbook is skipped instead of
        failing if ``--limit`` or the inventory leaves it no host. A run that has
        no other purpose still fails.
      - playbooks - the keys of the CA, hosts and clients, and saved old keys, may
        be encrypted with Ansible Vault, and a replacement keeps the vault ID. The
        file ``env`` works in every clone of a repository. See ``docs/operate/keys-in-git.md``.
      - playbooks - with ``holdfast_pki=false``, a host needs no certificate from
        the controller if ``holdfast_node_listener_settings`` names its own, or has
        ``tls_disable``.
      - raft_host_info - the new option ``connect_to`` tries connections to other
        members. The results include ``connections``, ``obstacles``, ``next_start``,
        ``failed_probes`` and ``not_checked``.
      - raft_info, raft_join, raft_peer - the new options are ``nodes_only`` and ``read_snapshot``
        in ``raft_info``, ``keep_role`` in ``raft_join``, and ``non_voters`` in ``raft_peer``.
      - raft_snapshot - ``state=checked`` returns the snapshot's product, seal and
        numbers of keys.
      - recover_quorum - a later run takes the lost hosts back, and keeps their last
        data aside. If the survivors are non-voters, a warning says how to promote
        them.
      - status - logs in to the hosts of every product, unless ``holdfast_status_hosts``
        is false. It warns of a unit that is disabled, or was edited and not loaded,
        and prints more of the commands that repair a server.
      release_summary: This version adopts an existing OpenBao or Vault, rebuilds
        a lost cluster with one command, survives the loss of a site, and works through
        a bastion. ``status`` finds more faults, and the holdfast server gains certificate
        logins and OCSP. **Before you update the collection, look for your own files
        inside it.** Earlier versions stored unseal keys and snapshots there if a
        path began with ``playbook_dir``, and an update deletes them. ``docs/operate/upgrade-notes.md``
        has the command, and the steps after the update.
      security_fixes:
      - migrate - a move from Vault 1.21 or later to OpenBao did not say that ``denied_parameters``
        no longer applies to the items of a list. Check such policies if you have
        moved already.
      - migrate, restore - a conversion out of holdfast did not say that clients can
        avoid a rule for an entity or group by writing its name in capitals. Check
        such policies if you have moved already.
      - node - slow clients without a token could use up the memory, because each
        held a copy of a CRL. Large responses to such clients now share their memory,
        and have a limit together.
      - playbooks - if the key file had the text of ``operator init``, the file ``env``
        put all of it, with the unseal keys, into ``BAO_TOKEN``. The next ``build``
        rewrites ``env``.
    fragments:
    - 0.5.0.yml
    modules:
    - description: Internal. Describe an unmanaged OpenBao or Vault server as inventory
        variables
      name: adoption_info
      namespace: ''
    - description: Internal. The action plugin of all modules that call the API
      name: api_action
      namespace: ''
    - description: Internal. List the plugins that a cluster's mounts need
      name: mount_info
      namespace: ''
    - description: Internal. Check that a server's replaced program has the types
        of its mounts and seal
      name: program_check
      namespace: ''
    release_date: '2026-12-31'
  0.6.0:
    changes:
      breaking_changes:
      - adopt - hardening of the old unit that is stricter than ours, such as a narrower
        ``SystemCallFilter``, was lost silently. It is now kept in ``holdfast_node_unit_settings``.
        If an earlier version wrote your inventory, and the servers are not adopted
        yet, write it again or accept the difference.
      - adopt - the new inventory has your templates and ``!vault`` values instead
        of their results. Copy the variables that the run names, such as those that
        the templates use.
      - awx - a limit at launch was ignored, so the job ran on all hosts. It now applies.
        Review schedules and scripts that pass one.
      - awx - the workflows for a recovery and a migration require ``holdfast_confirm``
        at launch. Without it, their last job failed after the approval.
      - clean, decommission - the keys were deleted although a server that did not
        respond could still need them. A copy now stays in ``old-keys``, unless the
        run has stopped that server or its port is closed. Delete the copy when that
        server is gone.
      - holdfast_node - for OpenBao and Vault, ``--diff`` shows only the values of
        known settings, and no commands in ``unit_settings``. The module's arguments
        no longer appear with ``-vvv`` or in the host's log.
      - holdfast_node - the checks of a server's storage, seal, product and cluster
        missed settings in a configuration that was reformatted or damaged on the
        host. They then allowed changes that cut the server off from its data. They
        now read any spelling of HCL or JSON. ``build`` still repairs a damaged file,
        with a warning. If the file no longer shows the storage, first run with the
        settings of the server's last start.
      - holdfast_node, playbooks - after a change of ``holdfast_node_data_dir``, a
        server restarted without its data, and the run failed with a misleading error.
        That is now refused before any change. Move the data as ``docs/operate/larger-disk.md``
        describes.
      - migrate - a cluster counted as stopped if it did not respond, for example
        behind a dead proxy, so a repeated run could leave two live copies. Each host
        must now also report its service as stopped.
      - migrate - a move to holdfast did not say that the download of a CRL for certificate
        logins can stop working, for example if it needs a proxy. It now asks you
        to accept ``crl-download`` or ``crl-url``.
      - node - a mount, user or role that came from OpenBao or Vault with the ``token_type``
        ``batch`` or ``default-batch`` issued service tokens. It issues batch tokens
        once the upgrade is finished. To keep service tokens, first set its ``token_type``
        to ``service``.
      - node - a server could start from a damaged restore file or snapshot, and serve
        wrong data. It now refuses to start if the restore file's SHA-256 or the snapshot's
        size is not the recorded one. Run ``status`` for the remedy.
      - playbooks - a run could succeed although it ended with no leader, with two
        leaders, or with a changed server that served no client. Every playbook that
        changes a cluster now waits up to ``holdfast_wait_timeout`` for the cluster
        to serve, and otherwise fails with a list of its changes. Run ``status`` for
        the remedy. To work beside an old site that still has a leader, name its hosts
        in ``holdfast_remove``. ``docs/operate/playbooks.md`` lists the exceptions,
        such as servers that are meant to stay sealed.
      - raft_dump, restore - the dump of another cluster could replace data that uses
        auto-unseal. That is now refused, as it is with unseal keys.
      - raft_gate, playbooks - a restart could discard the only good copy of the data,
        which was in a holdfast server's memory. It is now refused if the server cannot
        repair or verify its files, and no healthy member has the data. Save a snapshot,
        and remove the cause. To restart anyway, set ``holdfast_override=damaged_files``,
        or ``allow_damage`` in the module.
      - raft_join - a member at another address was removed if the leader did not
        report its health. The task now fails if that server responds. If its state
        is unknown, a non-voter needs ``replace`` too.
      - raft_snapshot, raft_dump, snapshot - saving overwrote any file that was not
        a snapshot, even the unseal keys. A path that is one of the run's key, token
        or certificate files is now refused. Without ``force``, any other unknown
        file is moved to ``PATH.replaced-TIME``.
      - rebuild - it could build a second copy of a running cluster whose hosts had
        been replaced in the inventory. It is now refused while a server of that cluster
        responds at a former address. Stop the old servers first. The playbooks record
        the addresses in ``cluster.json`` in the cluster's directory.
      - rebuild, drill, recover_secrets - the choice of the controller's newest snapshot
        ignored those from before an upgrade or an adoption, so ``rebuild`` could
        take an older one. They now count. ``rebuild`` also names newer files that
        it does not take, such as the backup of a restore.
      - recover_quorum, rebuild, restore - the old side of a recovery could delete
        the recovered side's snapshots, and ``latest`` could restore the old side.
        Now a quorum recovery, a rebuild or the restore of another cluster's snapshot
        starts a new history, and later snapshots are named ``NAME-ID-HISTORY-TIME.snap``.
        No ``keep`` deletes an old history, so remove it yourself. Update every controller,
        because earlier versions do not see the new names.
      - restore - on OpenBao, the run fails at its end if it can neither reseal nor
        restart a standby. The data is restored, so do not restore again, but run
        the command in the error. ``raft_snapshot`` only warns, and returns ``stale_standbys``.
      - restore, rebuild - after a takeover with auto-unseal, OpenBao and Vault could
        keep their old keys for the cluster port, and lock out the next server that
        restarted. With ``holdfast_take_over``, the run now restarts all of them.
      - shrink, holdfast_node - ``remove_only=left`` wiped a running server that did
        not report its status, although it could be a member of another cluster. That
        server is now kept, unless ``shrink`` has just removed it. Stop its service
        first, or use the new value ``removed``.
      - status - it did not notice that files of an installed program were empty,
        truncated or missing. It now fails if they differ from what was installed.
        Run ``build``, which replaces them without a restart. That also undoes your
        own changes to those files.
      - status, raft_host_info - a server counted as healthy although it would not
        have started again. ``status`` now fails if a required systemd unit is missing,
        masked or invalid, or if one in ``Requisite=`` is inactive. It also fails
        if a holdfast server has damaged files that it cannot repair. Follow the printed
        remedy.
      - status, raft_info - a cluster counted as healthy although a standby failed
        requests, or served other data than the leader. That is now the problem ``standby_failing``,
        and lowers the failure tolerance. Run the printed restart.
      - status, raft_info - servers that only the controller could not reach were
        reported as ``quorum_lost``. They are now ``unreachable``, with the error
        of SSH or the proxy. Review conditions that read those names.
      bugfixes:
      - adopt - a policy in the configuration directory no longer stops the run, and
        the error about a repeated setting names the files.
      - adopt - a version with a distribution's suffix, such as ``2.6.2-1.el9``, gave
        an inventory that could not be used. It now stands for the published version.
      - drill, recover_secrets, migrate - a progress line could stop an AWX job forever,
        with ansible-runner 2.4.0. Jobs now show no progress lines.
      - drill, recover_secrets, migrate, raft_drill - with sudo's ``requiretty``,
        a good snapshot got the verdict ``failed``. That setting now works. If ``become``
        cannot start the sandbox, the verdict is ``refused``.
      - holdfast_node - a power cut soon after an installation could leave a program
        of empty files that counted as complete. Programs, backups of the configuration
        and the links that enable units are now synced to disk. ``build`` repairs
        a damaged program, and a damaged archive in the controller's cache.
      - holdfast_node - a user ID without an entry in ``/etc/passwd`` can run a local
        cluster.
      - holdfast_node - the error about a secret in ``auto_join`` named a variable
        of AWS for every provider, and ``credentials_file`` of the provider ``gce``
        counted as a secret.
      - holdfast_node - with ``VAULT_ENABLE_FILE_PERMISSIONS_CHECK``, the server did
        not start, because root owned its configuration and a new plugin directory.
      - holdfast_node, recover_secrets - a controller with Python 3.10 can build holdfast's
        archive, and accepts times such as ``20260301T143000Z`` in ``holdfast_items_before``.
      - holdfast_node, snapshot_schedule - accounts and groups are found in a directory
        service that does not list them, and are never removed from it. An account
        without a group of its own name gets a local one.
      - make - ``make clean`` left the servers running if ``HOLDFAST_STATE_DIR`` contained
        a space.
      - make - ``make stop`` ended with a traceback if the server's supervisor had
        been killed.
      - migrate - with an unknown stage in the migration's record, ``holdfast_back``
        succeeded without going back. The record is now reported as damaged.
      - migrate - with auto-unseal, the new OpenBao or Vault server could keep its
        old keys for the cluster port, so that no other server could join. It is now
        restarted after the restore.
      - modules - an encrypted key file with a byte order mark, or from ``ansible-vault
        encrypt_string``, was read as plain keys. It is now decrypted. A file with
        conflict markers gets an error that says so.
      - modules - whitespace around a single value, such as the line break that YAML's
        ``>`` leaves, is ignored. Secrets, commands, policies, the contents of files
        and stored names stay as they are.
      - node - a client certificate with a common name such as ``user.name`` can log
        in below a CA with name constraints.
      - node - a leader whose snapshot file was truncated left a follower behind,
        and one whose file was missing stopped. It now writes a new snapshot. A compaction
        no longer stops the server if an obsolete log segment has been deleted.
      - node - a request that was pipelined before an invalid one got the 400 response,
        even if it was carried out. Each now gets its own response.
      - node, holdfast_node - with a Python in FIPS mode, each request with a token
        failed with status 500, and a server with ``holdfast_environment`` could not
        be installed.
      - node, status - a member with a damaged log could call itself the only voter,
        and advise starting from a backup of its directory. It no longer does. ``status``
        recognises that message of earlier versions as damage.
      - playbooks - a power cut on the controller soon after ``decommission``, ``clean``,
        ``restore`` or a rotation of the seal key could leave the only copy of the
        old keys empty. Keys and generated passwords are now synced to disk before
        anything that they replace is deleted. So is the record of an unfinished ``recover_secrets``.
      - playbooks - an AWX job does not follow a symbolic link named ``.lock``, and
        removes the lock file that it has created in a git repository.
      - playbooks - on a macOS controller, two runs wait for each other, keys are
        flushed from the drive's cache, and downloading a release no longer kills
        Ansible's worker. A Mac is refused with a clear error as a server's host,
        and for the conversion of a snapshot.
      - playbooks - printed commands no longer name a path of ``ansible-playbook``
        that does not exist.
      - playbooks - two runs could share the restart lock, for example on two controllers
        with the same host name, user ID and home. A run now also warns if its lock
        on the controller is unavailable.
      - raft_bootstrap, raft_gate, raft_join, raft_peer, raft_unseal - a wait ends
        at once, with the remedy, if the server has been removed from the cluster.
      - raft_join, raft_peer, raft_step_down - they wait for the election if the leader
        steps down between two requests. The task sometimes failed with ``local node
        not active``.
      - raft_snapshot - another cluster's snapshot is refused for its unseal keys,
        also if it is older than the token.
      - raft_snapshot, restore - a restore waited until its timeout for a server that
        had been removed from the cluster but was still running. It now warns of that
        server.
      - rebuild - a successful run no longer warns about the token and the keys, and
        shows the cluster once.
      - rebuild - it finds the controller's snapshots of a cluster whose name has
        a space or another special character.
      - recover_quorum, firewall_rules - with umask 077, new directories could be
        unreadable for other accounts.
      - rekey - the seal key was rotated although the members could not be read, so
        one outside the inventory could be overlooked. That is now refused.
      - restore - no longer advises to delete the replaced keys once you will not
        roll back. All other snapshots with those keys need that file too. ``clean``
        now names the keys of the remaining snapshots also if an earlier run has saved
        them.
      - restore - the name of the backup is shown before the upload. A run that repeats
        an interrupted one names the first run's backup for undoing the restore, and
        names the replaced keys after that backup.
      - rotate_certificates - ``ca_begin`` reminds you to back up the next CA's key.
      - snapshot_schedule - a snapshot in a directory is synced to disk before its
        checksum is written and older snapshots are deleted. An empty checksum file
        no longer marks a snapshot as complete.
      - snapshot_schedule - the job no longer ignores a stop that arrives while it
        starts rclone.
      - status - if ``holdfast_proxy`` is ``ssh`` and a server's name refuses the
        connection, the advice names the host's ``/etc/hosts`` instead of its firewall.
      - status - without systemd, it recognises a server whose configuration is gone
        also if the path is not ASCII.
      known_issues:
      - restore - an OpenBao server that is stopped or sealed during a restore comes
        back with the old state in memory. Once it has caught up, restart it again.
      major_changes:
      - node - a Raft server checks every file that its next start would read, and
        repairs damaged ones from memory. It does so in the background, and on request
        at ``sys/storage/raft/verify``. ``status`` and the check before a restart
        ask for that. Run ``policies`` to give ``holdfast-status`` and ``holdfast-members``
        the permission.
      - node - batch tokens work with ``auth/token/create``, token roles and every
        auth method. They need data format 7, so finish the upgrade first.
      - playbooks, holdfast_node - the new variable ``holdfast_override`` names single
        checks to override, and errors advise it. ``holdfast_force`` still overrides
        all of them. A run warns of each check that it has overridden.
      minor_changes:
      - adopt - a unit's drop-in files are read with it, set aside at the switch,
        and restored by a rollback.
      - adopt - directives that systemd ignores, and keys of ``retry_join`` that the
        server ignores, are named and left out. The secrets of Azure, Linode, OpenStack,
        Packet, SoftLayer and vSphere move from ``auto_join`` into the environment.
      - adopt - the run that writes the inventory warns of everything that the next
        run would refuse. For that, it inspects the hosts and verifies the keys. ``--diff``
        shows the settings that differ, instead of the new files.
      - awx - surveys ask for each setting that a procedure needs for one run, such
        as ``holdfast_override``, and a job's remedy names the template to launch.
        Copy ``awx/`` again, and run ``configure.yml``.
      - awx - the new filter ``holdfast.raft.repository`` finds the files of your
        repository, both in jobs and on the command line.
      - build, adopt - the summary lists the certificates that exist only on the hosts,
        so that you can back them up. ``rebuild --check`` fails if a new host lacks
        them.
      - make - ``WORKERS`` is the total number of test processes, and passing tests
        print little without ``VERBOSE=1``. ``make quick`` tests only the server or
        only the collection, if the other has not changed.
      - make - ``make cluster``, ``make status`` and ``make snapshot`` use all five
        servers after ``make grow``, without ``INVENTORY``.
      - make - ``make shrink`` removes the two servers that ``make grow`` adds. ``make
        restore`` restores the newest snapshot or ``FILE``, and prints the command
        that undoes it.
      - manual - new pages describe renaming a cluster, moving the data to a larger
        disk, IPv6 hosts, autopilot settings and listeners that require client certificates.
        The variables are grouped by task.
      - migrate - a ``token_type`` that asks for batch tokens keeps its effect on
        holdfast, and needs no consent. Existing batch tokens stop working, as the
        report says.
      - modules - new internal modules, and new options and results of internal modules,
        are marked ``Private``. They may change in any version. Everything that 0.5.0
        offered keeps working.
      - modules - the API modules warn if keys in a task's arguments pass through
        ``become``, or go to another host.
      - monitoring - the new alerts are ``HoldfastFilesRepaired``, ``HoldfastFilesDamaged``
        and ``HoldfastLoginCrlOutdated``. They use the metrics ``holdfast_storage_repairs_total``,
        ``holdfast_storage_damaged_files`` and ``holdfast_login_crl_next_update_timestamp_seconds``.
      - node - ``auth/cert/crls`` accepts DER in base64, and downloads a CRL shortly
        before its next update.
      - node - as in OpenBao, transit's ``sign`` and ``verify`` take a missing ``input``
        as an empty message. A null ``input`` or single ``plaintext`` counts as empty
        too.
      - node - if a server cannot start because its Raft data is damaged, its error
        begins with ``error_code=damaged_data``.
      - node - password logins and RSA operations use all cores while the server has
        little else to do. A new TLS connection costs less, and gets one session ticket
        instead of two.
      - on_controller - the option ``copy`` is obsolete, and gives a warning.
      - playbooks - a reminder to back up a file appears only if that file is new
        or has changed, and until a run that shows it has succeeded. The file ``backup-reminders``
        in the cluster's directory records that, and holds no secret.
      - playbooks - a run that changes a cluster ends with its changes, such as ``joined
        n4, n5``, and then the cluster's state. In check mode, these lines begin with
        ``would have``.
      - playbooks - if a port of the local cluster is taken, the error names ``HOLDFAST_BASE_PORT``.
      - playbooks - tasks that call the servers start faster.
      - raft_data - the new state is ``restarted``.
      - raft_gate - the new options ``verify_files`` and ``allow_damage`` control
        the check of a holdfast server's files.
      - raft_keys_info - the new result ``snapshot_skipped`` says why no snapshot
        was read.
      - raft_peer - warns if a name to remove is not a member, but resembles one,
        such as ``N2`` for ``n2``.
      - raft_snapshot - the new option ``reseal_standbys`` controls the reload of
        OpenBao's standbys, and ``allow_newer_token`` overrides only the check of
        the token. ``cluster_shares_file`` takes its default from ``holdfast_api``.
      - rebuild - the plan names the old addresses whose state is unknown, and which
        only ``holdfast_confirm`` covers.
      - restore, rebuild, drill - ``holdfast_restore_from`` and ``holdfast_drill_from``
        accept the ID of a history.
      - seal, unseal - they name the servers that were sealed or unsealed, and those
        that were so already.
      - status - ``not checked`` has one line for each reason, with the servers to
        which it applies. It also lists more probes that did not run, such as those
        of a missing or encrypted key file, or of an unreachable host.
      - status - the warning ``login_crl_outdated`` names a CRL for certificate logins
        that is past its next update. For OpenBao and Vault, run ``policies`` first.
        On holdfast, write each CRL without a URL again, so that the server stores
        that time.
      release_summary: '**If you have used an earlier version, check three things
        now.** OpenBao standbys may still serve the state from before a ``restore``
        or ``rebuild``. The input logs of sudo may hold your unseal keys if you ran
        ``drill``, ``recover_secrets`` or ``migrate``. An inventory from ``adopt``
        may hold keys and passwords in plain text. ``docs/operate/upgrade-notes.md``
        says who is affected, how to find out, and what to do. In this version, a
        playbook that changes a cluster succeeds only if that cluster serves requests
        at its end, and ``status`` asks every server. The holdfast server repairs
        damaged files while it runs, and issues batch tokens.'
      security_fixes:
      - adopt - keys that were saved in a server's configuration directory, such as
        the output of ``operator init``, were written into the plain inventory and
        the new configuration. Now only known settings go into the plain inventory,
        and files that are not configuration are named and left out. Keys in the server's
        environment are named too. If an earlier version wrote your inventory, check
        it as ``docs/operate/upgrade-notes.md`` describes.
      - adopt - the old inventory's templates were evaluated and its Ansible Vault
        values decrypted, so passwords and tokens were written to ``NAME.secrets.yml``
        in plain text. They are now copied as written, or named for you to copy. If
        an earlier version wrote that file, put your own expressions back, and replace
        each secret that was committed or shared.
      - drill, recover_secrets, migrate, raft_drill - sudo could record the unseal
        or recovery keys, static seal keys, the credentials of the seal and the storage,
        and a snapshot from the controller. They no longer pass through ``become``.
        If sudo has ``log_input`` or ``log_stdin`` on a host where you ran one of
        these, search its logs as ``docs/operate/upgrade-notes.md`` describes. ``docs/reference/security.md``
        lists what sudo can still record.
      - holdfast_node, snapshot_job - ``--diff`` could print a secret that someone
        had written into a server's configuration, unit or logrotate file on the host.
        It now lists the parsed settings, and leaves out comments, a unit's variables,
        added commands, and values that look like secrets or that the inventory does
        not have. It shows nothing of a file with a syntax error. If you have edited
        those files, look for their secrets in saved output, and replace any that
        you find.
      - manual - the response to a leak set ``holdfast_force``, which also skips the
        test of the seal before a restart. If you have copied that step, replace the
        variable with ``holdfast_override=young_certificates``.
      - node - ``auth/cert/crls`` skipped a damaged CRL in a text with several. It
        now refuses that text. If you have written several CRLs at once, write them
        again.
      - node - the download of a CRL for certificate logins did not follow redirects,
        so revoked certificates could log in after a move from OpenBao or Vault. It
        now follows them, except from HTTPS to HTTP.
      - restore, rebuild, raft_snapshot - OpenBao's standbys kept the mounts, policies
        and transit keys from before a restore. They could allow what the restored
        policies deny, and encrypt with keys that the cluster no longer had. They
        are now resealed or restarted, one at a time. If you have restored OpenBao
        with an earlier version, run ``rolling_restart``, unless every standby has
        restarted since.
    fragments:
    - 0.6.0.yml
    - job-stop.yml
    - keys-of-earlier-snapshots.yml
    - local-cluster.yml
    - restore-removed.yml
    - run-report.yml
    modules:
    - description: Internal. Private. Read or record the history of the snapshots
      name: snapshot_history
      namespace: ''
    - description: Internal. Private. Make OpenBao's standbys load restored data
      name: standby_reload
      namespace: ''
    plugins:
      filter:
      - description: Return the root of your repository, also in an AWX job
        name: repository
        namespace: null
    release_date: '2027-01-01'
  0.7.0:
    changes:
      breaking_changes:
      - build - the file ``env`` put the server's private Python first on the shell's
        path. It now adds only the command ``holdfast``. Run ``build`` or ``make cluster``
        to update it, and open a new shell.
      - build, grow, upgrade, rolling_restart - a host that is lost during the changes
        ends the run, which used to go on with the other hosts. Its exit status can
        be 2 instead of 4.
      - holdfast_node - Vault now applies ``enable_unauthenticated_access`` without
        a restart, and so without a token. A server that already has this setting
        restarts once.
      - holdfast_node - a stopped server with data was started with a changed node
        ID, and was then no member of its cluster. That is now refused. Set ``holdfast_node_id``
        to the ID that the error names.
      - holdfast_node - the standbys of a new or rebuilt OpenBao cluster, or of one
        that is upgraded from 2.4, forward all requests to the leader. So does a server
        that the role first installs in your own play. To let them answer reads, set
        ``disable_standby_reads`` to ``false``. An installed value stays if you remove
        it from the inventory.
      - make restore - refuses an empty ``FILE``, and a file that is given without
        ``FILE=``. It used to restore the newest snapshot instead.
      - monitoring - OpenBao's standbys with ``disable_standby_reads`` return the
        leader's metrics to a scrape with a token. The alerts and the dashboard now
        count these once, and name that leader by its node ID. Copy ``alerts.yml``
        with its new recording rule, and import ``dashboard.json`` again. The scrape
        configuration stays the same.
      - monitoring - with Raft, ``HoldfastAuditFails`` also has the label ``peer_id``,
        and its summary names that node ID.
      - node - ``sys/leader`` always has ``is_self``, ``active_time``, ``leader_address``
        and ``leader_cluster_address``, as in Vault. A script that tests whether one
        of them is present must test its value instead.
      - playbooks - ``build`` joined hosts with different values of ``holdfast_cluster_name``
        into one cluster. With such a group, a run that would initialise or join a
        server is now refused, and so are ``rebuild`` and ``recover_quorum``. Choose
        one cluster with ``-e holdfast_group=GROUP``. Other runs warn.
      - policies - ``holdfast-root-token`` did not work on Vault 2. Run ``policies``
        again while you have a token for that.
      - policies - a read-only rule, such as ``auth/+/crls/*`` in ``holdfast-status``,
        replaces the wildcard rule of its holder's other policies. The playbook now
        warns of such rules. Repeat their paths in the administrators' policy.
      - raft_join - a second run with ``retry=true`` and ``wait=false`` reports no
        change while the server waits for keys.
      - raft_snapshot, restore - a follower that is sealed, stopped or cut off during
        a restore gets a warning, like one that was down before. It used to fail the
        restore after the whole timeout, and the other standbys were not reloaded.
        Run ``status`` afterwards if your automation needs every server in service.
      - raft_snapshot, restore - an OpenBao standby that has no reachable address
        of its own, as behind a load balancer, is always returned in ``stale_standbys``,
        and the playbook fails at its end. Such a standby was often left with the
        old data without a message. Give each server's own address, even with ``disable_standby_reads``.
      - restore, drill, recover_secrets - ``latest`` and a cluster ID gave a running
        cluster the snapshot of a rebuilt copy, such as a rehearsal's. They now mean
        its own history. To get another, name that history or the file.
      - restore, rebuild, drill, recover_secrets - ``latest`` is refused if another
        history has a newer snapshot, and no record explains that.
      - shrink - it fails at its end if a server that it should stop is still unsealed,
        or if it has not found or not wiped the installation of a running member.
        A dead host still causes only a warning.
      - shrink - it seals a removed server that keeps running and answers from its
        own data, also with ``holdfast_wipe=false`` or ``--limit``. Without the permission
        to seal, it prints the command that stops the server.
      - status - a member whose lockout shows only in the leader's log has the finding
        ``locked_out`` instead of ``no_log``. An outdated TLS error, or one about
        another member, no longer causes ``locked_out``.
      - status - it fails if a host in ``holdfast_retired`` is no member, and still
        answers from its old data.
      - upgrade, build, grow, rolling_restart, drill, holdfast_node - a new version
        of OpenBao or Vault could lock clients out or grant them more, while the run
        succeeded. The run now names the affected policies and roles, and stops before
        the first restart. ``holdfast_override=version_differences`` continues.
      bugfixes:
      - Molecule scenarios - ``molecule test`` works in a fresh clone, and leaves
        an installed collection alone.
      - adopt - the command that ``--check`` suggests repeats ``holdfast_accept_differences``.
        Without it, that command was refused.
      - adopt - the inventory has a group for the cluster's retired hosts, which shares
        the cluster's variables. So do the inventories of the manual and the examples.
        A host that moved to ``holdfast_retired`` lost its login and its paths, and
        was not wiped. With an older inventory, leave the host in its group, and name
        it in ``holdfast_remove``.
      - api_objects - warn if pruning cannot spare the token's own policies, because
        the token may not read ``auth/token/lookup-self``.
      - build - list the first server among those that it has unsealed.
      - build - with ``--limit``, start some servers of a stopped cluster without
        failing for lack of a leader.
      - build, grow - the command for a reinstalled host has the inventory and the
        host's name.
      - build, grow, shrink - if the inventory replaces all hosts at once, say to
        grow first.
      - build, grow, upgrade, rolling_restart - stop at a host that cannot be reached,
        and print the remedy. For a host key that SSH does not accept, it names ``known_hosts``.
      - build, status - name a member of OpenBao or Vault that is locked out because
        it missed a restore, and say to stop it first. They advise opening the cluster
        port only if a connection to it has failed.
      - clean - names all keys that the remaining snapshots need, and not only the
        newest.
      - drill, recover_secrets, migrate, raft_drill - ``ansible_become_exe=sudo su
        -`` now also works with a sudo password or ``requiretty``.
      - holdfast_node - a damaged configuration or policy, such as a file of zeros
        or an unclosed string, no longer makes a run hang. The collection parses up
        to 8 million characters of HCL. A longer policy can still be written.
      - modules - the examples have ``run_once``, so that they work in a play with
        several hosts.
      - node - ``sys/health``, ``sys/leader``, ``sys/ha-status`` and autopilot's configuration
        have the fields that Vault always sends, such as ``performance_standby``,
        which Spring Vault and vaultrs require.
      - node - a long string in a policy or configuration no longer takes many times
        its size in memory.
      - node - the JSON of ``sys/metrics`` has whole numbers without a fraction, so
        that Telegraf can decode it.
      - node - the log gives a reason if a restore runs out of memory, and if a cluster
        connection ends before its handshake.
      - playbooks - a failure quotes the logs of all hosts, without the errors of
        clients' requests.
      - playbooks - after a change, the summary waits up to 15 seconds for autopilot
        before it calls a member unhealthy. It leaves the advice to remove a dead
        member to ``status``.
      - playbooks - in a clone, a suggested command no longer names a missing file
        in ``playbooks/steps``.
      - playbooks - the error for a variable that needs a fact says that the playbooks
        gather none.
      - playbooks - the final summary no longer lists a problem that has passed during
        the closing check.
      - playbooks and modules - ansible-runner and ``ansible-navigator --ee false``
        no longer need ``holdfast_persistent_paths`` when they run outside a container.
      - raft_bootstrap - ``return_shares`` works although ``holdfast_api`` names a
        key store.
      - raft_bootstrap - check mode warns if ``shares_file`` is damaged, cannot be
        written, or would be lost with an AWX job. It predicted a success without
        a warning.
      - raft_bootstrap - take ``url`` and ``peers`` from ``holdfast_api`` if the task
        and the environment have no address.
      - raft_peer - the warning about an even number of voters says how many losses
        stop the cluster.
      - raft_seal - check mode no longer promises to seal every OpenBao standby that
        has ``disable_standby_reads``. It warns of the servers that may keep their
        keys in memory, as it does for Vault.
      - raft_snapshot - ``state=checked`` uses the keys of ``holdfast_api`` if the
        task names none.
      - raft_snapshot - a leader that is lost and replaced during a restore is reported
        without waiting for the timeout.
      - raft_snapshot - if the backup before a restore is denied, advise another token
        instead of ``backup=false``.
      - raft_snapshot, raft_dump - a backup that another task has just saved is no
        longer moved aside as not recognised.
      - restore - the error of a repeated restore names the first run's backup as
        the state before the restore.
      - restore - works again if ``holdfast_snapshot_dir`` is on a share that refuses
        ``chmod``. The records of histories and members work there too, and an error
        in writing a file names its path.
      - snapshot - a cluster without a schedule continued the history of a rehearsal
        in the same directory. The ``.from-`` files now name their servers, and a
        history of other servers is not continued.
      - snapshot - after a ``.from-`` file was deleted, new snapshots ranked below
        old ones, and ``rebuild`` took old data. The history is now also in ``cluster.json``.
        If that is damaged, no snapshot is deleted.
      - snapshot_job - names ``s3:GetObject`` if an upload cannot be read back, instead
        of suggesting that it is damaged.
      - status - advise ``shrink`` for a dead member, unless that would remove a healthy
        one too.
      - status - without root, the data files are no longer listed as not checked
        if their server has verified them.
      - upgrade, rolling_restart, raft_gate, raft_step_down - an upgrade from OpenBao
        2.5 or earlier to 2.6 could stop halfway, because autopilot calls the upgraded
        followers unhealthy. Repeat the run to finish such an upgrade.
      known_issues:
      - OpenBao 2.6 - with ``disable_standby_reads``, a standby forwards ``sys/generate-root``
        and ``sys/rekey`` without a token, although its listener disables them. They
        still need the unseal keys. Let clients reach only the leader.
      minor_changes:
      - adopt - the output says that the file of secrets is not encrypted, and that
        values from a vars plugin such as sops are written decrypted.
      - brief callback - use the public attributes of task results where ansible-core
        has them.
      - build, status - warn of a restore that this controller has begun and not finished
        (``restore_unfinished``).
      - holdfast_node - warn of an ``https`` address without a certificate, and of
        an ``http`` address with one.
      - holdfast_node role - a server can listen on a port below 1024, such as 443.
        Only then does its systemd unit get ``CAP_NET_BIND_SERVICE``. A server that
        uses such a port already is not restarted.
      - manual - the example of a load balancer sends requests only to the leader.
      - migrate - a run with ``--check`` ends with the confirmation that the move
        needs.
      - migrate - warns if the old cluster admits TLS 1.2 and the new one does not.
      - modules - warn of unknown keys in ``holdfast_api``, and name the remedy if
        a server listens without TLS.
      - node - ``holdfast server -check``, which runs before a restart, is faster.
        So are transit's verification and encryption with RSA keys.
      - node - password logins from one address, such as a load balancer, use all
        idle cores. A login from another address gets the next free one.
      - node - the log line about a client without TLS 1.3 names ``holdfast_node_tls_min_version``.
      - playbooks - a run warns if it cannot reach the leader's host for the restart
        lock, or cannot write that lock.
      - playbooks - a run warns if the hosts differ in a variable that belongs to
        the whole cluster.
      - playbooks - an unchanged ``build`` and each restart take less time, with the
        same checks.
      - raft_drill - with ansible-core 2.23 or later, check mode no longer returns
        ``skipped``, which that version deprecates.
      - rebuild - the run says if it creates a new CA, also with ``--check``.
      - restore - prints the lost revocations and key versions, and the members that
        may have to join again, before the upload. A repeated run prints the first
        run's losses too. For this, the run reads the present state and any converted
        snapshot once more.
      - restore, rebuild, drill, recover_secrets - a warning names the snapshot of
        another side, and how to use it.
      - shrink - it warns of a failed login before the removal, with SSH's error.
      - status - the warning ``later_history`` names the snapshots of a recovered
        or rebuilt copy of the cluster.
      release_summary: '**If you have used an earlier version, check six things now.**
        OpenBao''s standbys may serve old secrets and withdrawn permissions until
        you set ``disable_standby_reads``. A retired host may still run, with all
        its data. Two clusters in one inventory group may have been joined into one.
        After a ``rebuild``, ``latest`` may have restored old data. The policy ``holdfast-root-token``
        does not work on Vault 2 until you run ``policies`` again. Administrators
        with ``holdfast-status`` may have lost the right to publish CRLs. ``docs/operate/upgrade-notes.md``
        says what to do about each. This version is the candidate for 1.0, and the
        README says what stays compatible. It checks policies and roles before an
        upgrade of OpenBao or Vault, and its servers can listen on port 443.'
      security_fixes:
      - holdfast_node - an OpenBao standby that caught up from a snapshot served old
        secrets and withdrawn permissions. New clusters of OpenBao 2.5 or later get
        ``disable_standby_reads = true``. Existing and adopted clusters do not change,
        so add it to ``holdfast_node_settings``. The playbooks warn until you set
        it to ``true`` or ``false``.
      - shrink - a removed OpenBao server that was not stopped went on serving its
        old data, even to revoked tokens.
    fragments:
    - 0.7.0.yml
    - bootstrap-check-mode.yml
    - clearer-output.yml
    - cluster-settings.yml
    - empty-reasons.yml
    - faster-playbooks.yml
    - forwarded-metrics.yml
    - hcl-limits.yml
    - latest.yml
    - lockout.yml
    - migrate-tls12.yml
    - mixed-versions.yml
    - ordinary-use.yml
    - own-plays.yml
    - plain-molecule.yml
    - prune-own-policies.yml
    - remedies.yml
    - removed-servers.yml
    - restart-lock.yml
    - restore-standbys.yml
    - retired-hosts.yml
    - runner-without-container.yml
    - seal-forwarding-standbys.yml
    - server-speed.yml
    - shares.yml
    - shipped-policies.yml
    - standby-reads.yml
    - strict-clients.yml
    - version-differences.yml
    modules:
    - description: Internal. Private. Find and seal removed servers that still serve
      name: removed_servers
      namespace: ''
    - description: Internal. Private. Find the objects that another version treats
        differently
      name: version_check
      namespace: ''
    release_date: '2027-01-02'
  0.8.0:
    changes:
      breaking_changes:
      - build, grow, rolling_restart, upgrade, drill, migrate - before a change to
        Vault 1.21 or later, a run now stops for a policy that assigns a key twice
        at any level, such as in ``allowed_parameters``. Before, it succeeded, and
        the policy's tokens got status 500.
      - build, grow, shrink, rolling_restart, upgrade, adopt - a run refuses to restart,
        remove or demote a serving leader while a possible successor lacks its audit
        devices or a plugin. ``holdfast_override=takeover`` accepts the risk.
      - build, grow, upgrade, rolling_restart - on OpenBao and Vault, a server that
        the run finds sealed or stopped may be restarted once more, after the restart
        check. With ``holdfast_restart=false``, ``build`` only prints the command.
        If you have ever replaced the data key while a server was away, run ``rolling_restart``
        once.
      - build, holdfast_node and the other playbooks that install certificates - a
        new certificate is refused if it is not valid by the clock of any server or
        host. Before, a controller whose clock was ahead locked all clients out in
        a successful run. ``holdfast_override=controller_clock`` installs it all the
        same.
      - node - a conversion to Vault 1.21 or later also refuses a policy that lists
        a parameter twice.
      - node - autopilot's ``failure_tolerance``, the metric ``vault_autopilot_failure_tolerance``
        and the web UI counted sealed servers as possible leaders. Three servers with
        both standbys sealed showed 1, although the loss of the leader stopped the
        cluster. The figure is now at most the number of healthy, unsealed voters
        minus one, as soon as the leader runs this version. So the critical alert
        ``HoldfastNoFailureTolerance`` now fires for such a cluster, and a script
        that waits for a tolerance of 1 must first unseal a standby.
      - playbooks - ``next:`` names the file ``env`` only after a run that has written
        or changed it. A run that leaves nothing to do has no ``next:``.
      - raft_seal - the task fails if the servers that were not seen sealed could
        elect a leader or answer reads. It checks this if ``url`` has all members
        and the token may read the membership.
      - raft_snapshot - the renewal of a periodic token changes the cluster's state,
        so saving an otherwise idle cluster again after a minute reports a change.
      - raft_step_down - during an upgrade to OpenBao 2.6, an upgraded non-voter with
        the default cluster address no longer counts in place of a sealed or stopped
        voter. Bring that voter back first.
      - restore - a host that cannot be reached for the closing snapshot causes a
        warning, and ``next:`` has the command that repairs its job. Before, the run
        failed although the data was restored.
      - restore, rebuild, raft_snapshot - an OpenBao follower that has received another
        cluster's snapshot, but still uses its old keys, is no longer taken for a
        lost server. The playbooks restart and unseal it. The module fails and names
        those steps, as do the playbooks if they cannot log in to that host. Before,
        the run succeeded with a warning, and left that server out of service.
      - restore, snapshot, status - after a discarded failover test, the running cluster
        keeps its own history. Before, ``latest`` restored the test's data, and ``snapshot``
        saved under the test's history. If neither the controller nor a snapshot job
        can tell such a test from a restore, ``latest`` is refused with the command
        for each history.
      - seal - without ``--limit``, the run fails if the servers that were not seen
        sealed could elect a leader or answer reads. It seals the others first, and
        prints the commands that stop them. Before, it could succeed while a host
        was off, and the cluster served again once that host was back.
      - status - a standby whose host cannot use any audit device is now the problem
        ``audit_unusable``. Like a standby that lacks a plugin, it no longer counts
        towards the failure tolerance. Before, the cluster was called healthy, and
        failed its clients once that server led.
      - status and raft_info - an expired CA is the finding ``api_ca_expired``, instead
        of ``certificate_rejected`` for each server.
      - status, raft_info - the new problem ``data_key_missing`` names a server whose
        responses or log show that it has missed a data key. That server no longer
        counts towards the failure tolerance, and ``status`` fails.
      bugfixes:
      - build - a ``VAULT_TLS_SERVER_NAME`` that the new certificates would lack is
        refused before anything is installed.
      - build - accept another CA of your own if the one on the hosts has expired.
      - build and renew_certificates - renew an expired CA with its key. The earlier
        advice led to a second refusal.
      - build, grow - the refusal of an API address that cannot be reached names the
        variables that set it.
      - build, grow, shrink, rolling_restart, restore, recover_quorum - the closing
        report names a host that lacks a mount's plugin or the receiver of an audit
        device, and does not call the cluster healthy.
      - build, grow, upgrade, rolling_restart - a server of OpenBao or Vault that
        was sealed or stopped while the data key was replaced was called healthy,
        and sealed itself when it was elected. A run that starts or unseals a server
        now restarts it once more after it has caught up, unless the key was never
        replaced. If that would cost the quorum, or with ``holdfast_restart=false``
        or key holders, it prints the command instead. So does ``unseal``.
      - build, rebuild - a run trusts the CA that it has just created, whatever ``VAULT_CACERT``
        or ``BAO_CACERT`` says. Before, the first build failed in a shell that had
        loaded another cluster's ``env``.
      - build, rolling_restart - with ``holdfast_pki=false`` or unmanaged servers,
        ``VAULT_CACERT`` sets only what the controller trusts. Before, the run asked
        for a ``pki/ca.pem`` that had never existed.
      - build, rolling_restart, unseal - a server of OpenBao or Vault that has missed
        a rekey refuses the new unseal keys. It now gets the old ones from ``holdfast_old_keys_dir``.
      - build, shrink - a changed ``env`` keeps its token, also if the run has its
        own token from that file.
      - build, status, raft_bootstrap - if no server has data but the keys exist,
        the advice begins with the mounts.
      - holdfast_node - reload the server if only an intermediate CA, or the CA for
        client certificates, has changed.
      - holdfast_node - the role accepts ``holdfast_release`` and the other variables
        in its README as role parameters.
      - holdfast_node, audit_devices, raft_snapshot and the playbooks - ordinary values
        in ``holdfast_seal``, ``holdfast_audit`` and ``holdfast_environment``, such
        as ``file`` or ``2``, are no longer masked in unrelated output. With ansible-core
        2.22, this damaged the printed paths and commands of the whole run.
      - migrate - a move from Vault 2 could stop with "permission denied" while clients'
        tokens were being revoked. It now repeats such a lookup for five seconds.
      - migrate - a renewal of the run's own periodic token counts neither as a client's
        nor as a difference.
      - node - after the host's monotonic clock had gone back during a request, the
        server could fail all later requests with the status 500 until a restart.
      - node - a write-ahead log with a malformed header but a valid checksum is reported
        as damaged, without a traceback.
      - node - after ``sys/step-down``, the same server could be elected again at
        once if its successor's election failed, for example on slow disks. It now
        leaves the election to the others for ten seconds, as documented.
      - raft_join - the error of a failed join names the proxy as a possible cause.
        The manual's example of ``NO_PROXY`` also covers DNS names.
      - rebuild - the plan does not ask for a confirmation of addresses whose servers
        ``shrink`` has wiped.
      - restore, rebuild, raft_snapshot - an upload may pause for 60 seconds instead
        of 10. If the connection breaks before the whole file is sent, the error says
        that nothing was restored. If it breaks afterwards, the outcome is always
        reported as unknown.
      - restore, rebuild, raft_snapshot - when OpenBao or Vault ends an upload after
        30 seconds, the error says how much was sent in what time, and gives settings
        that suffice. Before, it reported a TLS error.
      - rolling_restart - begin with the servers that are sealed or stopped. The run
        used to time out if another server came first, and the cluster had no quorum
        without both.
      - rolling_restart - the report does not list a host as restarted if ``holdfast_before_host``
        has ended its turn.
      - rolling_restart, raft_gate - an interrupted upgrade to OpenBao 2.6 can be
        resumed on unmanaged servers whose node IDs differ from their host names.
        Before, the upgraded servers were not recognised as members.
      - shrink - if a member has the address of a retired host, the refusal says to
        delete the old entry.
      - snapshot_job, raft_drill - a full disk and other system errors are no longer
        blamed on missing privileges.
      - status - during an upgrade to OpenBao 2.6, a server that lacks only heartbeats
        is no longer reported as moved or unhealthy. The advice was to move its data
        aside.
      - status - the advice to set ``disable_standby_reads`` names its price for namespaces
        that have their own seal.
      - status - without root, a server that its supervisor restarted during the check
        could be reported as unable to start, because of its own ports.
      - status, raft_info - an OpenBao server that still has its keys from before
        a restore gets the commands for a restart. Before, the advice was to check
        its address.
      - upgrade - the check of differences no longer stops for a repeated block, or
        for a key that is repeated in another spelling. Vault accepts both.
      - upgrade, drill, migrate - the check of differences takes about a second for
        a policy with 400 wildcard rules. If thousands of them overlap, it names the
        policy as not checked.
      minor_changes:
      - audit_devices - the result's ``invocation`` is empty, and the arguments are
        not written to the system log.
      - brief callback - the progress line names the hosts that a task is waiting
        for.
      - build - if the hosts trust an intermediate of your own CA, ``holdfast_ca_cert``
        may change to its root. The refusal of a certificate from another intermediate
        says to name the root.
      - examples, AWX project - they set SSH's keepalive, so that a host that is lost
        during a task fails within about 30 seconds instead of two hours. For your
        own project, see "A host that cannot be reached" in the manual.
      - holdfast_node - the return value ``clock_offset``.
      - holdfast_pki - the option ``renew_expired_ca``, and a warning when it renews
        the CA or a client certificate.
      - make gates - ``hosts/bastion_speed``, ``hosts/leaks_previous`` and the parts
        that repeat other tests run only when ``GATE`` names them, and no longer with
        their whole gate.
      - make gates - the release checks include the slow tests of the four main modules,
        and of ``build``, ``grow``, ``shrink`` and ``restore``.
      - make help - shows only the everyday targets. All others still work, and ``make
        -s help`` lists them.
      - manual - the page ``docs/operate/expiry.md`` lists everything that expires,
        with its renewal, its warning and the repair afterwards.
      - modules - an error names the ``BAO_*`` or ``VAULT_*`` environment variables
        that have supplied a failing CA, client certificate, server name, timeout
        or token.
      - playbooks - ``next:`` has the commands for the work that is left, such as
        a host that was not wiped, or a server that needs another restart.
      - playbooks - a run that takes OpenBao from 2.5 or earlier to 2.6 or later warns
        before it changes a server, if ``cleanup_dead_servers`` is on or cannot be
        read, or if the run would also add a host.
      - playbooks - the report names a changed CA file or client certificate, with
        the date by which the clients need it. An error from an expired certificate
        has the command that renews it.
      - raft_info - each entry of ``nodes`` has ``lacks_data_key``.
      - raft_info, raft_snapshot, raft_dump - a periodic token is renewed in every
        run, and before a snapshot, a dump or the backup of a restore is saved. Before,
        it was renewed only after half its period, as it still is in check mode.
      - raft_seal - the new return values ``forwarding`` and ``may_serve`` name forwarding
        standbys and servers to stop.
      - raft_unseal - add the option ``old_keys_dir``, for a server that has missed
        a rekey.
      - rebuild - the output names each of the three parts of a rebuild when it begins.
      - rekey, raft_rekey - on OpenBao and Vault, warn of the members that are sealed
        or away, also in check mode. The module has the new option ``members``, and
        returns ``absent_members``.
      - restore - the error of a step after the restore says that the data is restored,
        and what to run instead of a second restore.
      - restore, raft_snapshot, raft_dump - a restore warns if the run's periodic
        token may have expired in the snapshot, and says how to get a new one. The
        playbook does so before it changes anything, and in check mode.
      - restore, rebuild, raft_snapshot, raft_dump - on OpenBao and Vault, a warning
        names the mounts that can manage credentials in other systems. A restore can
        drop database users that are in use, and no undo brings them back. ``restore
        --check`` gives the warning too, and the manual says what to do afterwards.
      - seal - the first line of the report says whether secrets can still be read.
      - status - new warnings name OpenBao's namespaces that are sealed, or that a
        change of leader would seal. A run that moves the leadership names them first,
        also in check mode.
      - status - the report says that a sealed server with auto-unseal may have been
        sealed on purpose.
      - status - the warning ``audit_device_failing`` names a host that cannot use
        one of several audit devices.
      - status and raft_info - the warning ``api_ca_expiring`` names a root or intermediate
        CA a year before it expires, or in the last tenth of a shorter lifetime. The
        warning ``controller_clock`` compares the controller with the servers.
      - upgrade - ``holdfast_override=possible_differences`` accepts only the differences
        that depend on what clients send, and still stops for a policy that breaks.
        ``version_differences`` accepts both, as before.
      release_summary: '**If you have used an earlier version, check three things
        now.** A server of OpenBao or Vault that was away during a rekey looks healthy,
        and seals itself when it is elected. On OpenBao with ``disable_standby_reads``,
        each change of leader seals the namespaces that have their own seal. A standby
        whose host lacks an audit receiver or a plugin fails its clients once it leads.
        ``docs/operate/upgrade-notes.md`` says what to do about each. This version
        counts a standby towards the failure tolerance only if it could take over,
        and warns before a CA expires. Some runs that used to succeed now fail or are refused, so read the porting
        guide. holdfast''s data format is the same as in 0.7.0.'
      security_fixes:
      - audit_devices and the other modules that call the API - verbose output no
        longer shows the value of an unknown option, such as a misspelt secret one.
        A nested list of audit devices is refused without being quoted.
      - holdfast_node - if a server fails to start and quotes a value of its seal,
        its audit devices or its environment, the error hides that value.
    fragments:
    - 0.8.0.yml
    - certificate-expiry.yml
    - expiry-table.yml
    - gate-parts.yml
    - last-lines.yml
    - lost-host.yml
    - make-help.yml
    - masking.yml
    - missed-data-key.yml
    - openbao-2-6-upgrade.yml
    - policy-differences.yml
    - restore-effects.yml
    - seal-result.yml
    - sealed-tolerance.yml
    - slow-follower.yml
    - status-advice.yml
    - step-down.yml
    - takeover.yml
    - token-and-latest.yml
    modules:
    - description: Internal. Private. Check whether returned servers may lack the
        data key
      name: data_key_info
      namespace: ''
    release_date: '2027-01-04'
