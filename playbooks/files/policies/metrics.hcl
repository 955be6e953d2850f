# SPDX-License-Identifier: GPL-3.0-or-later
# To read the metrics of every server: Prometheus.

path "sys/metrics" {
  capabilities = ["read"]
}
