# SPDX-License-Identifier: GPL-3.0-or-later
# Three OpenBao servers with the web UI, telemetry and an audit log, behind a load balancer and an outgoing proxy.
# The version is an example: see docs/start/releases.md for the newest patch release.
---
openbao:
  hosts:
    bao1: {ansible_host: 192.0.2.11}
    bao2: {ansible_host: 192.0.2.12}
    bao3: {ansible_host: 192.0.2.13}
  vars: &cluster
    ansible_user: admin
    ansible_python_interpreter: auto_silent
    holdfast_cluster_name: production
    holdfast_release: openbao 2.7.4
    holdfast_pki_subject_alt_names: ["DNS:bao.example.com"]  # the load balancer's name
    holdfast_audit:
      - {type: file, options: {file_path: /var/log/openbao-audit/requests.log}}
    holdfast_node_audit_log_days: 90

    holdfast_node_settings:
      ui: true
      plugin_directory: /var/lib/openbao-plugins
      telemetry: {prometheus_retention_time: 24h, disable_hostname: true}
      user_lockout:  # user_lockout "userpass" { … }
        userpass: {lockout_threshold: "10", lockout_duration: 5m}

    holdfast_node_listener_settings:
      # Trust the client addresses that the load balancer reports. The playbooks connect directly, without that header.
      x_forwarded_for_authorized_addrs: 192.0.2.10/32
      x_forwarded_for_reject_not_present: false

    # A second listener gives a Prometheus agent on the same host the metrics without a token.
    holdfast_node_hcl: |
      listener "tcp" {
        address     = "127.0.0.1:9101"
        tls_disable = true
        telemetry {
          unauthenticated_metrics_access = true
        }
      }

    # The proxy for the servers' own requests, such as to an OIDC provider. They reach each other directly.
    holdfast_environment:
      HTTPS_PROXY: http://proxy.example.com:3128
      NO_PROXY: 192.0.2.0/24,.example.com  # their network, and their domain if they use DNS names

holdfast_retired:
  children:
    openbao_retired:  # for hosts that leave the cluster
      vars: *cluster
