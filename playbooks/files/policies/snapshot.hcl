# SPDX-License-Identifier: GPL-3.0-or-later
# To save snapshots: the playbook snapshot. Whoever has a snapshot and the unseal keys has all secrets.

path "sys/storage/raft/snapshot" {
  capabilities = ["read"]
}
