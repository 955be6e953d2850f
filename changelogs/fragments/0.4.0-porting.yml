# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - upgrade, raft_upgrade - the upgrade stays unfinished if a stored policy would newly let its holders get other policies, such as one for
    ``auth/token/*`` from 0.2.0. Narrow it, or name it in ``holdfast_accept_policies`` (``accept_policies``).
  - node - a write of settings with an unknown field gets 200 with a warning instead of 204, unless the field is empty or false. An unknown
    restriction, such as ``bound_cidrs`` in an AppRole role, gets 400. Such fields never had an effect, so correct or remove them.
  - node - ``null`` in ``member_entity_ids`` or ``member_group_ids`` empties the group, as in OpenBao. Leave the field out to keep the
    members. An external group with members refuses that field. A group alias ignores ``entity_id``; use ``canonical_id``.
  - node - the ID token of a browser login must have the discovered issuer, whatever ``bound_issuer`` says. Every key in an item of
    ``jwt_validation_pubkeys`` or ``pem_keys`` now counts, so remove those that you do not trust.
  - node - a Kubernetes login is refused if the review has an error, names another account than the token, or does not confirm the token's
    audience.
  - awx - surveys have no defaults, because those overrode the inventory. An unanswered question now takes the inventory's value. Check
    yours for variables such as ``holdfast_force`` and ``holdfast_remove``, and run ``configure.yml`` again.
  - awx - a variable that you delete in git now disappears from AWX, except in the group ``all``. Variables that you entered for groups or
    hosts in AWX disappear too, so move them to git before you run ``configure.yml``.
  - awx - jobs get the collection only from the image. Move your entry from ``collections/requirements.yml`` to
    ``execution-environment.yml``, or AWX may install a version that overrides the image's.
  - awx - ``configure.yml`` adds schedules that run ``status`` every hour and renew certificates every week. You can switch them off in AWX.
  - awx - jobs with the same ``holdfast_home`` wait for each other, for up to an hour. ``status``, ``seal``, ``unseal``, ``export_config``
    and jobs in check mode never wait.
  - awx - ``holdfast_allow_ephemeral`` no longer lets a job write new keys of an existing cluster inside its container. If you set it
    because a mount was not detected, list that directory in ``holdfast_persistent_paths``.
  - awx - a job refuses a ``holdfast_home`` that belongs to another cluster, or that is empty although the cluster exists. To begin with an
    empty one, set ``holdfast_adopt_home`` for one job.
  - awx - a job refuses to apply a secret that a lookup has generated inside its container. Let the lookup write below ``holdfast_home``.
  - build - in an active firewalld or ufw, a new cluster's API port is opened for everyone, and its cluster port for the members. Later runs
    update these rules. Set ``holdfast_firewall`` to ``false`` to write your own. An existing cluster only gets a warning until you set that
    variable.
  - build, grow, recover_quorum - the run fails before a server joins if the hosts cannot reach each other's ports, and prints the command
    that opens the port. ``holdfast_force=true`` turns this into a warning.
  - build, rolling_restart - a server with a new configuration must become the leader before the last old one restarts. Otherwise the change
    is rolled back on all servers.
  - build - while an OpenBao cluster has no leader, a new or changed audit device needs ``holdfast_force=true``, because it cannot be
    compared with the enabled devices.
  - holdfast_audit - a file device that names its file with the option ``path`` gets its directory, write access in the unit and log
    rotation too. Under systemd, such servers restart once.
  - playbooks, raft_info - a cluster with a Raft leader but no active server is no longer healthy. ``status`` reports a problem. Playbooks
    that leave a quorum unsealed, such as ``build`` and ``unseal``, wait for an active server, and fail if there is none.
  - playbooks - after a timeout or a server's error, a run logs in to the hosts and quotes the servers' logs. Set
    ``holdfast_status_hosts=false`` to prevent that.
  - status - without ``holdfast_certificate_days``, a certificate is a problem only in the last fifth of its lifetime, or in its last 14
    days if that is shorter. A healthy cluster gets no lines about backups, and no next command.
  - holdfast_node - with the default ``python3``, an installation keeps its interpreter, and a new one finds or installs a newer Python if
    necessary. To move an installation to the system's Python, set ``holdfast_node_python`` to ``/usr/bin/python3``.
  - holdfast_node - the role's task is named after what it does, such as ``Restart the server``. Update scripts that match its name.
  - api_objects - an entry whose values the server renames, completes, masks or normalises no longer counts as changed. Hashes of such
    values are stored in ``holdfast-config/record``, and that mount is enabled if necessary. ``docs/configure.md`` lists the permissions for
    this.
  - api_objects - ``resend_write_only`` (``holdfast_config_resend``) skips an entry that would replace a generated key, and a change of such
    an entry's ``data`` is refused. To replace the key, name the entry in ``resend``.
  - api_objects - a limit that the server would store or ignore without enforcing it is refused, such as ``max_lease_ttl`` among a mount's
    ``options``. Move it to the place that the error names.
  - drill, raft_drill - a drill now fails if a PKI, SSH or transit key is broken, or if a KV version is missing before the time that
    ``delete_version_after`` sets. A rehearsal also fails if a mount no longer serves requests. If only the rehearsal fails, do not upgrade.
  - drill - a snapshot with the seal ``transit`` or ``awskms`` is restored if its key service works, so its verdict can now be ``failed``.
  - drill - a limit of the host, such as a process that is killed for lack of memory, gives the verdict ``refused`` instead of ``failed``.
    With a transit or AWS KMS seal it gives ``archive_only``.
  - recover_quorum - a survivor whose node ID is not a member in its own log is refused, and so is an ``initialize`` block on another
    server. Both left a broken cluster.
  - migrate, migration_check, migration_proof - a move that used to succeed now stops if the new product drops a setting that is not at its
    default, such as ``rotation_schedule``, ``jwks_pairs`` or ``alias_metadata``. Change the setting, or add the name from the report to
    ``holdfast_leave_behind``. ``fields_not_compared`` now lists only these accepted names. Finish an interrupted move before you update the
    collection, or it may go back.
  - migrate - each user or role that a conversion leaves out must be accepted in ``holdfast_leave_behind``, as ``PATH:missing``.
  - migrate, migration_proof - with holdfast on either side, each transit key must accept the old cluster's ciphertexts, signatures and
    HMACs, so the token must be allowed to use the keys.
  - migrate, restore - a conversion needs consent if a setting would allow a login or request that was refused, or refuse one that worked.
    Add the name from the report, such as ``jwt-issuer``, ``parameter-values`` or ``strict-matching``, to ``holdfast_leave_behind`` or
    ``--leave-behind``. ``docs/compatibility.md`` lists all names.
deprecated_features:
  - raft_certificate - the module is deprecated in favour of ``holdfast_pki``. It prints a warning, and keeps working in every later
    version.
  - filters argv, conflicts, ephemeral, options and survey - these are deprecated, because no playbook uses them. They print a warning, and
    keep working in every later version. The removal date 9999-12-31 is only a placeholder.
