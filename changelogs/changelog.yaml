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
  0.3.0:
    changes:
      breaking_changes:
      - node - once the upgrade is finished, a policy that may write ``auth/token/*`` can create a token
        role, and with it a token with any policy except ``root``. Writing below ``identity/`` grants
        policies too. Before you finish, narrow such rules and ``path "*"``, or deny ``auth/token/roles/*``
        and ``identity/*``.
      - node - policy rules with an identity template used to be ignored. Once the upgrade is finished,
        they grant and deny for tokens with an entity, so review them first.
      - node - once the upgrade is finished, every login has an ``entity_id``. It used to be empty.
      - node - ``allowed_parameters`` and ``denied_parameters`` read a value as the endpoint does, even
        before the upgrade is finished. A request that avoided a rule with a list, a comma-separated string
        or an older name such as ``policies`` gets 403. Some requests that got 403 are now allowed, such
        as a list whose items are all allowed, or ``3600`` where the rule says ``1h``.
      - node - writing a policy with an identity template, and a restore that changes the valid unseal
        or recovery keys, can return 200 with a warning instead of 204.
      - node - looking up or destroying a secret ID of a deleted AppRole role, or destroying an unknown
        accessor, returns 404 instead of 400, so that Terraform creates the secret ID again.
      - node - ``GET sys/mounts/auth/PATH`` returns the auth method's entry instead of 400. ``DELETE``
        on that path returns 400 instead of reporting success without disabling it.
      - node - ``ui = true`` used to have no effect, and now serves the web UI at ``/ui/``. Remove the
        setting if you do not want that.
      - node - a static seal key that looks like a file path is rejected on uninitialised storage.
      - status, raft_info - a cluster is no longer healthy if a member gets no log, a disk is full, one
        of three servers has no vote, versions or clocks differ, or a certificate expires within 14 days.
        For short-lived certificates, lower ``holdfast_certificate_days``.
      - status - a server that needs more than 1.5 seconds counts as unreachable. On a slow network, set
        ``BAO_CLIENT_TIMEOUT``.
      - status - logs in to the hosts with ``become`` after a problem, and always for OpenBao and Vault.
        Set ``holdfast_status_hosts=false`` to use only the API, as before.
      - playbooks - ``status``, ``build``, ``grow``, ``upgrade``, ``rekey`` and ``restore`` fail if the
        cluster rejects the stored keys. After a rekey, update or remove the key file on every other controller.
      - build - the next run restarts each OpenBao and Vault server once, to add ``MemorySwapMax=0`` to
        its unit, and a ``telemetry`` block unless you have your own. If key holders unseal the servers,
        pause any scheduled ``build`` and run it with them present, or it leaves a server sealed.
      - playbooks - the keys for old snapshots are saved in ``old-keys`` (``holdfast_old_keys_dir``) instead
        of next to the snapshots. Add that directory to your backup.
      - policies - ``holdfast-status`` may read ``holdfast/snapshot``, the snapshot job's record, and
        ``holdfast-snapshot`` may also change it. If you keep a secret there, move it before you run ``policies``.
      - playbooks - a new cluster needs at least OpenBao 2.4 or Vault 1.10, and its first ``build`` refuses
        ``--limit``.
      - playbooks - a variable that is set but cannot be templated fails the run. It used to be treated
        as unset.
      - raft_snapshot - with auto-unseal, reject a snapshot from before a rekey unless its recovery keys
        are supplied. The restore used to invalidate the stored keys silently.
      - holdfast_node - installs a logrotate file for the audit logs, unless another logrotate file names
        them already. It deletes logs only if ``holdfast_node_audit_log_days`` names the number of days
        to keep. Set that to 0 to install no file.
      - collection, node - help texts, task names and many messages are reworded in the terms of Vault
        and OpenBao.
      bugfixes:
      - node - on Python 3.11.2, the version in Debian 12, valid request bodies above about 150 KB with
        quotes or non-ASCII text are no longer rejected with "failed to decode JSON input".
      - node - a server whose log is on a full disk now exits with status 0 instead of 120 after a clean
        shutdown.
      - node - removing the leader through a standby no longer gets 500 if the new leader needs more than
        0.1 seconds to remove it.
      - node - a failing audit device no longer withholds new key shares that are already valid. A cancelled
        rekey keeps the backup of the valid shares.
      - node - a login is dropped without hashing the password or issuing a token if its client has disconnected.
      - node - the configuration accepts ``mode = 0640`` in an audit block, ``2.0`` as an integer, and
        ``tls_skip_verify`` with an ``http`` address.
      - node - with PostgreSQL storage, enabling or tuning an auth method takes effect immediately instead
        of after a restart.
      - node - a wiped server that joined again under its old ID could elect itself while it was catching
        up, if that ID had once been the only voter.
      - raft_snapshot - the restore of another cluster's snapshot unseals servers that start it late,
        or that seal themselves a second time.
      - raft_snapshot - refuse to restore a holdfast snapshot into OpenBao or Vault, an OpenBao snapshot
        into Vault, or a snapshot that cannot be identified.
      - raft_rekey - the key file keeps its format, owner and other content, and a symbolic link stays
        a link.
      - raft_unseal - no longer fails when a seal migration ends just before the keys are submitted to
        a holdfast server.
      - raft_peer, raft_gate - a lost host no longer makes a healthy voter look as if it did not receive
        the Raft log.
      - raft_info - a sealed OpenBao or Vault server no longer counts towards ``failure_tolerance``.
      - modules - OpenBao before 2.6 is no longer mistaken for Vault.
      - modules - a certificate that lacks ``tls_server_name`` is reported as rejected, and no longer
        as a server that does not respond.
      - playbooks - a change to an enabled OpenBao or Vault audit device is rejected before any restart.
      - playbooks - seal mistakes are rejected before any restart. These are a removed seal, a wrong seal
        key, a missing setting, a seal that needs a plugin in OpenBao 2.7, and a new seal before an upgrade
        is finished. A stopped server's seal key is no longer overwritten with a wrong one.
      - playbooks - ``build`` applies ``holdfast_secret_shares`` and ``holdfast_secret_threshold`` to
        the recovery keys of a new cluster. It also generates the static seal key when a cluster migrates
        from another automatic seal.
      - playbooks - a rollback keeps a static seal key that the restart added. ``build`` restarts a server
        immediately if auto-unseal has failed and its configuration has changed.
      - playbooks - OpenBao can migrate from one automatic seal to another. The last server used to stay
        sealed, waiting for recovery keys.
      - playbooks - fix three regressions from 0.1.0. Restarts work with that version's ``holdfast-members``
        policy, each host can have its own ``holdfast_wait_timeout``, and ``make cluster`` installs ``.venv/bin/holdfast``.
      - shrink - names each removed server that it did not stop, and updates the file of shell variables.
      - holdfast_node - booleans accept every spelling that Ansible accepts, and strings reach the server's
        configuration unchanged.
      - holdfast_node - variables of other collections, such as ``node_user`` or ``pki_dir``, no longer
        cause a failure.
      - cluster inventory plugin - members that all report a load balancer as their ``api_addr`` get their
        own hosts and API addresses. The load balancer also works as ``url`` if it connects to a standby.
      - brief - shows the warnings of modules and the differences of loops, and no longer shows failures
        that a task ignores.
      major_changes:
      - configure - the new playbook applies ``holdfast_config``, a list of mounts, policies, roles, users
        and other API objects, with the new module ``api_objects``. ``build`` applies it too, and AWX
        gets a job template for it.
      - drill - the new playbook and the module ``raft_drill`` restore the newest snapshot in a sandbox,
        read every KV secret, and rehearse a pending upgrade. In AWX, the drill runs every night and before
        the approval in the upgrade workflow.
      - snapshot_schedule - the new playbook installs a systemd timer that stores snapshots in a directory
        or at any rclone remote, as set in ``holdfast_snapshot_schedule``. ``build`` installs it too.
      - recover_quorum - the new playbook recovers a holdfast, OpenBao or Vault cluster from quorum loss,
        with the data of the survivor that has the most up-to-date log. AWX gets a workflow for it with
        an approval step.
      - migrate - the new playbook moves a cluster between Vault, OpenBao and holdfast, compares the result,
        and goes back on any difference. The old cluster may run holdfast 0.2.0. AWX gets a workflow with
        an approval step.
      - status - names the cause of each fault, and prints the commands that repair it. ``raft_info``
        returns ``findings`` and ``not_checked``.
      - node - add entities, aliases, groups and identity templates in policies. ``holdfast_config`` can
        give aliases and members by name.
      - node - add the auth methods ``jwt``, ``oidc`` and ``kubernetes``, and ``holdfast login -method=oidc``.
      - node - add a web UI, in which users unseal, sign in, edit and share secrets, and see the cluster's
        health.
      minor_changes:
      - node - add token roles, moving a mount (``sys/remount``), upgrading a KV mount to version 2, ``sys/leases/revoke-prefix``
        and ``sys/tools/random``.
      - node - Terraform and OpenTofu can manage auth methods, roles and users. Set ``vault_version_override``
        in the provider, as docs/terraform.md describes.
      - node - ``holdfast operator raft recover`` makes a stopped server the only voter after quorum loss,
        and keeps its whole log. Former members that return stop serving as soon as they hear from the
        recovered cluster. Those that run 0.1 or 0.2 must be wiped first.
      - restore, raft_snapshot - ``holdfast_convert`` and ``holdfast_leave_behind`` (``convert``, ``leave_behind``)
        restore another product's snapshot. ``holdfast operator raft snapshot convert`` converts a file.
      - restore - ``holdfast_restore_from`` restores a scheduled snapshot straight from its target, by
        name, by cluster ID or as ``latest``.
      - status - reports an overdue scheduled snapshot, and so does the new alert ``HoldfastSnapshotOverdue``.
      - policies - ``holdfast-status`` may read ``sys/metrics``, ``holdfast-members`` may read ``sys/audit``,
        and ``holdfast-rekey`` may rotate the root key. Run the ``policies`` playbook again.
      - node - if the response to the last request of a rekey is lost, you can repeat that request for
        one day to get the new keys. A sealed server returns them at ``sys/rotate/last-response``.
      - node - an unsealed server tests its seal every 30 seconds. Failures appear in ``sys/health``,
        the metric ``vault_seal_unreachable_time`` and the alert ``HoldfastSealFails``. The ``status``
        playbook reports them, and ``rolling_restart`` refuses to run.
      - node - ``seal "transit"`` works without a token, over a Unix socket, with ``tls_ca_path`` and
        with RSA keys. Failed calls to a key service are retried.
      - node - the audit entry for a login names the user in ``auth``. A failed login has the error ``invalid
        credentials``.
      - node, playbooks - requests, snapshots, the cleanup of tokens and playbook runs are faster.
      - playbooks - ``holdfast_local_dir`` runs a test cluster on the controller, and gives its servers
        their directories, addresses and supervisor.
      - playbooks - an unknown ``holdfast_*`` variable causes a warning that suggests the right name.
        Only a name that is one typing error away from a known one is still refused.
      - playbooks - the error for a denied request names the source of the token, and the policies that
        the playbook needs.
      - playbooks - ``holdfast_tls_server_name`` is the name to expect in the servers' certificates. The
        inventory plugin has the option ``tls_server_name``.
      - playbooks - with ``holdfast_rotate_seal_key=true``, ``rekey`` rotates the static seal key that
        ``build`` generated.
      - playbooks - ``holdfast_release_checksum`` verifies the release file. Runs list the files to back
        up, and ``clean`` saves the keys for any snapshots that remain.
      - modules - key files and token files can be encrypted with Ansible Vault.
      - holdfast_node - ``holdfast_node_hcl`` appends plain HCL to the configuration. Its values stay
        out of diffs and errors. In ``holdfast_node_settings``, ``listener``, ``plugin``, ``service_registration``
        and ``user_lockout`` are written as blocks with labels, and ``plugin_directory`` is created. See
        docs/openbao.md, which has a complete inventory for OpenBao.
      - holdfast_node - Vault validates a new configuration before the running server is stopped, as holdfast
        and OpenBao do.
      - holdfast_node - the new ``state=configured`` installs and configures a server without starting
        it.
      - holdfast_node - the option ``rollback`` and the variable ``holdfast_node_rollback`` are new names
        for ``way_back`` and ``holdfast_node_way_back``, which still work.
      - monitoring - the alert rules and the dashboard also work with OpenBao and Vault. Alerts that only
        holdfast can raise have the label ``only=holdfast``. For Vault, add ``follow_redirects`` from
        the example in docs/monitoring.md to the scrape configuration.
      - brief - shows the running task during long steps, the text of an error only once, and in check
        mode the tasks that would change something.
      - collection - an installation from git includes the server's source, and can build a holdfast cluster
        without further steps.
      - documentation - the manual has one page per task, and new pages on concepts, troubleshooting,
        the command line, testing and performance. ``make docs`` builds it as a searchable site.
      release_summary: This release adds configuration as code, scheduled snapshots, restore drills, recovery
        from quorum loss, and moves between Vault, OpenBao and holdfast. The server gains identity, single
        sign-on, token roles and a web UI. Read the porting guide first, because stored policies can gain
        rights. Then upgrade, finish the upgrade to enable data format 4, and run the playbooks ``policies``
        and ``rekey``.
      security_fixes:
      - node - a rekey, a seal migration and a seal key rotation now also replace the data key, and saved
        snapshots no longer let an old key recover a new one. Run one more rekey to lock out keys that
        0.2.0 replaced.
      - node - a token stops working as soon as its parent expires or is revoked, or its auth method is
        disabled. A rewrapped response is revoked with its mount.
      - node - another spelling of a value or parameter no longer avoids ``allowed_parameters`` and ``denied_parameters``.
        See the porting guide.
      - node - a token with only ``create`` can no longer overwrite an entry in a race, and one with only
        ``update`` can no longer create one.
      - node - the audit log hashes credentials of any JSON type, also on paths that do not exist.
      - modules - with ansible-core 2.22, secrets in an ``auto_join`` expression appeared in the system
        log and in verbose output. They are masked again, as are tokens, keys and database passwords that
        a module reads or derives itself.
      - docs - do not test a restore under ``unshare -n``, as the manual advised. A server there still
        reaches the host's Unix sockets and audit log, and can revoke leases in a local database. Run
        the playbook ``drill`` instead.
      - holdfast_node - removal no longer follows another user's symbolic link in a world-writable directory.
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
    - description: Manage mounts, policies, roles, users and other API objects of holdfast, OpenBao or
        Vault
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
    - description: Read a server's Raft log from its disk, and recover it after quorum loss
      name: raft_data
      namespace: ''
    - description: Restore a snapshot of holdfast, OpenBao or Vault in a sandbox, and read every secret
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
    - description: Install the systemd timer that stores snapshots of holdfast, OpenBao or Vault
      name: snapshot_job
      namespace: ''
    - description: Create a token that may only save snapshots
      name: snapshot_token
      namespace: ''
    plugins:
      lookup:
      - description: Return the variables that holdfast_local_dir implies for the current host
        name: local_defaults
        namespace: null
    release_date: '2026-12-27'
