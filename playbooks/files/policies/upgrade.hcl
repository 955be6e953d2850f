# SPDX-License-Identifier: GPL-3.0-or-later
# To check and finish an upgrade: the playbook upgrade, together with members and snapshot.

path "sys/storage/raft/upgrade" {
  capabilities = ["read", "update"]
}

# The mounts and their plugins, to refuse a version that lacks one of their types.
path "sys/mounts" {
  capabilities = ["read"]
}

path "sys/auth" {
  capabilities = ["read"]
}

path "sys/plugins/catalog" {
  capabilities = ["read"]
}

path "sys/namespaces" {
  capabilities = ["list"]
}

# The objects that another version may treat differently. A list of OIDC clients has no secret.
path "sys/policies/acl/*" {
  capabilities = ["read", "list"]
}

path "identity/entity/id/*" {
  capabilities = ["read", "list"]
}

path "identity/group/id/*" {
  capabilities = ["read", "list"]
}

path "identity/oidc/client" {
  capabilities = ["list"]
}

# The playbook policies adds the rules for the settings and roles of each mount, and for other namespaces.
