---
major_changes:
  - node - C(sys/metrics) serves the figures of each server for Prometheus and as JSON, with the names of OpenBao and Vault, and with the
    time of the last saved snapshot and the end of certificates. C(monitoring/) has alert rules and a dashboard for Grafana.
minor_changes:
  - policies - the playbook writes C(holdfast-metrics), for the token of Prometheus.
  - node - the blocks C(telemetry) are read. A listener with C(unauthenticated_metrics_access), which had no effect, now shows metrics to
    anybody.
  - node - a snapshot that was downloaded to its end leaves a small record of its time in the storage.
