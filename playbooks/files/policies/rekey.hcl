# SPDX-License-Identifier: GPL-3.0-or-later
# To replace the unseal keys and the keys of the cluster: the playbook rekey. The snapshot is read to try the shares on it.

path "sys/rotate" {
  capabilities = ["update", "sudo"]
}

path "sys/rotate/root" {
  capabilities = ["update", "sudo"]
}

path "sys/rotate/root/*" {
  capabilities = ["read", "update", "delete", "sudo"]
}

path "sys/rotate/recovery/*" {
  capabilities = ["read", "update", "delete", "sudo"]
}

path "sys/rekey/*" {
  capabilities = ["read", "update", "delete", "sudo"]
}

path "sys/rekey-recovery-key/*" {
  capabilities = ["read", "update", "delete", "sudo"]
}

path "sys/storage/raft/snapshot" {
  capabilities = ["read"]
}
