# SPDX-License-Identifier: GPL-3.0-or-later
# To see the members and their health: the playbook status.

path "sys/storage/raft/configuration" {
  capabilities = ["read"]
}

path "sys/storage/raft/autopilot/state" {
  capabilities = ["read"]
}

path "sys/storage/raft/autopilot/configuration" {
  capabilities = ["read"]
}

path "sys/ha-status" {
  capabilities = ["read"]
}

# The number and the age of the data key, to see whether a server can have missed one.
path "sys/key-status" {
  capabilities = ["read"]
}

path "sys/metrics" {
  capabilities = ["read"]
}

# To let each holdfast server verify its own files.
path "sys/storage/raft/verify" {
  capabilities = ["read", "update"]
}

# To find the mounts. Their help, and the CAs and CRLs of PKI mounts, need no permission.
path "sys/mounts" {
  capabilities = ["read"]
}

path "sys/auth" {
  capabilities = ["read"]
}

path "sys/namespaces" {
  capabilities = ["list"]
}

# To find OpenBao's namespaces that a change of leader seals.
path "sys/namespaces/+/seal-status" {
  capabilities = ["read"]
}

# To find CRLs for certificate logins that are out of date. They have serial numbers and a URL.
path "auth/+/crls/*" {
  capabilities = ["read", "list"]
}

# To ask the mounts no faster than a rate limit allows.
path "sys/quotas/rate-limit" {
  capabilities = ["list"]
}

path "sys/quotas/rate-limit/*" {
  capabilities = ["read"]
}

# The record of the scheduled snapshots.
path "holdfast/snapshot" {
  capabilities = ["read"]
}

# The playbook policies adds the rules for the mounts, seals and CRLs of other namespaces.
