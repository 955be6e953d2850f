---
breaking_changes:
  - >-
    monitoring - OpenBao's standbys with ``disable_standby_reads`` return the leader's metrics to a scrape with a token.
    The alerts and the dashboard now count these once, and name that leader by its node ID. Copy ``alerts.yml`` with its
    new recording rule, and import ``dashboard.json`` again. The scrape configuration stays the same.
  - monitoring - with Raft, ``HoldfastAuditFails`` also has the label ``peer_id``, and its summary names that node ID.
