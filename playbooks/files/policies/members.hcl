# SPDX-License-Identifier: GPL-3.0-or-later
# To change the membership and restart servers: the playbooks build, grow, shrink and rolling_restart.
# The snapshot is read to try the unseal keys on it before a server restarts.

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

# To find OpenBao's namespaces that a change of leader seals.
path "sys/namespaces" {
  capabilities = ["list"]
}

path "sys/namespaces/+/seal-status" {
  capabilities = ["read"]
}

path "sys/storage/raft/snapshot" {
  capabilities = ["read"]
}

# To let a holdfast server verify its files before it restarts.
path "sys/storage/raft/verify" {
  capabilities = ["update"]
}

# To refuse what the token could not finish, also if it lacks the policy default.
path "sys/capabilities-self" {
  capabilities = ["update"]
}

# The data format, to refuse a change that old servers cannot follow.
path "sys/storage/raft/upgrade" {
  capabilities = ["read"]
}

# The enabled audit devices, to refuse a change that OpenBao cannot start with.
path "sys/audit" {
  capabilities = ["read", "sudo"]
}

path "sys/storage/raft/promote" {
  capabilities = ["update"]
}

path "sys/storage/raft/demote" {
  capabilities = ["update"]
}

path "sys/storage/raft/remove-peer" {
  capabilities = ["update"]
}

path "sys/step-down" {
  capabilities = ["update", "sudo"]
}

# An entry of the log that changes nothing, to see before and after each restart that every server gets it.
path "cubbyhole/holdfast-check" {
  capabilities = ["delete"]
}
