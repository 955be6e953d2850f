# SPDX-License-Identifier: GPL-3.0-or-later
# Alert rules for Prometheus (docs/operate/monitoring.md). Each cluster is one job, whose name begins with holdfast.
# Only the series of the scheduled snapshots come from the node exporter, whose job may have any name.
# The rules work with holdfast, OpenBao and Vault, except those with the label `only: holdfast`.
#
# OpenBao and Vault keep exporting the last value of a gauge that they no longer update, for example after losing
# leadership or removing a member. Several rules therefore check that the value is current. Only holdfast exports
# holdfast_build_info.
#
# An OpenBao standby with disable_standby_reads forwards a scrape with a token, so several targets return the leader's
# metrics. The rules that join holdfast:target merge these copies into one alert, whose instance is the leader's
# node ID.
---
groups:
  - name: holdfast
    rules:
      - record: holdfast:target
        # One series for each target, with its instance as holdfast_server. Targets that return the same server's
        # metrics have its node ID there and as peer_id. They have no zone, because any of them may be that server.
        # A restart of Prometheus can leave a second series for some minutes, so the joins use topk.
        expr: >-
          group by (job, instance, peer_id, holdfast_server) (label_replace(
            vault_raft_storage_stats_applied_index{job=~"holdfast.*"}
            and on (job, peer_id)
            count by (job, cluster, peer_id) (vault_raft_storage_stats_applied_index{job=~"holdfast.*"}) > 1,
            "holdfast_server", "$1", "peer_id", "(.*)"
          ))
          or on (job, instance) group by (job, instance, holdfast_zone, holdfast_server) (
            label_replace(up{job=~"holdfast.*"}, "holdfast_server", "$1", "instance", "(.*)")
          )

      - alert: HoldfastServerDown
        # Vault's standbys redirect a scrape with a token, so it fails although they are healthy. If only the leader of
        # an OpenBao or Vault cluster can be scraped, use its view of the members instead, with the node ID as the
        # instance.
        expr: >-
          (
            up{job=~"holdfast.*"} == 0
            unless on (job) (
              vault_core_active{job=~"holdfast.*"} == 1
              and on (job) sum by (job) (up{job=~"holdfast.*"}) == 1
              unless on (job) holdfast_build_info{job=~"holdfast.*"}
            )
          ) or label_replace(
            vault_autopilot_node_healthy{job=~"holdfast.*"} == 0
            and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1
            and on (job) sum by (job) (up{job=~"holdfast.*"}) == 1
            unless on (job) holdfast_build_info{job=~"holdfast.*"}
            unless on (job) vault_autopilot_healthy{job=~"holdfast.*"} == 1,
            "instance", "$1", "node_id", "(.*)"
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped: it is down or sealed, or the token has expired"
          description: Ask its /v1/sys/health, or run the playbook status.

      - alert: HoldfastSealed
        # A sealed OpenBao or Vault stops updating the gauge, so it expires. An unsealed one may keep a 0 with another
        # label `cluster`.
        expr: >-
          (vault_core_unsealed{job=~"holdfast.*"} == 0 or on (job, instance) up{job=~"holdfast.*"} == 1)
          unless on (job, instance) vault_core_unsealed{job=~"holdfast.*"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is sealed"
          description: Run the playbook unseal. With auto-unseal, /v1/sys/health says why it stays sealed.

      - alert: HoldfastSealFails
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            vault_seal_unreachable_time{job=~"holdfast.*"} > 0
            and on (job, instance) (vault_core_active{job=~"holdfast.*"} == 1 or holdfast_build_info{job=~"holdfast.*"})
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The seal of {{ $labels.instance }} does not work, so a restart would leave it sealed"
          description: Read its log, and repair the key service, its credentials or the key file. Restart nothing
            meanwhile.

      - alert: HoldfastNoLeader
        expr: >-
          count by (job) (up{job=~"holdfast.*"})
          unless on (job) (vault_core_active{job=~"holdfast.*"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No server of {{ $labels.job }} is seen to lead"
          description: Start and unseal a majority of the servers. If they answer clients, look at the token of
            Prometheus.

      - alert: HoldfastNoFailureTolerance
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            vault_autopilot_failure_tolerance{job=~"holdfast.*"} == 0
            and on (job, instance) vault_raft_peers{job=~"holdfast.*"} > 1
            and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} stops when one more voter fails"
          description: Unseal the sealed servers, bring the unhealthy ones back, or grow the cluster to three voters.
            Restart nothing meanwhile.

      - alert: HoldfastMemberUnhealthy
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            vault_autopilot_node_healthy{job=~"holdfast.*"} == 0
            and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1
            unless on (job, instance) vault_autopilot_healthy{job=~"holdfast.*"} == 1
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} finds {{ $labels.node_id }} unhealthy"
          description: Run the playbook status, which says why.

      - alert: HoldfastFollowerBehind
        # The time since the last contact stops changing when a member is removed.
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            vault_raft_storage_follower_applied_index_delta{job=~"holdfast.*"} > 1000
            and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1
            unless on (job, instance, peer_id) (
              changes(vault_raft_storage_follower_last_heartbeat_ms{job=~"holdfast.*"}[3m]) == 0
              unless on (job) holdfast_build_info{job=~"holdfast.*"}
            )
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer_id }} is more than 1000 entries behind its leader"
          description: Look at its disk and at its network.

      - alert: HoldfastNoStandby
        # A standby is outside the leader's zone, has the leader's log of two minutes ago, and is not unhealthy.
        # Forwarded scrapes hide the leader's zone. Then two zones must respond, and more members must keep up with the
        # leader than respond in any one zone.
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            vault_core_active{job=~"holdfast.*", holdfast_zone!=""} == 1
            unless on (job) (
              vault_raft_storage_stats_applied_index{job=~"holdfast.*"} >= on (job) group_left () max by (job) (
                min_over_time(vault_raft_storage_stats_applied_index{job=~"holdfast.*"}[2m])
                and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1
              )
              unless on (job, holdfast_zone) vault_core_active{job=~"holdfast.*"} == 1
              unless on (job, peer_id) label_replace(
                vault_autopilot_node_healthy{job=~"holdfast.*"} == 0
                and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1,
                "peer_id", "$1", "node_id", "(.*)"
              )
            )
            unless on (job) (
              vault_raft_peers{job=~"holdfast.*"} - on (job, instance) (
                count by (job, instance) (
                  changes(vault_raft_storage_follower_last_heartbeat_ms{job=~"holdfast.*"}[3m]) > 0
                  and on (job, instance, peer_id) (
                    label_replace(
                      vault_autopilot_node_healthy{job=~"holdfast.*"} == 0, "peer_id", "$1", "node_id", "(.*)"
                    )
                    or vault_raft_storage_follower_applied_index_delta{job=~"holdfast.*"}
                    > on (job, instance) group_left ()
                    max by (job, instance) (delta(vault_raft_storage_stats_applied_index{job=~"holdfast.*"}[2m]))
                  )
                )
                or on (job, instance) 0 * up{job=~"holdfast.*"}
              ) > on (job) group_left () max by (job) (sum by (job, holdfast_zone) (up{job=~"holdfast.*"}))
              and on (job, instance) holdfast:target{job=~"holdfast.*", peer_id!=""}
              and on (job) count by (job) (sum by (job, holdfast_zone) (up{job=~"holdfast.*"}) > 0) > 1
            )
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No server outside the zone {{ or $labels.holdfast_zone "of the leader" }} is seen to receive the log
          description: The loss of that zone would lose data. Run the playbook status.

      - alert: HoldfastLeaderChanges
        # A leader that is killed counts no loss, and without Raft nobody counts a gain. Forwarded counters jump with
        # each new leader, so only the leaders' terms count there.
        expr: >-
          (
            sum by (job) (increase(vault_raft_state_leader{job=~"holdfast.*"}[15m])) > 5
            or sum by (job) (increase(vault_core_leadership_lost_count{job=~"holdfast.*"}[15m])) > 5
          ) unless on (job) max_over_time(holdfast:target{job=~"holdfast.*", peer_id!=""}[15m])
          or changes(max by (job) (
            vault_raft_storage_stats_term{job=~"holdfast.*"}
            and on (job, instance) vault_core_active{job=~"holdfast.*"} == 1
          )[15m:15s]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has changed its leader more than 5 times in 15 minutes"
          description: Look for slow disks, busy processors and lost packets.

      - alert: HoldfastErrors
        expr: >-
          sum by (job) (rate(holdfast_responses_total{job=~"holdfast.*", code=~"5.."}[5m]))
          / sum by (job) (rate(holdfast_responses_total{job=~"holdfast.*"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical, only: holdfast}
        annotations:
          summary: "{{ $labels.job }} fails more than 5 % of its requests"
          description: Read the log of the leader.

      - alert: HoldfastSlow
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            vault_core_handle_request{job=~"holdfast.*", quantile="0.9"} > 500
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes more than 500 ms for a tenth of its requests"
          description: Look at its disk and at its processor.

      - alert: HoldfastAuditFails
        # The label peer_id keeps the forwarded counters of two successive leaders apart.
        expr: >-
          max without (holdfast_server) (label_replace(max without (instance) ((
            increase((
              vault_audit_log_request_failure{job=~"holdfast.*"}
              * on (job, instance) group_left (peer_id) topk by (job, instance) (1,
                group by (job, instance, peer_id) (vault_raft_storage_stats_applied_index{job=~"holdfast.*"})
                or on (job, instance) up{job=~"holdfast.*"}
              )
            )[5m:15s]) > 0
            or increase((
              vault_audit_log_response_failure{job=~"holdfast.*"}
              * on (job, instance) group_left (peer_id) topk by (job, instance) (1,
                group by (job, instance, peer_id) (vault_raft_storage_stats_applied_index{job=~"holdfast.*"})
                or on (job, instance) up{job=~"holdfast.*"}
              )
            )[5m:15s]) > 0
          ) * on (job, instance) group_left (holdfast_server, holdfast_zone)
          topk by (job, instance) (1, holdfast:target{job=~"holdfast.*"})),
          "instance", "$1", "holdfast_server", "(.*)"))
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.peer_id $labels.instance }} has no audit device that records its requests"
          description: Read its log, and free disk space for the audit log.

      - alert: HoldfastSnapshotOld
        # This counts downloads, even if their upload fails. A cluster with scheduled snapshots has the next alert
        # instead.
        expr: >-
          time() - max by (job) (holdfast_snapshot_saved_timestamp_seconds{job=~"holdfast.*"}) > 26 * 3600 unless on
          (job) (vault_core_unsealed{job=~"holdfast.*"} and on (cluster)
          holdfast_snapshot_interval_seconds{cluster!=""})
        for: 1h
        labels: {severity: warning, only: holdfast}
        annotations:
          summary: "Nobody has saved a snapshot of {{ $labels.job }} for more than a day"
          description: Run the playbook snapshot, and look at the job that should.

      - alert: HoldfastSnapshotOverdue
        # The snapshot job writes these series for the node exporter, so they have its job. The time is 0 until a
        # snapshot is stored.
        expr: >-
          time() - max by (cluster) (holdfast_snapshot_stored_timestamp_seconds{cluster!=""})
          > 2 * max by (cluster) (holdfast_snapshot_interval_seconds{cluster!=""})
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.cluster }} has stored no snapshot for more than twice its interval"
          description: Run the playbook status, which quotes the error of the snapshot job.

      - alert: HoldfastCertificateEnds
        expr: holdfast_listener_certificate_expiry_timestamp_seconds{job=~"holdfast.*"} - time() < 14 * 86400
        for: 10m
        labels: {severity: warning, only: holdfast}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in less than 14 days"
          description: Renew it with the playbook renew_certificates.

      - alert: HoldfastClusterCaEnds
        expr: min by (job) (holdfast_cluster_ca_expiry_timestamp_seconds{job=~"holdfast.*"}) - time() < 90 * 86400
        for: 10m
        labels: {severity: warning, only: holdfast}
        annotations:
          summary: "The CA of the cluster port of {{ $labels.job }} expires in less than 90 days"
          description: Replace it with the playbook rotate_certificates.

      - alert: HoldfastLoginCrlOutdated
        # The time is 0 if it is unknown. The delay leaves time for a download.
        expr: >-
          time() - max by (job, mount, crl) (holdfast_login_crl_next_update_timestamp_seconds{job=~"holdfast.*"} > 0)
          > 900
        labels: {severity: warning, only: holdfast}
        annotations:
          summary: "The CRL {{ $labels.mount }}crls/{{ $labels.crl }} is out of date for certificate logins"
          description: Write the CA's current CRL there. If it has a URL, the leader's log says why a download fails.

      - alert: HoldfastFilesDamaged
        expr: holdfast_storage_damaged_files{job=~"holdfast.*"} > 0
        labels: {severity: critical, only: holdfast}
        annotations:
          summary: "{{ $labels.instance }} has damaged files that it cannot repair, and may not start again"
          description: Do not restart it. Save a snapshot, and run the playbook status.

      - alert: HoldfastFilesRepaired
        expr: increase(holdfast_storage_repairs_total{job=~"holdfast.*"}[1h]) > 0
        labels: {severity: warning, only: holdfast}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged files from memory"
          description: Its log names the files. Check its disk, and find out whether another program changes them.

      - alert: HoldfastDiskFills
        expr: >-
          holdfast_storage_free_bytes{job=~"holdfast.*"}
          < 2 * holdfast_storage_size_bytes{job=~"holdfast.*"} + 256 * 1024 * 1024
        for: 10m
        labels: {severity: warning, only: holdfast}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full"
          description: Free disk space before writes are refused.
