# SPDX-License-Identifier: GPL-3.0-or-later
# To replace all data by those of a snapshot: the playbook restore.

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

# To seal them before a restore, also up to four levels down. Otherwise they would keep their newer keys in memory.
path "sys/namespaces/+/seal" {
  capabilities = ["update"]
}

path "+/sys/namespaces" {
  capabilities = ["list"]
}

path "+/sys/namespaces/+/seal-status" {
  capabilities = ["read"]
}

path "+/sys/namespaces/+/seal" {
  capabilities = ["update"]
}

path "+/+/sys/namespaces" {
  capabilities = ["list"]
}

path "+/+/sys/namespaces/+/seal-status" {
  capabilities = ["read"]
}

path "+/+/sys/namespaces/+/seal" {
  capabilities = ["update"]
}

path "+/+/+/sys/namespaces" {
  capabilities = ["list"]
}

path "+/+/+/sys/namespaces/+/seal-status" {
  capabilities = ["read"]
}

path "+/+/+/sys/namespaces/+/seal" {
  capabilities = ["update"]
}

path "sys/storage/raft/snapshot" {
  capabilities = ["read", "update"]
}

path "sys/storage/raft/snapshot-force" {
  capabilities = ["update"]
}

path "sys/storage/raft/snapshot-status" {
  capabilities = ["read"]
}
