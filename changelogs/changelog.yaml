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
  0.10.0:
    changes:
      breaking_changes:
      - adopt - an OpenBao whose standbys answer reads has the difference ``disable_standby_reads``.
        Name it in ``holdfast_accept_differences``, or set it to ``false`` in ``holdfast_node_settings``.
      - adopt - an inventory that 0.6.0 or earlier wrote counts as different. Remove
        it before you export again.
      - adopt - values from a vars plugin such as sops are left out of the written
        inventory, and named for you to copy. If you adopted a cluster with such a
        plugin, look for decrypted values in both written files and in their history.
      - build, grow, raft_join - No server joins OpenBao or Vault while a member's
        stored cluster address differs from its own. Run the commands in the error,
        or keep a stored address that works in ``holdfast_node_cluster_addr``.
      - build, grow, rolling_restart, rotate_certificates - while a leader serves,
        a run that changes the version stops if it cannot save a snapshot first. Give
        it a token that may save one, or set ``holdfast_override=rollback_snapshot``.
      - build, grow, upgrade, holdfast_node - a node ID such as ``a b`` or ``2001:db8::a``
        is refused for Vault, which would not start. Set another ``holdfast_node_id``.
      - build, holdfast_node - A new ``holdfast_node_data_dir`` is refused if it is
        a copy from before the server's last write. Stop the server first, and then
        move its data.
      - clean, decommission - The unseal keys and the static seal key always move
        to ``old-keys``, unless they lie in a test cluster's ``holdfast_local_dir``.
        To make all snapshots unreadable, delete that directory afterwards.
      - cluster inventory - a member whose node ID, address or version looks like
        a template is refused, because ansible-core before 2.19 would evaluate it.
        Give that server another node ID.
      - cluster_hosts - the option ``lock`` is gone. It needed the internal plan.
        Use the lookup ``cluster_lock``.
      - configure, build, api_objects - PKI and SSH roles keep the fields that their
        entries do not declare. To reset one, declare its default. A token whose policy
        limits the parameters must be allowed to send the stored fields.
      - configure, build, api_objects - ``write_only`` values outside KV secrets need
        ``create``, ``read`` and ``update`` on ``holdfast-config/record``, and once
        ``update`` on ``sys/mounts/holdfast-config``. Add those to a restricted token's
        policy, or use ``create_only``.
      - configure, build, api_objects - a CA that differs from its entry fails the
        run. Declare the values that the error names, or make a new CA with ``holdfast_config_resend_only``.
      - configure, build, api_objects - a change to the ``data`` of a KV secret keeps
        the stored values of its ``write_only`` keys. To replace them, name the secret
        in ``holdfast_config_resend_only``.
      - configure, build, api_objects - a changed ``write_only`` value is sent, and
        an unchanged one is not, unless its path would lose it. The first run sends
        nothing, so name each entry whose value you changed earlier in ``holdfast_config_resend_only``
        once. Move initial passwords and generated values, such as the ``role_id``
        of the manual's first cluster, to ``create_only``.
      - configure, build, api_objects - a limit in a place where it has no effect,
        such as ``max_versions`` in a mount's ``options``, is refused also if the
        cluster has stored it. Move it to the place that the error names.
      - configure, build, api_objects - a policy is refused if a rule that denies
        has a template with an unknown accessor. Name the auth method by its path.
      - configure, build, api_objects - a run fails instead of warning if a write
        would erase an undeclared ``oidc_client_secret`` or ``token_reviewer_jwt``,
        or resets another undeclared field. Declare that field, with an empty value
        if you want it gone.
      - configure, build, api_objects - a write that would send a user an empty password
        is refused, because the server keeps the old one. Supply the password, or
        remove it from the entry.
      - configure, build, api_objects - an absent entry whose mount neither exists
        nor has an entry fails the run. Correct its spelling, or remove it.
      - configure, build, api_objects - policies are pruned only if the token may
        read ``auth/token/lookup-self``, so that its own are spared. Give it the policy
        ``default``.
      - configure, export_config - on holdfast and OpenBao, pruning and the export
        need to read the token's own policies. Give a narrow token ``read`` on ``auth/token/lookup-self``,
        and on ``sys/policies/acl/NAME`` for each of its policies, including ``default``.
      - decommission, recover_quorum and rebuild - a ``holdfast_confirm`` in the inventory
        no longer confirms them. Give it with ``-e``.
      - drill - a warning in the report begins with ``WARNING:``, as in the other
        playbooks. Read ``warnings`` in ``holdfast_report_file`` instead of searching
        the text.
      - export_config, configure - the export and pruning fail if a policy of the
        token may have shortened a list, with ``pagination_limit`` or ``list_scan_response_keys_filter_path``.
        ``status`` and the checks before an upgrade report that as a failure too.
        Use a token without that limit on those paths.
      - filters - the deprecated ``argv``, ``conflicts``, ``ephemeral``, ``options``
        and ``survey`` are removed. Write commands as lists, list servers with ``members``,
        and leave the checks to the playbooks.
      - holdfast_node - a PEM file on a host is refused if OpenBao or Vault would
        skip one of its blocks. Save it as UTF-8 without a byte order mark.
      - holdfast_node - every OpenBao since 2.5 gets ``disable_standby_reads = true``
        unless the inventory has a value, at the price of one rolling restart. The
        leader then serves all reads. To keep reads at standbys, first set it to ``false``
        in ``holdfast_node_settings``. If a namespace has its own seal, the playbooks
        stop until you have set a value.
      - holdfast_node - only the certificates and keys of a PEM file go to a server.
        A file with comments or other blocks is rewritten once, without a restart.
        No step is needed.
      - holdfast_node - the role refuses an ``https`` address without a certificate,
        and an ``http`` address with one. Give the certificate, correct the address,
        or set ``tls_disable`` in ``holdfast_node_listener_settings``.
      - holdfast_node - the run fails if a server does not load its new certificate,
        and the old files are restored. See the server's log, and run again.
      - holdfast_node - the systemd unit of holdfast forbids swap, as that of OpenBao
        and Vault does. The upgrade's restart applies it. Give a server that relied
        on swap more memory first.
      - holdfast_node - under systemd, a new socket or ``log_file`` directly in ``/tmp``
        or ``/var/tmp`` is refused, because no other program could see it. Use a directory
        below ``/run`` or ``/var/log``.
      - internal modules, and copies of the collection's playbooks, may now break
        in any release. Import the playbooks.
      - migrate - it refuses to lock out clients that need TLS 1.2. Set ``holdfast_node_tls_min_version``
        for the new cluster, to ``tls12`` if you have such clients and to ``tls13``
        if not.
      - modules - ``holdfast_api`` with an unknown key, or one that is no dictionary,
        fails the task. Remove the keys of which 0.9.0 warns.
      - node - After the upgrade, remove ``vault_version_override`` from Terraform's
        provider. With ``1.14.0``, it leaves out a CA's ``key_usage`` and all name
        constraints but ``permitted_dns_domains``, so check the CAs that declare them.
      - node - Kubernetes auth refuses ``use_annotations_as_alias_metadata=true``,
        which had no effect. Remove it.
      - node - ``transit/restore`` refuses a backup whose JSON is not plain UTF-8.
        Convert the JSON before you encode it.
      - node - ``version`` in ``sys/health``, ``sys/seal-status`` and ``sys/unseal``
        is now Vault's API level followed by holdfast's version, as in ``1.19.2+holdfast.0.10.0``,
        so Terraform's defaults move an auth method and keep a CA's name constraints.
        Update the collection before the servers, and let your scripts read the part
        after ``+holdfast.``. The collection 0.9.0 can still roll back, but shows
        the whole string.
      - node - a PKI role with ``generate_lease=true`` gets 400, because its certificates
        outlive their token. Stored roles still issue. Set it to ``false`` in clients,
        and in the role's entry of ``holdfast_config``.
      - node - a policy gets 400 if a rule that denies something has an unknown template,
        because that rule never applies. Stored policies still load. Correct the template
        before you write such a policy again.
      - node - a server refuses peers older than 0.6.0, offers all features on older
        data, and raises its format to 7. Policies may gain rights then, so search
        the leader's log for ``a policy has gained rights``.
      - node - a transit seal's ``tls_ca_path`` and ``BAO_CAPATH`` replace the system's
        CAs, as in OpenBao. Before the upgrade, put the other cluster's CA into that
        directory.
      - node - the JSON of ``operator init -status``, ``operator members`` and ``operator
        raft autopilot state`` has only the keys of ``bao``. Read ``.Initialized``,
        ``.Nodes`` and ``.Healthy``.
      - node - the server refuses an invalid value in ``user_lockout``, ``telemetry``,
        ``ui``, the two switches for audit devices, ``BAO_DISABLE_USER_LOCKOUT`` and
        ``TRANSIT_WRAPPER_DISABLE_RENEWAL``, and a ``tls_ca_path`` without a readable
        certificate. The playbooks stop before the first restart. Correct the values
        of which the old version warns at its start.
      - on_controller - the option ``copy`` is removed. Use ``ansible.builtin.copy``.
      - playbooks - A new API address is refused if the certificate would lose the
        old one while that still leads to the server. Keep the old address in ``holdfast_pki_subject_alt_names``,
        or in your own certificate, until the clients have moved.
      - playbooks - An unknown ``holdfast_`` variable in ``-e NAME=VALUE`` stops the
        run, unless a template of the inventory uses it. Correct it, or give your
        own variables another prefix.
      - playbooks - OpenBao gets a new audit device only if the token may read ``sys/audit``,
        because a conflict prevents elections. Use a token with ``holdfast-members``.
      - playbooks - a run stops if its group has several cluster names, or if its
        hosts disagree about a variable of the whole cluster. Only ``status``, ``unseal``,
        ``seal`` and ``snapshot`` still warn. Choose one cluster with ``holdfast_group``,
        and set such variables for its whole group.
      - playbooks - a run that has a CA file verifies the servers, whatever ``BAO_SKIP_VERIFY``
        or ``VAULT_SKIP_VERIFY`` says. If that fails, correct ``holdfast_ca_cert``.
      - playbooks - a running cluster of holdfast below data format 7 gets no other
        version, and a server older than 0.6.0 takes no part in a migration. Upgrade
        with 0.9.0 and ``holdfast_finish_upgrade=true`` first, or stop all servers
        and run ``build``.
      - playbooks - a token that a cluster's ``env`` file has set is not sent to another
        cluster, and the next ``env`` file unsets it. Run ``build`` to rewrite the
        file, and source it again.
      - playbooks - a variable that does not work in the ``vars`` of an import, such
        as ``holdfast_node_non_voter``, stops all playbooks but ``status``, ``seal``,
        ``unseal`` and ``snapshot``. Move it to the inventory.
      - playbooks - copies of earlier playbooks no longer work, because the steps
        of ``cluster_plan`` and the keys of its result have lost their old names.
        Import the collection's playbooks instead of copying them.
      - playbooks - they do not begin an upgrade from OpenBao 2.5 to 2.6 while ``cleanup_dead_servers``
        would remove servers. Turn it off until the upgrade is finished.
      - playbooks and modules - with ``CI=true``, new unseal keys, seal keys, CA keys
        and generated passwords are refused in the working copy, and anywhere on a
        runner that serves one job. Create them on a machine that keeps its files,
        list a lasting directory in ``holdfast_persistent_paths``, or set ``holdfast_allow_ephemeral``
        for a throw-away cluster.
      - playbooks and roles - A variable that resembles one of ours stops the run,
        and so does a misspelt key in the seal, the audit options or the server's
        settings. Rename each variable for which 0.9.0 prints ``did you mean``, and
        remove ``holdfast_data_dir`` where there is no ``holdfast_service``.
      - playbooks, holdfast_node - an installed release whose checksum is not ``holdfast_release_checksum``
        fails the run. Correct the checksum, or install the other build under a new
        version such as ``2.6.2+2``.
      - playbooks, modules - a run renews any renewable token, such as a login's,
        within that token's limits. To keep a token from being extended, create it
        with ``renewable=false``, or set its maximum TTL.
      - policies - it refuses to give access to a secret of your own at ``holdfast/snapshot``.
        Move that secret.
      - raft_certificate - the deprecated module is removed. Use ``holdfast_pki``.
      - raft_peer - a removal fails before any change if a name is no node ID but
        plainly means a member, such as its address. Give the exact node ID.
      - raft_snapshot, restore - check mode refuses a snapshot that needs another
        static seal key, as the real run does. Put that key into ``previous.seal.key``.
      - raft_snapshot, snapshot - a save keeps a snapshot of the same cluster that
        has a higher Raft index. If that file was there before the save, it is moved
        aside with a warning. Set ``force`` to overwrite it.
      - rebuild - It stops if the controller has a newer snapshot than the schedule's
        target. Choose with ``holdfast_snapshot_file`` or ``holdfast_restore_from``.
      - rebuild, drill - Without a running cluster's history, ``latest`` is refused
        if an earlier history has a newer snapshot than the last one, as after a rehearsal.
        Name the snapshot or its history.
      - recover_quorum - OpenBao and Vault need a fence whenever a lost server could
        return, also without zones. Give the surviving hosts another port in ``holdfast_node_cluster_addr``,
        or set ``holdfast_override=fencing`` for destroyed hosts.
      - rekey, raft_rekey - the run fails if the data key could not be rotated. The
        new shares stay valid. Remove the cause, and run it again.
      - restore, raft_snapshot - a token that would have expired in the snapshot is
        refused also if its period comes from a token role. Use an older token, or
        ``holdfast_override=newer_token``.
      - restore, rebuild, drill, recover_secrets - If the schedule's target is a directory,
        ``latest`` is the newest snapshot on any host. It is refused if the cluster's
        record names a newer one, or if a host that cannot be reached may have one.
        Name the snapshot in ``holdfast_restore_from`` or ``holdfast_drill_from``
        then.
      - shrink - A running member is no longer removed because the inventory lacks
        it, and the run fails instead. Move its host to the group ``holdfast_retired``,
        or name it in ``holdfast_remove``.
      - status, raft_info - a server that never received the data of its join is reported
        as ``unfinished_join``, not as ``sealed`` or ``empty_member``. Add that name
        to any filter of the findings.
      - unseal, build - The servers that a quorum recovery has left out are not unsealed,
        and not started with ``--limit``. Take them back with ``recover_quorum``,
        or name them in ``holdfast_remove``.
      bugfixes:
      - adopt, export_config - every string comes back unchanged from the written
        files.
      - decommission, clean - they recognise the cluster's keys after all addresses
        have changed.
      - holdfast_node - with ``ProtectSystem`` set to ``yes`` or ``full``, the server
        may write to its configured paths.
      - playbooks - a printed command acts on the cluster of the run, also after an
        import with ``vars``.
      - playbooks, modules - an expired or used-up token is reported as such. ``configure``
        renews a narrow token, and ``status`` warns only in the last quarter of a
        token's lifetime.
      - playbooks, modules - different spellings of one address count as the same,
        and a node ID may contain spaces.
      - playbooks, modules, node - certificates and keys may have a byte order mark,
        be UTF-16, or be joined from several files. An encrypted key file or snapshot
        is named as such.
      - raft_bootstrap - Ctrl-C and SIGTERM wait until the keys of a new cluster are
        stored.
      - raft_dump - a slow save does not replace a newer dump.
      - raft_join, raft_unseal, grow - a server that was admitted and never received
        the data is recognised, with the way out.
      - raft_snapshot - a save deletes the temporary files of killed saves after a
        day. A restore warns of data from a newer version.
      - upgrade - it suggests finishing an upgrade only if the new version has a newer
        data format.
      - web UI - a save applies only your own changes to the newest version, and asks
        about conflicts. Signing out clears the page at once, and a forbidden secret
        is not shown as an empty folder.
      minor_changes:
      - brief - the callback names the changes of your own plays.
      - configure, build, api_objects - a dry run needs only permissions to read.
        ``holdfast_config_show_policies`` prints the policies for the entries, and
        ``holdfast_config_show_drift`` lists undeclared mounts and fields.
      - configure, build, api_objects - an entry's ``create_only`` has values that
        are sent only to create its object, and ``delete_data`` confirms the removal
        of its mount.
      - node - the pinned libraries are updated. For the command, ``.example.com``
        in ``NO_PROXY`` also covers ``example.com``.
      - playbooks - ``holdfast_report_file`` gets the run's result as JSON. The page
        "Run it from CI" has jobs for GitLab and GitHub.
      - playbooks, node - an unchanged ``build``, a large ``holdfast_config``, AppRole
        logins and the command's start are faster.
      - raft_join - the results ``membership`` and ``displaced`` say whether the join
        is confirmed, and which members it has replaced.
      - raft_peer - the option ``leaving`` names members that are about to be removed,
        so that a replacement gets no warning.
      - web UI - long lists have pages.
      release_summary: '**Check these first, because an upgrade does not undo them.**


        - A password that you changed in ``write_only`` was not sent, so the old one
        may still log in.

        - An export that contains ``#jinja2:`` is evaluated on the controller when
        you apply it.

        - The logs of ``configure --diff`` may contain secrets.

        - If the hosts do not share their snapshot directory, ``latest`` may have
        restored an older snapshot.

        - With ansible-core 2.22, sudo''s ``log_output`` recorded keys and tokens
        on the hosts.


        **Several defaults are safer, and need a step.** OpenBao''s standbys forward
        reads, a changed ``write_only`` value is

        sent, ``shrink`` removes a running member only if you retire or name it, and
        most warnings about the inventory are now

        refusals. ``docs/operate/upgrade-notes.md`` has each changed default with
        its gain and its step. holdfast''s data

        format is that of 0.9.0.

        '
      removed_features:
      - The internal modules ``raft_preflight``, ``data_key_info``, ``removed_servers``,
        ``snapshot_history``, ``migration_convert`` and ``migration_target``. Use
        the playbooks.
      security_fixes:
      - configure, build, api_objects - diffs and messages hide the secrets in ``data``,
        such as role IDs, private keys and TOTP URLs. Replace such credentials if
        the logs of earlier runs with ``--diff`` have them.
      - export_config - no text of the server is evaluated when an export is applied.
        Export again, or search earlier exports for ``#jinja2:`` and the characters
        U+0085, U+2028 and U+2029.
      - modules - with ansible-core 2.22, sudo's ``log_output`` no longer records
        their secret options, such as TLS keys and static seal keys. The upgrade notes
        say how to search earlier logs.
      - modules, node - no error quotes a response that is cut off. Replace any secret
        that follows ``closed the connection unexpectedly`` in the log of a job.
    fragments:
    - address-changes.yml
    - adopt-vars-plugins.yml
    - api-level.yml
    - cluster-settings.yml
    - concurrent-dumps.yml
    - configured-limits.yml
    - configured-secrets.yml
    - data-formats.yml
    - deprecated-plugins.yml
    - empty-password.yml
    - generate-lease.yml
    - internal-modules.yml
    - invalid-settings.yml
    - joins.yml
    - latest.yml
    - listener-protocol.yml
    - misspelt-variables.yml
    - near-misses.yml
    - no-swap.yml
    - own-token.yml
    - pipelines.yml
    - policy-templates.yml
    - recovery.yml
    - refusals.yml
    - rekey-rotation.yml
    - rollback-snapshot.yml
    - saved-files.yml
    - server-text.yml
    - shell-variables.yml
    - since-0.9.0.yml
    - spare-data.yml
    - standby-reads.yml
    - sudo-output.yml
    - vault-node-id.yml
    release_date: '2027-01-08'
  0.11.0:
    changes:
      breaking_changes:
      - The controller needs Python 3.11 and ansible-core 2.18, and hosts need Python
        3.9, because older versions get no security fixes. Install Ansible with a
        newer Python, and name a host's newer Python in ``ansible_python_interpreter``.
      - build, grow, recover_quorum, rolling_restart, upgrade - A run that would remove
        a server's audit devices is refused if ``holdfast_audit`` is not set. Set
        it to an empty list to remove them.
      - build, grow, upgrade, holdfast_node - for Vault, a node ID may have only letters,
        digits, ``._-/`` and a port.
      - configure - compares aliases exactly if their auth method has ``case_sensitive_alias``.
      - configure, api_objects - ``write_only`` is refused in a KV secret, and in
        an entry that generates a key. Use ``create_only``, or ``data`` for a KV secret
        that follows the inventory.
      - configure, api_objects - a run fails if another one has sent the same ``write_only``
        values meanwhile, and the next run sends them again.
      - configure, api_objects - an existing object whose ``write_only`` value has
        no hash is refused. Name it once in ``holdfast_config_resend_only``, or move
        the value to ``create_only``. ``rebuild`` only warns.
      - configure, api_objects - the drift report also names policies, roles, users,
        groups and settings without an entry, altered built-in and shipped policies,
        and paths that it cannot read. Store the printed policies again, and list
        what other tools manage in ``holdfast_config_drift_ignore``.
      - configure, api_objects - the hashes of secrets move to ``holdfast-config/secret-hashes``.
        Give the writing token ``create``, ``read`` and ``update`` there. A dry run
        without ``read`` names what it has not compared.
      - holdfast_node - The key ``autopilot`` in ``holdfast_node_storage_settings``
        is refused, because it had no effect. Move its settings to ``holdfast_config``
        or ``raft_autopilot``.
      - migrate - a resumed move is refused if the old cluster has run in between.
        Return to it with ``holdfast_back=true``.
      - migrate - needs the consent ``alias-case`` for a mount that would stop telling
        apart names that differ in case.
      - migration_check, node - without a version, a move to OpenBao is checked for
        2.6.6 and 2.7.4. Name the version with ``to_version`` or ``--to-version``.
      - modules - a task with another address, such as a load balancer's, no longer
        gets the token from the file ``env``. Give it in ``token``.
      - node - a JWT, OIDC, Kubernetes or certificate login must spell its name and
        its groups as their aliases do, also on existing mounts. Correct the aliases,
        or tune the mount to ``case_sensitive_alias=false``.
      - node - a conversion to holdfast asks before it drops a setting of a mount
        that holdfast does not have.
      - node - an SSH role skips a template whose value has ``*``. Write a wanted
        wildcard into the role itself.
      - playbooks - The ``vars`` of ``import_playbook`` refuse the settings that last
        on the servers, such as ``holdfast_audit``, ``holdfast_release`` and ``holdfast_config``,
        and the variables that those use. Move each one that the error names to the
        inventory.
      - playbooks and modules - With ``CI=true``, new keys and the snapshot before
        a new version or an adoption go only to ``holdfast_persistent_paths``. List
        a directory that outlasts the job there, and keep ``holdfast_home`` or ``holdfast_snapshot_dir``
        in it.
      - playbooks and roles - Only a close spelling of one of our variables stops
        a run, and never a name that a template uses. ``status``, ``unseal``, ``seal``
        and ``snapshot`` only warn of a name in the inventory. Read the warnings,
        because a name such as ``holdfast_auto_unseal`` now counts as your own.
      - policies - the new rules of ``holdfast-upgrade`` only read, and replace wider
        ones. Take that policy from administrators who have ``path "*"``.
      - raft_bootstrap - The servers in ``holdfast_api.url`` are asked before an initialisation,
        wherever the task's own address comes from, so that a new host founds no second
        cluster. To initialise a server while a listed one does not respond, or as
        a separate cluster, set ``peers`` to an empty list.
      - rebuild - a dry run installs rclone on one of the empty hosts if the schedule's
        target needs it. To prevent that, give ``holdfast_snapshot_file``.
      - rebuild, restore - without a running cluster, ``latest`` is refused if the
        old side of a recovery or rehearsal has gone on storing snapshots. Name the
        history or the snapshot.
      - recover_quorum - a dry run without ``holdfast_confirm`` passes without a fence.
        Give that variable to have it refused.
      - recover_secrets, configure - fail if the server has stored a secret differently,
        as OpenBao 2.7.4 does with the key ``path`` in KV version 1.
      - unseal, build, raft_unseal - While a leader serves, servers are unsealed one
        at a time, and the run stops at the first that does not follow it. The old
        members of a recovered cluster thus elect no second leader, whichever controller
        unseals them. Remove ``former_members`` from ``holdfast_override``.
      - upgrade - stops if its token cannot read the policies or roles that the new
        version treats differently. Run ``policies``, which adds those rules to ``holdfast-upgrade``,
        or set ``holdfast_override=possible_differences``.
      - upgrade, migrate - know the changes up to OpenBao 2.7.4, and stop for parameter
        rules, Kubernetes tokens and other objects that they affect.
      bugfixes:
      - A token file may have comments, and other shell variables beside ``VAULT_TOKEN``
        or ``BAO_TOKEN``.
      - configure - the printed policies work on OpenBao for names with capitals.
      - configure, api_objects - A diff shows the aliases in an auth method whose
        path is ``jwt``.
      - configure, export_config - drift and the export include the tuned headers
        of built-in mounts. Drift includes a certificate role's ``display_name``,
        and leaves out the members that logins add to an external group.
      - migrate - accepts a token role with ``period``, ``explicit_max_ttl`` or ``bound_cidrs``
        in OpenBao 2.7.4.
      - node - ``lease_duration`` is the TTL that a login, a new token or a renewal
        was granted. A slow write made it a second shorter.
      - node - closes the connection after it has refused a chunked body that had
        arrived completely.
      - node - the web UI stores what its editor shows, with any line ends, and also
        after a lost response. A save without a change writes nothing.
      - node - the web UI's check of a path knows ``sudo`` and folders, its durations
        are exact, and its renewal never shortens a token. A removed server says so.
      - playbooks - deleted files that git has never tracked are not listed as to
        be committed.
      - playbooks - modules on the controller also run in a fork with a Python that
        lacks ``os.memfd_create``, such as conda-forge's. That halves the time of
        a run.
      - playbooks - the file ``env`` unsets another cluster's ``BAO_CACERT`` and ``BAO_TLS_SERVER_NAME``.
      - playbooks - the result file is this run's, also if an earlier play fails,
        tags skip the playbook, a later file cannot be loaded, or the disk is full.
      - playbooks - they work in a directory that the account may not enter, as after
        ``sudo -u`` in another user's home.
      - raft_bootstrap, raft_join, raft_peer, raft_snapshot - Initialisations, removals,
        demotions and restores of one cluster wait for each other on the controller.
        The tasks of two hosts could destroy the quorum together.
      - raft_peer - removing a server that is gone is ``ok``, also if a member now
        runs on the host of that name.
      - recover_quorum - advises to take lost hosts back with another run, which keeps
        their old data. It named only the wiping of their data.
      - recover_secrets - removes no version of a secret whose ``max_versions`` is
        below its mount's.
      - restore, raft_snapshot - if ``previous.seal.key`` has the snapshot's key already,
        the error asks only for ``build``.
      - upgrade - a dry run names the new version.
      minor_changes:
      - configure, api_objects - the report names the entries whose secrets were sent.
      - examples/pipeline - the jobs try each server, the verdict fails without a
        result, and administrators have a login for emergencies.
      - holdfast - The server uses cryptography 51, and the manual no longer caps
        it on the controller.
      - holdfast_node - ``holdfast_plugins`` downloads, verifies, installs and declares
        plugins of OpenBao, such as ``[kms-aws 0.1.1, auth-ldap 0.2.0]``. ``upgrade``,
        ``build`` and ``restore`` move the mounts to them, so the upgrade from 2.6
        to 2.7 is one edit.
      - node - ``auth/token/renew-self`` takes ``extend_only``.
      - node - the manual has a file for HAProxy that gives Go clients HTTP/2, and
        keeps their addresses.
      - node - the web UI shows a colleague's value in a conflict and can keep it,
        and takes recovery keys.
      - playbooks - a run loads only the code that it uses, and the hosts list their
        scheduled snapshots at the same time.
      - playbooks - the result file has the time of the run's start in ``started``,
        and warns of a skipped cluster.
      - playbooks - the tasks of a run share the token from ``holdfast_token_command``
        while the cluster accepts it.
      - recover_quorum - a dry run ends with the real run's command, or with one for
        each fence. ``status`` prints the dry run.
      - restore - a token from a login needs no ``holdfast_override=newer_token``.
      - restore, rebuild - a dry run lists the snapshots around its choice, and ends
        with the command that restores exactly that one. A refusal names it too.
      - restore, rebuild, drill, recover_secrets - wherever ``latest`` is accepted,
        so is a time such as ``2026-03-01T02:40Z``, for the newest snapshot up to
        then.
      - restore, recover_quorum, rebuild - finish in one run with a ``holdfast_token_command``
        that logs in. With another token that the recovered data lacks, they stop
        once the cluster serves, and print the finishing command.
      - status - ``holdfast_status_preview=true`` validates the inventory as ``build``
        does, and names the hosts that would join or leave and a new version. It needs
        no SSH and no keys.
      - upgrade - names the auth methods in which holdfast will stop ignoring the
        case of names.
      - upgrade, migrate - say if the target is newer than the table of differences.
      release_summary: '**Check five things that the update does not undo.** ``write_only``
        passwords that 0.10.0 took as applied may never have been sent. A printed
        ``build`` may have removed an audit device that was set in an import. On OpenBao
        2.7.4, policies with parameter rules may allow what they denied. With the
        CI page''s jobs, any branch could reach the writing token, so review who may
        push to ``main``. On holdfast, aliases that differ in case shared an entity.
        ``docs/operate/upgrade-notes.md`` has the steps. holdfast''s data format is
        that of 0.10.0.'
      security_fixes:
      - api_objects, holdfast_node - a nested list is refused without showing its
        secrets.
      - examples/pipeline - with the earlier steps for GitHub and GitLab, an unmerged
        branch could reach the writing token, the SSH key and the password. Follow
        the numbered steps in ``docs/start/ci.md``, and copy the new claims.
      - modules - the token that a cluster's file ``env`` has set is sent only by
        tasks that name one of that cluster's addresses.
      - modules - with ansible-core 2.22, an API module on a host no longer prints
        its secrets for Ansible to mask, which sudo could record under ``sudo su -``.
        Give such a task ``no_log`` if it loops over secrets.
      - modules and node - with such a Python, the temporary copy of a TLS key stays
        in memory.
      - node - an identity template in an SSH role no longer gives a principal with
        ``*`` (GHSA-h76r-48x5-36hg in OpenBao).
      - node - names from JWT, OIDC, Kubernetes and certificate logins that differ
        in case no longer share an entity or an external group (GHSA-fgmw-h9wp-wc7g
        in OpenBao).
      - playbooks - with ansible-core 2.22, the result file hides the values of encrypted
        variables as the console does, and is written to the named path even if that
        contains one.
    fragments:
    - alias-case.yml
    - audit-kept.yml
    - differences.yml
    - drift.yml
    - lease-duration.yml
    - libraries.yml
    - logins-only.yml
    - memory-files.yml
    - oldest-versions.yml
    - one-leader.yml
    - own-variables.yml
    - persistent-paths-in-ci.yml
    - pipeline.yml
    - plugins.yml
    - read-back.yml
    - recovery-advice.yml
    - result-file.yml
    - settings-of-imports.yml
    - small-refusals.yml
    - snapshot-by-time.yml
    - speed.yml
    - summary.yml
    - tasks-of-one-cluster.yml
    - ui-saves.yml
    - working-directory.yml
    - write-only.yml
    plugins:
      filter:
      - description: Internal. Make the line of a warning
        name: warning
        namespace: null
    release_date: '2027-01-09'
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
      release_summary: '**After you upgrade, finish the upgrade, and run ``policies``.**
        That enables auth methods, response wrapping, audit devices, auto-unseal and
        key rotation. For response wrapping, add the ``sys/wrapping`` rules to the
        ``default`` policy yourself. The playbooks can now install OpenBao and Vault.'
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
      - build - the next run restarts each OpenBao and Vault server once, for new
        defaults. With key holders, pause any scheduled ``build``, and run it with
        them present.
      - holdfast_node - installs a logrotate file for the audit logs, which deletes
        none unless you set ``holdfast_node_audit_log_days``. Set that to 0 for no
        file.
      - node - ``GET sys/mounts/auth/PATH`` returns the auth method, and ``DELETE``
        there returns 400.
      - node - ``allowed_parameters`` and ``denied_parameters`` read a value as the
        endpoint does. A request that avoided a rule with another spelling gets 403,
        and some that got 403 are allowed.
      - node - ``ui = true`` serves the web UI. Remove the setting if you do not want
        that.
      - node - a secret ID of a deleted AppRole role, or an unknown accessor, gets
        404 instead of 400.
      - node - a static seal key that looks like a file path is rejected on uninitialised
        storage.
      - node - once the upgrade is finished, every login has an ``entity_id``, and
        policy rules with identity templates grant and deny. Review those rules first.
      - node - once the upgrade is finished, writing to ``auth/token/*`` or below
        ``identity/`` can grant any policy except ``root``. First narrow such rules
        and ``path "*"``, or deny ``auth/token/roles/*`` and ``identity/*``.
      - node - writing a policy with a template, and a restore that changes the valid
        keys, can return 200 with a warning instead of 204.
      - playbooks - a change to an enabled audit device of OpenBao or Vault, and a
        mistake in the seal, are refused before any restart.
      - playbooks - a new cluster needs at least OpenBao 2.4 or Vault 1.10, and its
        first ``build`` refuses ``--limit``.
      - playbooks - a variable that is set but cannot be templated fails the run.
      - playbooks - several fail if the cluster rejects the stored keys. After a rekey,
        update or remove the key file on every other controller.
      - playbooks - the keys for old snapshots are saved in ``old-keys`` (``holdfast_old_keys_dir``).
        Add that directory to your backup.
      - policies - ``holdfast-status`` may read ``holdfast/snapshot``, and ``holdfast-snapshot``
        may change it. Move any secret there before you run ``policies``.
      - raft_info - a sealed OpenBao or Vault server does not count towards ``failure_tolerance``.
      - raft_snapshot - a snapshot that the product cannot read, or that cannot be
        identified, is refused.
      - raft_snapshot - with auto-unseal, a snapshot from before a rekey needs its
        recovery keys.
      - status - a server that needs more than 1.5 seconds counts as unreachable.
        On a slow network, set ``BAO_CLIENT_TIMEOUT``.
      - status - logs in to the hosts with ``become``. Set ``holdfast_status_hosts=false``
        to use only the API.
      - status, raft_info - a member without the log, a full disk, a missing vote,
        differing versions or clocks, and a certificate that expires within 14 days
        are problems. For short-lived certificates, lower ``holdfast_certificate_days``.
      bugfixes:
      - modules - OpenBao before 2.6 is not mistaken for Vault.
      - node - a failing audit device does not withhold new key shares.
      - node - a wiped server that joins again cannot elect itself while it catches
        up.
      - node - on Python 3.11.2, large request bodies are accepted.
      - node - with PostgreSQL, a new or tuned auth method takes effect at once.
      - playbooks - OpenBao can migrate from one automatic seal to another.
      - playbooks - a rollback keeps a static seal key that the restart added.
      - raft_rekey - the key file keeps its format, owner and other content.
      major_changes:
      - configure - the new playbook applies ``holdfast_config``, a list of mounts,
        policies, roles and other API objects.
      - drill - the new playbook restores the newest snapshot in a sandbox, and rehearses
        a pending upgrade.
      - migrate - the new playbook moves a cluster between Vault, OpenBao and holdfast.
      - node - add a web UI, identity, token roles, and the auth methods ``jwt``,
        ``oidc`` and ``kubernetes``.
      - recover_quorum - the new playbook recovers a cluster from quorum loss.
      - snapshot_schedule - the new playbook stores snapshots in a directory or at
        any rclone remote.
      - status - names the cause of each fault, and prints the commands that repair
        it.
      minor_changes:
      - modules - key files and token files can be encrypted with Ansible Vault.
      - monitoring - the alerts and the dashboard work with OpenBao and Vault. For
        Vault, add ``follow_redirects`` to the scrape configuration.
      - node - add ``sys/remount``, the upgrade of a KV mount, ``operator raft recover``
        and a regular test of the seal. Terraform and OpenTofu can manage auth methods.
      - playbooks - the new variables include ``holdfast_local_dir``, ``holdfast_release_checksum``,
        ``holdfast_tls_server_name``, ``holdfast_rotate_seal_key``, ``holdfast_restore_from``,
        ``holdfast_convert`` and ``holdfast_node_hcl``.
      release_summary: '**Read the porting guide first, because stored policies can
        gain rights.** Then upgrade, finish the upgrade to enable data format 4, and
        run the playbooks ``policies`` and ``rekey``. This release adds configuration
        as code, scheduled snapshots, drills, recovery from quorum loss, and moves
        between Vault, OpenBao and holdfast.'
      security_fixes:
      - holdfast_node - removal does not follow another user's symbolic link.
      - manual - do not test a restore under ``unshare -n``. That server can still
        revoke leases in a local database. Run ``drill`` instead.
      - modules - with ansible-core 2.22, secrets in ``auto_join`` appeared in the
        system log and in verbose output.
      - node - ``create`` cannot overwrite an entry in a race, and ``update`` cannot
        create one.
      - node - a rekey, a seal migration and a seal key rotation also replace the
        data key. Run one more rekey to lock out keys that 0.2.0 replaced.
      - node - a token stops working as soon as its parent expires or is revoked,
        or its auth method is disabled.
      - node - the audit log hashes credentials of any JSON type.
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
      - api_objects - ``resend_write_only`` skips an entry that would replace a generated
        key, and a change of its ``data`` is refused. To replace the key, name the
        entry in ``resend``.
      - api_objects - a limit that the server would not enforce is refused, such as
        ``max_lease_ttl`` in a mount's ``options``. Move it where the error says.
      - api_objects - values that the server renames, completes or masks do not count
        as changed. Their hashes are stored in the new mount ``holdfast-config``,
        for which ``docs/use/configure.md`` lists the permissions.
      - awx - ``configure.yml`` adds schedules for ``status`` every hour, and for
        certificates every week. You can switch them off.
      - awx - ``holdfast_allow_ephemeral`` does not let a job write an existing cluster's
        keys inside its container. List an undetected mount in ``holdfast_persistent_paths``.
      - awx - a job refuses a ``holdfast_home`` of another cluster, or an empty one
        for an existing cluster. To begin with an empty one, set ``holdfast_adopt_home``
        once.
      - awx - a job refuses a secret that a lookup has generated inside its container.
        Let the lookup write below ``holdfast_home``.
      - awx - jobs get the collection only from the image. Move your entry from ``collections/requirements.yml``
        to ``execution-environment.yml``.
      - awx - jobs that change a cluster wait for each other, for up to an hour.
      - awx - surveys have no defaults, so the inventory's values apply. Check yours
        for ``holdfast_force`` and ``holdfast_remove``, and run ``configure.yml``
        again.
      - awx - variables of groups and hosts come only from git, except in the group
        ``all``. Move those that you entered in AWX before you run ``configure.yml``.
      - build - a new cluster's ports are opened in an active firewalld or ufw. Set
        ``holdfast_firewall`` to ``false`` to write your own rules. An existing cluster
        gets a warning until you set it.
      - build - while OpenBao has no leader, a new or changed audit device needs ``holdfast_force=true``.
      - build, grow, recover_quorum - the run fails before a join if the hosts cannot
        reach each other's ports. ``holdfast_force=true`` makes that a warning.
      - build, restore - audit devices that would keep OpenBao from electing a leader
        are refused.
      - build, rolling_restart - a server with a new configuration must lead before
        the last old one restarts. Otherwise the change is rolled back.
      - drill - a limit of the host gives the verdict ``refused``, or ``archive_only``
        with a transit or AWS KMS seal. If that key service works, the snapshot is
        restored, and can fail.
      - drill, raft_drill - a drill fails for a broken PKI, SSH or transit key, or
        a missing KV version. If only the rehearsal of an upgrade fails, do not upgrade.
      - holdfast_audit - a file device with the option ``path`` gets its directory
        and log rotation too. Under systemd, such servers restart once.
      - holdfast_node - an installation keeps its Python. To move it to the system's,
        set ``holdfast_node_python`` to ``/usr/bin/python3``.
      - holdfast_node - the role's task is named after what it does. Update scripts
        that match its name.
      - migrate - a move stops if the new product drops a setting that is not at its
        default. Change it, or accept it in ``holdfast_leave_behind``. Finish an interrupted
        move before you update the collection.
      - migrate - each user or role that a conversion leaves out must be accepted
        in ``holdfast_leave_behind``, as ``PATH:missing``.
      - migrate - with holdfast on either side, the token must be allowed to use each
        transit key.
      - migrate, restore - a conversion needs consent if it would allow or refuse
        other logins or requests. ``docs/compatibility.md`` lists the names for ``holdfast_leave_behind``.
      - node - ``null`` in ``member_entity_ids`` or ``member_group_ids`` empties the
        group, as in OpenBao. Leave the field out to keep the members. A group alias
        needs ``canonical_id`` instead of ``entity_id``.
      - node - a Kubernetes login is refused if its review has an error, names another
        account, or does not confirm the audience.
      - node - a browser login's ID token must have the discovered issuer. Every key
        in ``jwt_validation_pubkeys`` or ``pem_keys`` counts, so remove those that
        you do not trust.
      - node - an unknown field in settings gets 200 with a warning, and an unknown
        restriction gets 400. Correct or remove such fields.
      - playbooks - after a timeout or a server's error, a run logs in to the hosts
        for their logs. Set ``holdfast_status_hosts=false`` to prevent that.
      - playbooks, raft_info - a cluster without an active server is not healthy.
        Playbooks such as ``build`` and ``unseal`` wait for one, and fail without
        it.
      - recover_quorum - a survivor that is no member in its own log is refused, and
        so is an ``initialize`` block on another server.
      - status - without ``holdfast_certificate_days``, a certificate is a problem
        only in the last fifth of its lifetime, and at most for 14 days.
      - upgrade, raft_upgrade - the upgrade stays unfinished if a stored policy would
        newly let its holders get other policies. Narrow it, or name it in ``holdfast_accept_policies``.
      bugfixes:
      - migrate - leaves no follower behind, and reports conflicting audit devices
        before the old cluster stops.
      - modules - a power failure after a run does not lose a new key, certificate,
        snapshot or configuration.
      - node - reads at a standby work while identities are written.
      - playbooks - the snapshot job, the drill and ``recover_quorum`` work on hosts
        with Python 3.8.
      - restore - Vault servers could mark themselves as removed if they reached the
        snapshot's own cluster. With auto-unseal, stop that cluster first.
      - restore - stores the snapshot's keys as soon as one server has accepted them,
        and repairs a follower that misses the snapshot.
      - snapshot - a file with a time in the future does not make ``holdfast_snapshot_keep``
        delete the new snapshot.
      - snapshot_schedule - works with buckets that encrypt with KMS, and after a
        distribution upgrade.
      deprecated_features:
      - filters argv, conflicts, ephemeral, options and survey - these are deprecated.
        They print a warning, and keep working in every later version.
      - raft_certificate - use ``holdfast_pki`` instead. The module prints a warning,
        and keeps working in every later version.
      major_changes:
      - export_config - the new playbook writes a cluster's configuration as ``holdfast_config``,
        without secrets.
      - migrate - PKI, SSH and transit mounts move to and from holdfast. A move is
        first tried on a copy.
      - node - add the secrets engines ``pki``, ``ssh`` and ``transit``, with OpenBao's
        API.
      - playbooks - ``holdfast_release`` takes a version or a URL, and the controller
        verifies the download.
      - recover_secrets - the new playbook copies deleted KV secrets, mounts and policies
        from a snapshot into the running cluster.
      - renew_certificates - the new playbook renews certificates that expire soon,
        and changes nothing else.
      minor_changes:
      - awx - ``configure.yml`` assigns ``holdfast_awx_image`` and ``holdfast_awx_credentials``,
        and there are more job templates.
      - configure - entries can declare a PKI root, secrets with ``cas_required``,
        audited headers and objects in namespaces. ``holdfast_config_resend_only``
        sends named entries again.
      - 'holdfast_audit - ``declare: false`` keeps a device that was enabled through
        the API.'
      - holdfast_node - restores SELinux labels, and refuses a version that fapolicyd
        would not let run.
      - restore - warns of the revocations, CAs and transit key versions that it undoes.
      - status - warns of a CA or CRL in a PKI mount that expires soon.
      release_summary: '**Read the porting guide first, especially if you use AWX.**
        After you upgrade, run the playbook ``policies``, and finish the upgrade to
        enable data format 5. The holdfast server gains the PKI, SSH and transit engines.
        New playbooks recover deleted secrets, export a cluster''s configuration and
        renew certificates.'
      security_fixes:
      - api_objects - masked text in a path or a diff revealed that a password equals
        a name.
      - awx - a path that is exposed to isolated jobs is readable by every job on
        that node. Move ``holdfast_home`` to ``holdfast_awx_volume_claim`` or ``holdfast_awx_instance_group``.
      - migrate - the old hosts' tokens for scheduled snapshots are revoked in the
        new cluster.
      - migrate, restore - after a move out of holdfast with 0.3.0, a JWT mount with
        ``oidc_discovery_url`` accepts any issuer. Set ``bound_issuer`` there.
      - node - a deny rule could lapse during a change of more than 500 memberships.
      - node - an undeclared name for a field could avoid ``allowed_parameters``.
      - node - keys that a JWT or OIDC provider has withdrawn are refused at once
        after a write to ``config``.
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
      - api_objects, configure - a new root CA that would get a shorter lifetime than
        its ``ttl``, or lack a declared name constraint, is refused. Raise the mount's
        ``max_lease_ttl``, or correct the entry.
      - api_objects, configure - a write keeps the fields that its entry does not
        declare, except in KV secrets and in PKI and SSH roles. To reset one, declare
        its empty or default value.
      - awx - the pod of a new container group gets ``fsGroup`` 1000. On OpenShift,
        set ``holdfast_awx_fs_group`` to ``auto``.
      - build - a new cluster is refused if its settings are in ``group_vars`` or
        ``host_vars`` beside an importing playbook. Move them beside the inventory,
        and review them with ``--check --diff``.
      - build, renew_certificates, rolling_restart - a certificate without the server's
        address is refused. For certificates with only the service's name, set ``holdfast_tls_server_name``.
      - build, rolling_restart - loopback addresses for servers on several machines
        are refused. Instead of SSH tunnels, set ``holdfast_proxy`` to ``ssh``.
      - build, rolling_restart, upgrade - a restart is refused if the seal does not
        work, or the unseal keys cannot be verified. Repair the cause, or set ``holdfast_force=true``
        if the restart is the repair.
      - drill, raft_drill - a drill fails if a mount serves nothing, no server starts
        with a supported seal, or the key service rejects the server's credentials.
      - 'holdfast_node - ``tls_cert_file`` in ``listener_settings`` is used without
        a certificate from the controller. To keep plain HTTP, add ``tls_disable:
        true``.'
      - holdfast_node - a server with ``cluster_name`` or ``cluster_addr`` in its
        ``settings`` restarts once.
      - holdfast_node, playbooks - a version that lacks the type of a mount or of
        the seal is refused, as OpenBao 2.7 lacks LDAP. Give it the plugins, or set
        ``holdfast_force=true``.
      - migrate - after a move from Vault to OpenBao, PKI roles get ``not_before_bound=forbid``.
        Add that to the roles in ``holdfast_config``, or accept ``not-before``.
      - migrate, restore - a conversion keeps autopilot's ``cleanup_dead_servers``.
        Check that setting in a cluster that has moved earlier.
      - migrate, restore - more changes of behaviour need consent in ``holdfast_leave_behind``,
        also between Vault and OpenBao. After an earlier move, check the cluster against
        ``docs/compatibility.md``.
      - modules - a module that fails after a change returns ``changed=true``. Review
        conditions that read ``changed`` from a failed task.
      - modules, playbooks - writing keys, a CA or snapshots into an installed collection
        is refused. Start such paths from ``inventory_dir`` instead of ``playbook_dir``.
      - node - an empty or ``null`` ``max_path_length`` means 0, as in OpenBao. For
        no limit, leave it out or send ``-1``.
      - node - removing a healthy voter is refused while another voter's disk is full.
      - playbooks - a value that ``-e NAME=VALUE`` has cut at a space is refused.
        Use the quoting that the error shows.
      - raft_join - check mode with ``replace`` fails if the real run would.
      - recover_secrets - ``14.30`` in ``holdfast_items_before`` means 14:30, and
        other fractions of an hour are refused.
      - recover_secrets - a deleted secret is left alone if the cluster has a newer
        version. Use the printed command, or set ``holdfast_items_overwrite=true``.
      - recover_secrets - recovered versions keep their numbers. Give the token ``update``
        on the mount's ``destroy/`` and ``undelete/``, and ``read`` on its ``config``.
      - status - ``port_blocked`` and ``cannot_start`` replace ``stopped``, ``not_responding``
        or ``certificate_rejected`` for some faults. Add them to anything that matches
        findings.
      - status, playbooks - two leaders are a problem, and the playbooks refuse changes
        until one is left. Run ``recover_quorum`` again to stop the old servers.
      - status, raft_info - the failure tolerance leaves out a server that has just
        failed, and is never higher than autopilot's. Review alerts that use it.
      - 'status, raft_info - these are problems: a dead seal or mount, members that
        cannot reach each other, a failed probe, ``restart_would_fail`` and ``certificate_lacks_address``.
        Apply the remedy before you restart a server.'
      bugfixes:
      - build - a failed change of address is rolled back with its certificate. A
        failed restart does not undo an earlier run.
      - build, raft_peer, recover_quorum, restore - a cluster ends with the voters
        that the inventory has.
      - configure - a limit without effect that the cluster has already gets only
        a warning.
      - configure, policies, recover_secrets, snapshot_schedule - wait for another
        run that changes the cluster. Your own playbooks must take several clusters
        in the same order.
      - holdfast_node - repairs work without the release site.
      - modules - read key files with notes or in YAML, and accept the same certificates
        on Python 3.13.
      - node - PKI accepts CSRs and CAs that are not in strict DER. Transit restores
        every backup that it makes.
      - node - a login, token or KV write with an unknown limit succeeds again, with
        a warning.
      - recover_secrets - one failing secret does not stop the others, and ``max_versions``
        removes no version.
      major_changes:
      - adopt - the new playbook takes over an OpenBao or Vault that a package or
        another role has installed.
      - node - clients can log in with TLS certificates, once the upgrade is finished.
      - playbooks - a cluster can have a standby site, with ``holdfast_zone`` and
        ``holdfast_active_zone``.
      - playbooks, modules - ``holdfast_proxy`` and the option ``proxy`` reach the
        API through SSH, or an HTTP or SOCKS5 proxy.
      - rebuild - the new playbook brings a lost cluster back on empty hosts.
      minor_changes:
      - awx - there are templates for ``adopt`` and ``rebuild``, and credentials for
        a private repository and registry.
      - configure - ``signed_by`` declares an intermediate CA.
      - holdfast_node - the new options are ``storage_path``, ``unit``, ``unit_settings``
        and ``backup_id``. The role sets ``holdfast_node_restart_pending``.
      - migrate - a cluster can move while its clients log in, with ``new-logins``
        and ``token-renewals`` in ``holdfast_leave_behind``. Certificate auth methods
        move too.
      - modules - a play of roles and modules passes check mode on new hosts. The
        new options are ``nodes_only`` and ``read_snapshot`` of ``raft_info``, ``keep_role``
        of ``raft_join``, and ``non_voters`` of ``raft_peer``.
      - monitoring - the new alert is ``HoldfastNoStandby``.
      - node - PKI mounts have an OCSP responder, ``sign-self-issued`` and ``certs/detailed``.
      - playbooks - a run that changes the servers' version first saves a snapshot.
      - playbooks - the keys of the CA, hosts and clients may be encrypted with Ansible
        Vault.
      - playbooks - with ``holdfast_pki=false``, a host may keep a certificate of
        its own.
      - recover_quorum - a later run takes the lost hosts back.
      - status - logs in to the hosts of every product, unless ``holdfast_status_hosts``
        is false.
      release_summary: '**Before you update the collection, move your own files out
        of it.** Earlier versions stored unseal keys and snapshots there if a path
        began with ``playbook_dir``, and an update deletes them. ``docs/operate/upgrade-notes.md``
        has the command. Afterwards, run ``policies`` and ``upgrade``. This version
        adopts an existing OpenBao or Vault, rebuilds a lost cluster, survives the
        loss of a site, and works through a bastion.'
      security_fixes:
      - migrate - after a move from Vault 1.21 or later to OpenBao, ``denied_parameters``
        does not apply to the items of a list. Check such policies if you have moved
        already.
      - migrate, restore - after a move out of holdfast, clients can avoid a rule
        for an entity or group by writing its name in capitals. Check such policies
        if you have moved already.
      - node - slow clients without a token could use up the memory by requesting
        a CRL.
      - playbooks - the file ``env`` could put the whole output of ``operator init``
        into ``BAO_TOKEN``. The next ``build`` rewrites it.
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
      - adopt - stricter hardening of the old unit is kept in ``holdfast_node_unit_settings``.
        If your servers are not adopted yet, write the inventory again or accept the
        difference.
      - adopt - the new inventory has your templates and ``!vault`` values instead
        of their results. Copy the variables that the run names.
      - awx - a limit at launch applies. Review schedules and scripts that pass one.
      - awx - the workflows for a recovery and a migration require ``holdfast_confirm``
        at launch.
      - clean, decommission - a copy of the keys stays in ``old-keys`` while a server
        that does not respond may need them. Delete it when that server is gone.
      - holdfast_node - for OpenBao and Vault, ``--diff`` shows only the values of
        known settings. The module's arguments do not appear with ``-vvv`` or in the
        host's log.
      - holdfast_node - the checks of storage, seal, product and cluster also read
        a reformatted or damaged configuration. If it no longer shows the storage,
        first run with the settings of the server's last start.
      - holdfast_node, playbooks - a ``holdfast_node_data_dir`` without the server's
        data is refused. Move the data as ``docs/operate/larger-disk.md`` describes.
      - migrate - a cluster counts as stopped only if each host reports its service
        as stopped.
      - migrate - a move to holdfast asks you to accept ``crl-download`` or ``crl-url``
        if the download of a CRL can stop working.
      - node - a ``token_type`` of ``batch`` or ``default-batch`` issues batch tokens
        once the upgrade is finished. To keep service tokens, first set it to ``service``.
      - node - a server refuses to start from a damaged restore file or snapshot.
        Run ``status`` for the remedy.
      - playbooks - a run that changes a cluster fails unless the cluster serves requests
        at its end. Beside an old site that still has a leader, name its hosts in
        ``holdfast_remove``.
      - raft_dump, restore - the dump of another cluster is refused for data that
        uses auto-unseal too.
      - raft_gate, playbooks - a holdfast server with damaged files is not restarted
        if no healthy member has the data. Save a snapshot and remove the cause, or
        set ``holdfast_override=damaged_files``.
      - raft_join - fails if a member with the same ID responds at another address.
        If its state is unknown, a non-voter needs ``replace`` too.
      - raft_snapshot, raft_dump, snapshot - saving refuses the path of a key, token
        or certificate file. Without ``force``, any other unknown file is moved to
        ``PATH.replaced-TIME``.
      - rebuild - is refused while a server of that cluster responds at a former address.
        Stop the old servers first.
      - rebuild, drill, recover_secrets - snapshots from before an upgrade or an adoption
        count in the choice of the newest one.
      - recover_quorum, rebuild, restore - a recovery, a rebuild or another cluster's
        snapshot starts a new history, whose snapshots are named ``NAME-ID-HISTORY-TIME.snap``.
        Remove old histories yourself. Update every controller, because earlier versions
        do not see these names.
      - rekey - a rotation of the seal key is refused if the members cannot be read.
      - restore - on OpenBao, fails at its end if it can neither reseal nor restart
        a standby. Do not restore again, but run the command in the error.
      - restore, rebuild - after a takeover with auto-unseal, all servers of OpenBao
        and Vault are restarted.
      - shrink, holdfast_node - ``remove_only=left`` keeps a running server that does
        not report its status. Stop it first, or use the new value ``removed``.
      - status - fails if the installed program differs from what was installed. ``build``
        replaces it, and undoes your own changes to those files.
      - status, raft_host_info - a server that would not start again, because of a
        required unit or damaged files, is a problem.
      - status, raft_info - a standby that fails requests or serves other data is
        the problem ``standby_failing``. Run the printed restart.
      - status, raft_info - servers that only the controller cannot reach are ``unreachable``
        instead of ``quorum_lost``. Review conditions that read those names.
      bugfixes:
      - drill, recover_secrets, migrate - work with sudo's ``requiretty``, and do
        not hang in an AWX job.
      - migrate - with auto-unseal, servers can join the new cluster.
      - modules - read an encrypted key file with a byte order mark, or from ``ansible-vault
        encrypt_string``.
      - node - works with a Python in FIPS mode. A leader replaces its truncated or
        missing snapshot file.
      - playbooks - work on a macOS controller, and with accounts from a directory
        service.
      - playbooks, holdfast_node, snapshot_schedule - keys, programs and snapshots
        are synced to disk before anything that they replace is deleted.
      - raft_join, raft_peer, raft_step_down - wait for an election between two requests.
      known_issues:
      - restore - an OpenBao server that is stopped or sealed during a restore comes
        back with the old state in memory. Once it has caught up, restart it again.
      major_changes:
      - node - a Raft server checks its files, and repairs damaged ones from memory.
        ``status`` and the check before a restart ask for that.
      - node - batch tokens work with ``auth/token/create``, token roles and every
        auth method.
      - playbooks - ``holdfast_override`` names single checks to override. ``holdfast_force``
        still overrides all.
      minor_changes:
      - adopt - reads a unit's drop-in files, and moves the secrets of ``auto_join``
        into the environment.
      - awx - surveys ask for each setting of one run, and the filter ``holdfast.raft.repository``
        finds your repository's files.
      - modules - the new options are ``verify_files`` and ``allow_damage`` of ``raft_gate``,
        and ``reseal_standbys`` and ``allow_newer_token`` of ``raft_snapshot``. New
        internal ones are marked ``Private``, and may change.
      - monitoring - the new alerts are ``HoldfastFilesRepaired``, ``HoldfastFilesDamaged``
        and ``HoldfastLoginCrlOutdated``.
      - playbooks - a run ends with its changes and the cluster's state. A reminder
        to back up a file appears only if that file has changed.
      - restore, rebuild, drill - ``holdfast_restore_from`` and ``holdfast_drill_from``
        accept the ID of a history.
      - status - warns of an outdated CRL for certificate logins. On holdfast, write
        each CRL without a URL again.
      release_summary: '**After the update, make three checks.** OpenBao''s standbys
        may serve the state from before a ``restore`` or ``rebuild``. The input logs
        of sudo may hold your unseal keys. An inventory from ``adopt`` may hold keys
        and passwords in plain text. ``docs/operate/upgrade-notes.md`` says how to
        find out, and what to do. Then run ``policies``, update every controller,
        and for AWX copy ``awx/`` again and run ``configure.yml``. Finish holdfast''s
        upgrade to enable data format 7.'
      security_fixes:
      - adopt - saved keys, evaluated templates and decrypted values were written
        into the inventory in plain text. If an earlier version wrote yours, check
        it.
      - drill, recover_secrets, migrate, raft_drill - sudo could record keys, credentials
        and snapshots. If it has ``log_input`` or ``log_stdin``, search its logs.
      - holdfast_node, snapshot_job - ``--diff`` could print a secret that someone
        had written into a file on the host. If you have edited those files, look
        for their secrets in saved output.
      - manual - the response to a leak set ``holdfast_force``, which also skips the
        test of the seal. If you have copied it, use ``holdfast_override=young_certificates``.
      - node - ``auth/cert/crls`` skipped a damaged CRL in a text with several. If
        you have written several at once, write them again.
      - node - the download of a CRL did not follow redirects, so revoked certificates
        could log in.
      - restore, rebuild, raft_snapshot - OpenBao's standbys kept the policies and
        transit keys from before a restore. If you have restored OpenBao, run ``rolling_restart``.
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
      - build - the file ``env`` adds only the command ``holdfast`` to the path, and
        not the server's Python. Run ``build``, and open a new shell.
      - build, grow, upgrade, rolling_restart - a host that is lost during the changes
        ends the run. The exit status can be 2 instead of 4.
      - holdfast_node - a Vault server with ``enable_unauthenticated_access`` restarts
        once. Later changes of that setting need no restart.
      - holdfast_node - a changed node ID is refused for a stopped server with data.
        Set ``holdfast_node_id`` to the ID that the error names.
      - holdfast_node - the standbys of a new or rebuilt OpenBao cluster, or of one
        that is upgraded from 2.4, forward all requests. To let them answer reads,
        set ``disable_standby_reads`` to ``false``. An installed value stays if you
        remove it from the inventory.
      - make restore - refuses an empty ``FILE``, and a file without ``FILE=``.
      - monitoring - copy ``alerts.yml`` and import ``dashboard.json`` again, so that
        metrics which OpenBao's standbys forward count once. With Raft, ``HoldfastAuditFails``
        has the label ``peer_id``.
      - node - ``sys/leader`` always has ``is_self``, ``active_time`` and the leader's
        addresses. Scripts must test their values, not their presence.
      - playbooks - a group with several values of ``holdfast_cluster_name`` is refused
        for a run that would initialise, join or recover servers. Choose one cluster
        with ``-e holdfast_group=GROUP``.
      - policies - a read-only rule, such as ``auth/+/crls/*`` in ``holdfast-status``,
        replaces a wildcard rule of its holder. Repeat the paths that the playbook
        names in the administrators' policy.
      - raft_join - a second run with ``retry=true`` and ``wait=false`` reports no
        change while the server waits for keys.
      - raft_snapshot, restore - a follower that is lost during a restore causes only
        a warning. Run ``status`` afterwards if you need every server.
      - raft_snapshot, restore - an OpenBao standby without a reachable address of
        its own is returned in ``stale_standbys``, and the playbook fails. Give each
        server's own address.
      - restore, drill, recover_secrets - ``latest`` and a cluster ID mean the running
        cluster's own history. To get another, name that history or the file.
      - restore, rebuild, drill, recover_secrets - ``latest`` is refused if another
        history has a newer snapshot, and no record explains that.
      - shrink - fails if a server that it should stop is still unsealed, or if it
        has not wiped a running member.
      - shrink - seals a removed server that goes on answering from its own data,
        also with ``holdfast_wipe=false`` or ``--limit``.
      - status - a member whose lockout shows only in the leader's log has the finding
        ``locked_out`` instead of ``no_log``.
      - status - fails if a retired host is no member, and still answers from its
        old data.
      - upgrade, build, grow, rolling_restart, drill - a version of OpenBao or Vault
        that would lock clients out or grant them more is refused. Correct the named
        policies and roles, or set ``holdfast_override=version_differences``.
      bugfixes:
      - adopt - the inventory has a group for retired hosts that shares the cluster's
        variables. With an older inventory, leave a host in its group, and name it
        in ``holdfast_remove``.
      - build - with ``--limit``, starts some servers of a stopped cluster.
      - clean - names all keys that the remaining snapshots need.
      - drill, recover_secrets, migrate - ``ansible_become_exe=sudo su -`` works with
        a sudo password or ``requiretty``.
      - holdfast_node - a damaged configuration or policy does not make a run hang.
      - node - the API has the fields and number formats that Spring Vault, vaultrs
        and Telegraf need.
      - playbooks - outside a container, ansible-runner needs no ``holdfast_persistent_paths``.
      - raft_bootstrap - takes ``url`` and ``peers`` from ``holdfast_api``, and ``return_shares``
        works beside a key store there.
      - raft_snapshot - ``state=checked`` uses the keys of ``holdfast_api``. A backup
        that another task has just saved is not moved aside.
      - restore - works if ``holdfast_snapshot_dir`` is on a share that refuses ``chmod``.
      - snapshot - a cluster keeps its own history beside a rehearsal's snapshots,
        and after a ``.from-`` file was deleted.
      - upgrade, rolling_restart - an upgrade from OpenBao 2.5 or earlier to 2.6 could
        stop halfway. Repeat the run to finish it.
      known_issues:
      - OpenBao 2.6 - with ``disable_standby_reads``, a standby forwards ``sys/generate-root``
        and ``sys/rekey`` without a token, although its listener disables them. They
        still need the unseal keys. Let clients reach only the leader.
      minor_changes:
      - holdfast_node - a server can listen on a port below 1024, such as 443.
      - migrate - warns if the old cluster admits TLS 1.2 and the new one does not.
      - modules - warn of unknown keys in ``holdfast_api``.
      - node - password logins from one address, such as a load balancer, use all
        idle cores.
      - playbooks - warn if the hosts differ in a variable that belongs to the whole
        cluster.
      - restore - prints the lost revocations and key versions before the upload.
      - status - the new warnings are ``restore_unfinished`` and ``later_history``.
      release_summary: '**After the update, make six checks.** On OpenBao, set ``disable_standby_reads``,
        or standbys may serve old secrets. On Vault, run ``policies`` again, or ``holdfast-root-token``
        does not work on Vault 2. Run ``status`` and ``shrink`` for retired hosts,
        which may still run. Check whether one inventory group has joined two clusters,
        whether ``latest`` has restored old data after a ``rebuild``, and whether
        administrators with ``holdfast-status`` can still publish CRLs. ``docs/operate/upgrade-notes.md``
        has the details. This version checks policies and roles before an upgrade
        of OpenBao or Vault.'
      security_fixes:
      - holdfast_node - an OpenBao standby that caught up from a snapshot served old
        secrets and withdrawn permissions. New clusters get ``disable_standby_reads
        = true``. For existing ones, add it to ``holdfast_node_settings``.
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
      - build - a ``VAULT_TLS_SERVER_NAME`` that the new certificates would lack is
        refused.
      - node - the failure tolerance counts only unsealed voters, so ``HoldfastNoFailureTolerance``
        fires while both standbys are sealed. A script that waits for a tolerance
        of 1 must first unseal a standby.
      - playbooks - a leader is not restarted, removed or demoted while a possible
        successor lacks its audit devices or a plugin. Repair that host, or set ``holdfast_override=takeover``.
      - playbooks - on OpenBao and Vault, a server that was sealed or stopped may
        be restarted once more, to load the current data key.
      - playbooks, holdfast_node - a certificate that is valid by no server's or host's
        clock is refused. Correct the clock, or set ``holdfast_override=controller_clock``.
      - raft_snapshot - saving an idle cluster again can report a change, because
        a periodic token is renewed.
      - raft_step_down - during an upgrade to OpenBao 2.6, a non-voter does not count
        in place of a sealed or stopped voter. Bring that voter back.
      - restore - a host that cannot be reached for the closing snapshot causes only
        a warning.
      - restore, rebuild, raft_snapshot - an OpenBao follower that keeps its old keys
        after another cluster's snapshot is restarted and unsealed. If that is impossible,
        the run fails and names those steps.
      - restore, snapshot - after a discarded failover test, the cluster keeps its
        own history. If that is in doubt, ``latest`` is refused with the command for
        each history.
      - seal, raft_seal - they fail if the servers that were not seen sealed could
        still serve. Stop those servers.
      - status, raft_info - ``audit_unusable`` and ``data_key_missing`` are new problems.
        Such a standby, or one that lacks a plugin, does not count towards the failure
        tolerance.
      - status, raft_info - an expired CA is the finding ``api_ca_expired`` instead
        of ``certificate_rejected``.
      - upgrade, drill, migrate, node - a change to Vault 1.21 or later stops for
        a policy that assigns a key or lists a parameter twice. Correct the policy.
      bugfixes:
      - build - works in a shell that has another cluster's ``VAULT_CACERT``, and
        keeps the token in a changed ``env``.
      - build, renew_certificates - renew an expired CA. ``build`` also accepts a
        replacement for your own expired CA.
      - build, rolling_restart, unseal - unseal a server that has missed a rekey,
        with the old keys.
      - holdfast_node - the role accepts its variables as role parameters, and reloads
        a server whose intermediate or client CA has changed.
      - migrate - a move from Vault 2 works while tokens are being revoked.
      - node - a server that steps down is not elected again at once. A monotonic
        clock that jumps back does not make requests fail.
      - playbooks - with ansible-core 2.22, printed paths and commands are not partly
        masked.
      - restore - the upload of a snapshot may pause for 60 seconds.
      - rolling_restart - begins with sealed or stopped servers, and resumes an upgrade
        to OpenBao 2.6 on unmanaged servers.
      - status - during that upgrade, does not advise moving a healthy server's data
        aside.
      - upgrade - the check of differences accepts repeated blocks in a policy.
      minor_changes:
      - build - ``holdfast_ca_cert`` may change from an intermediate CA to its root.
        The report says by when the clients need a changed CA file.
      - examples, AWX project - they set SSH's keepalive, so that a lost host fails
        a run within 30 seconds instead of two hours. Add it to your own project.
      - modules - the new options are ``members`` of ``raft_rekey``, ``old_keys_dir``
        of ``raft_unseal`` and ``renew_expired_ca`` of ``holdfast_pki``.
      - modules - the new results are ``lacks_data_key`` of ``raft_info``, ``forwarding``
        and ``may_serve`` of ``raft_seal``, ``absent_members`` of ``raft_rekey`` and
        ``clock_offset`` of ``holdfast_node``.
      - rekey - warns of members that are sealed or away.
      - restore - warns of the mounts whose database users it can drop, and of a periodic
        token that may have expired in the snapshot.
      - status - warns of expiring CAs, a wrong clock on the controller, a failing
        audit device, and OpenBao's namespaces that are sealed or would be.
      - upgrade - ``holdfast_override=possible_differences`` accepts only the differences
        that depend on what clients send.
      - upgrade - from OpenBao 2.5 to 2.6, warns if ``cleanup_dead_servers`` is on,
        or if the run would add a host.
      release_summary: '**After the update, make three checks.** If OpenBao or Vault
        was ever rekeyed while a server was away, run ``rolling_restart`` once. With
        audit devices or plugins, run ``status``, and repair the hosts that it names.
        On OpenBao with ``disable_standby_reads``, each change of leader seals the
        namespaces that have their own seal, so have their key holders ready. ``docs/operate/upgrade-notes.md``
        has the details. A standby now counts towards the failure tolerance only if
        it could take over. holdfast''s data format is that of 0.7.0.'
      security_fixes:
      - holdfast_node - the error of a server that fails to start hides the values
        of its seal, audit devices and environment.
      - modules - verbose output does not show the value of an unknown option, such
        as a misspelt secret one.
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
  0.9.0:
    changes:
      breaking_changes:
      - build, rolling_restart - a seal migration is reported only once the leader
        has the new seal.
      - holdfast_node - a Vault that could not write to its ``plugin_tmpdir`` or ``post_unseal_trace_directory``
        gets a new unit, and restarts once.
      - holdfast_node - a path in the settings that the server could not write, such
        as a ``log_file`` directly in ``/var/log``, is refused before the restart.
      - holdfast_node - for a running server whose unit was only enabled or reloaded,
        ``done`` has ``enable`` or ``daemon-reload`` instead of ``start``.
      - holdfast_node and holdfast_pki roles - a role that a play lists twice runs
        each time. With ``holdfast_node_state=restarted``, each call restarts the
        server.
      - holdfast_node role - each call inspects the host, so a second call starts
        a server that has stopped since the first.
      - modules - an empty ``BAO_*`` variable does not hide the ``VAULT_*`` one.
      - modules - any failure of an open connection means that the request may have
        taken effect.
      - modules - with ``use_proxy``, a stopped proxy does not make the servers behind
        it count as stopped.
      - playbooks - a member of OpenBao or Vault is not started with another cluster
        address. Keep the old one, or run the printed commands.
      - playbooks - from OpenBao 2.7 on, each host needs every declared plugin, unless
        ``plugin_auto_register`` is false.
      - playbooks - they warn of a missed data key only if a server shows that it
        lacks the key.
      - playbooks - with a ``plugin_directory``, a leader does not step down while
        a host lacks a plugin, even a first or unused one. Such a host does not count
        towards the failure tolerance.
      - policies - run it once, so that the shipped policies may read ``sys/key-status``
        and the namespaces, and new hosts get their snapshot job without the root
        token. Old tokens keep working.
      - raft_info, raft_snapshot, raft_dump, snapshot_schedule - a periodic token
        is renewed only after a tenth of its period. Use it at least once in the other
        nine tenths.
      - raft_join - without a token, fails for a server of another cluster, and warns
        if it cannot confirm the membership.
      - raft_peer, raft_step_down, shrink - a voter that is sealed, empty or stopped
        counts as unhealthy at once, so a change that needs it is refused. A sealed
        holdfast server still counts for the quorum.
      - raft_snapshot - a restore on OpenBao keeps the members' roles. If it cannot,
        it warns and returns ``unset_roles``.
      - raft_snapshot - check mode predicts ``foreign`` and ``retired_keys``, and
        fails if the real restore would be refused for its keys.
      - renew_certificates - fails if OpenBao or Vault still reject all client certificates
        after the CA's renewal. ``status`` prints the commands that restart them.
      - seal, raft_seal - check mode only warns if an election decides whether the
        standbys can be sealed.
      - unseal - reads the number of the data key with the same token as the other
        playbooks. It still works without one.
      bugfixes:
      - build - does not restart a returning server of OpenBao or Vault a second time
        if the data key was never replaced.
      - build, grow - work with key holders and a snapshot schedule, and do not warn
        of keys that the holders have.
      - build, grow, upgrade - wait until a server that was sealed or stopped knows
        the leader.
      - build, status, unseal, renew_certificates - after the API addresses have changed,
        they print a command that installs new certificates.
      - holdfast_node - the server's archive is built with tested versions of the
        build tools, also with ``require-virtualenv`` in ``pip.conf``.
      - holdfast_node role - your own play takes no settings from a playbook that
        was imported before it.
      - modules, playbooks - a stopped server is recognised on a controller in another
        language, and if its name also has an address without a route.
      - playbooks - a failed restart is rolled back also if the server's API could
        not be reached before it.
      - raft_bootstrap, raft_join - the play that built a cluster of OpenBao or Vault
        also brings it back after all servers have restarted.
      - raft_join, raft_peer, raft_snapshot - wait for the election just after the
        leader has restarted.
      - raft_snapshot - a restore does not wait for servers in ``url`` that are no
        members.
      - rolling_restart, build, shrink - the check of successors sends no request
        to each mount.
      - seal - with ``--limit``, seals the leader before it examines anything.
      - shrink - wipes a removed Vault server that is sealed, and warns of a retired
        host that is still in the cluster's group.
      minor_changes:
      - build, grow - warn before a join if the run's token cannot create the token
        of the new snapshot job.
      - build, rolling_restart - store a snapshot after a seal migration, because
        no earlier one can be restored. Without a schedule, they print the command.
      - holdfast_node - creates the directories of ``log_file``, ``pid_file``, a ``unix``
        listener and similar settings, and makes them writable.
      - holdfast_node - supports Python 3.15.
      - playbooks - printed commands keep the run's login and vault options, such
        as ``-K``, and can be pasted into ``zsh``.
      - restore, rebuild, drill - list the newest stored snapshots if none matches.
      - status - the new warning ``snapshot_job_missing`` names a voter that would
        store no snapshot as the leader.
      release_summary: '**After the update, run** ``policies`` **again.** If you have
        added hosts without the root token, run ``snapshot_schedule`` too, because
        they may have no snapshot job. If the seal has changed since your last snapshot,
        save a ``snapshot``, because no earlier one can be restored. ``docs/operate/upgrade-notes.md``
        has the details. Routine work then needs no root token. holdfast''s data format
        is that of 0.8.0.'
    fragments:
    - since-0.8.0.yml
    release_date: '2027-01-05'
