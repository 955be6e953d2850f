# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - status, raft_info - a cluster that has a Raft leader and no active server is a problem. It was reported as healthy.
  - build, unseal and the other playbooks that leave a quorum unsealed wait for an active server, and fail if there is none.
  - drill - a snapshot with the seal ``transit`` or ``awskms`` is restored if its key service works, so its verdict can now be ``failed``.
  - recover_quorum - a survivor whose node ID is not a member in its own log is refused, and so is an ``initialize`` block on another
    server. Both left a broken cluster.
  - status - without ``holdfast_certificate_days``, a certificate is a problem only in the last fifth of its lifetime, or in its last 14
    days if that is shorter. A healthy cluster gets no lines about backups, and no next command.
  - holdfast_node role - the name of its task says what it does, such as ``Restart the server``.
minor_changes:
  - build, rolling_restart - a server with a new configuration must lead before the last old one restarts. Otherwise the change is rolled
    back on all servers.
  - After a timeout or a server's error, the playbooks log in to the hosts and quote the servers' logs. ``holdfast_status_hosts=false``
    prevents that.
  - drill - the rehearsal of an upgrade sends a request to each mount.
  - policies - a warning names a mount of your own at ``holdfast/``.
  - upgrade - the run says when the upgrade is finished.
  - The web UI calls a snapshot old after twice the interval of the schedule, as ``status`` does.
bugfixes:
  - recover_quorum, migrate, status - the environment of an unmanaged server's unit overrides its configuration, as it does for the server.
  - recover_quorum - a wiped server with ``retry_join`` may get a new node ID. A log in ``raft_wal`` is no longer called damaged.
  - snapshot_schedule - snapshots reach stores without object versions, and buckets that encrypt with KMS. The temporary files of cut uploads
    are removed.
  - snapshot - a file with a time in the future no longer makes ``holdfast_snapshot_keep`` delete the new snapshot.
  - status, build - verifying the keys no longer counts as a saved snapshot on holdfast 0.2.0, or through a standby.
  - build - a new default of the collection restarts no server that the run cannot unseal.
  - migrate - Vault's policy ``control-group`` no longer prevents the move back from OpenBao.
  - brief callback - progress lines reach a pipe at once, and name no skipped task or play.
