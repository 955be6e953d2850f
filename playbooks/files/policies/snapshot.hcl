# SPDX-License-Identifier: GPL-3.0-or-later
# To save snapshots: the playbook snapshot and the scheduled jobs. Whoever has a snapshot and the unseal keys has all secrets.

path "sys/storage/raft/snapshot" {
  capabilities = ["read"]
}

# The record of the scheduled snapshots, which the playbook status reads.
path "holdfast/snapshot" {
  capabilities = ["create", "read", "update", "delete"]
}

# The token of a scheduled job does not have the policy default.
path "auth/token/lookup-self" {
  capabilities = ["read"]
}

path "auth/token/renew-self" {
  capabilities = ["update"]
}

path "auth/token/revoke-self" {
  capabilities = ["update"]
}
