# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - awx - a path that is exposed to isolated jobs, as the manual advised for ``holdfast_home``, is readable by every job on that node. Use
    ``holdfast_awx_volume_claim`` or ``holdfast_awx_instance_group``, and move the files there.
  - api_objects - masked text in a path or a diff no longer reveals that a password equals a name.
  - migrate, restore - after a move out of holdfast, a JWT mount with ``oidc_discovery_url`` accepted tokens of any issuer. The conversion
    now sets ``bound_issuer``. Set it yourself in a cluster that you moved with 0.3.0.
  - migrate - the old hosts' tokens for scheduled snapshots are revoked in the new cluster.
  - node - a deny rule no longer lapses during a change of more than 500 memberships, or after a crash in one.
  - node - revoking the tokens of a userpass user covers every spelling of the name.
  - node - after a write to the ``config`` of a JWT or OIDC mount, keys that the provider has withdrawn are refused at once.
  - node - an undeclared name for a field can no longer avoid ``allowed_parameters``.
bugfixes:
  - build, restore - refuse audit devices that would keep OpenBao from electing a leader. ``restore`` can check this only if the available
    keys decrypt the snapshot.
  - build - a new default of the collection no longer restarts a server that the run cannot unseal.
  - migrate - conflicting or lost audit devices, logs that the new servers cannot write, and transit keys that OpenBao reads differently are
    reported before the old cluster stops.
  - migrate - OpenBao and Vault get the snapshot on one server, and the others join after the proof, so no follower is left behind.
  - migrate - the snapshots that the new cluster stored while it was empty no longer make ``latest`` ambiguous.
  - migrate - a move no longer fails because of a certificate that Vault 2 has issued, Vault's policy ``control-group``, or a token whose
    policies have more than 1,000 rules.
  - migrate, restore - a conversion keeps the behaviour of a Kubernetes mount without ``issuer``, and of ``token_strictly_bind_ip`` and
    ``token_no_default_policy`` where the old product ignored them. Its JSON report lists these in ``changed_settings``.
  - restore, raft_snapshot - Vault servers marked themselves as removed if they could reach the running cluster that a snapshot came from.
    A restore that brings other unseal keys now prevents that. With auto-unseal, stop that cluster first, or the run fails and names the cause.
  - restore - the snapshot's keys are stored as soon as one server has accepted them, also if the run then fails.
  - restore, raft_snapshot - a follower of OpenBao or Vault that misses another cluster's snapshot, and a Vault that hangs after the upload,
    are reported before the timeout. ``restore`` repairs such a follower if it can reach its host.
  - recover_quorum, migrate, status - the environment of an unmanaged server's unit overrides its configuration, as it does for the server.
  - recover_quorum - a wiped server with ``retry_join`` may get a new node ID. A log in ``raft_wal`` is no longer called damaged.
  - snapshot_schedule - the job works with stores without object versions, with buckets that encrypt with KMS, and after a distribution
    upgrade has replaced Python. It removes the files of interrupted uploads.
  - snapshot - a file with a time in the future no longer makes ``holdfast_snapshot_keep`` delete the new snapshot.
  - status, build - verifying the keys no longer counts as a saved snapshot on holdfast 0.2.0, or through a standby.
  - status - the remedy for a cluster that has lost all its data led to a procedure that failed on OpenBao and Vault. It now names "Rebuild
    a lost cluster" in ``docs/backup-and-restore.md``, which works for all three products.
  - drill - the temporary server no longer blocks the run by hanging while it stops, or through a deadlock in Vault's autopilot.
  - drill - the sandbox needs no capability, and runs a server program that only its own account may execute.
  - playbooks - the snapshot job, the drill and ``recover_quorum`` work on hosts with Python 3.8 and 3.9.
  - playbooks - the controller works without ``os.memfd_create``, and without a home directory of its account.
  - playbooks - the next steps no longer name the make targets of the local test cluster when your own Makefile runs a playbook.
  - modules - a power failure shortly after a run no longer loses a newly written key, certificate, snapshot, dump or configuration.
  - awx - ``configure.yml`` keeps the credentials that you have added to job templates.
  - api_objects - the removal of a large mount may take ``wait_timeout``. It used to fail after the ``timeout`` of an ordinary request.
  - brief callback - progress lines reach a pipe at once, and name no skipped task or play.
  - brief callback - with ansible-core 2.22, a failed loop showed "One or more items failed" instead of its error.
  - node - with auto-unseal, a server that was sealed a moment after its initialization unsealed itself again.
  - node - reads at a standby no longer fail while identities are written, and a standby accepts auth settings as large as the leader does.
  - node - the web UI shows all of a folder under ``pagination_limit``, and leads from a standby that redirects to the active server.
