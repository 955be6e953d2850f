---
minor_changes:
  - node - the log line about a client without TLS 1.3 names ``holdfast_node_tls_min_version``.
bugfixes:
  - node - ``sys/health``, ``sys/leader``, ``sys/ha-status`` and autopilot's configuration have the fields that Vault
    always sends, such as ``performance_standby``, which Spring Vault and vaultrs require.
  - node - the JSON of ``sys/metrics`` has whole numbers without a fraction, so that Telegraf can decode it.
  - node - a long string in a policy or configuration no longer takes many times its size in memory.
breaking_changes:
  - node - ``sys/leader`` always has ``is_self``, ``active_time``, ``leader_address`` and ``leader_cluster_address``, as
    in Vault. A script that tests whether one of them is present must test its value instead.
