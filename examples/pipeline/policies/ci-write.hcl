# SPDX-License-Identifier: GPL-3.0-or-later
# A token that writes policies can grant itself anything, so only the protected branch gets these rights.
path "sys/mounts/*"       { capabilities = ["create", "update", "delete"] }
path "sys/auth/*"         { capabilities = ["create", "update", "delete", "sudo"] }
path "sys/policies/acl/*" { capabilities = ["create", "update", "delete"] }
path "auth/ci/config"     { capabilities = ["create", "update"] }
path "auth/+/role/+"      { capabilities = ["create", "update", "delete"] }
path "pki/roles/+"        { capabilities = ["create", "update", "delete"] }

path "holdfast-config/record"        { capabilities = ["create", "update"] }
path "holdfast-config/secret-hashes" { capabilities = ["create", "read", "update"] }

# applications.yml
path "auth/approle/role/+/role-id"          { capabilities = ["read"] }
path "auth/approle/role/+/secret-id"        { capabilities = ["update"] }
path "auth/approle/role/+/secret-id/lookup" { capabilities = ["update"] }
path "pki/issue/+"                          { capabilities = ["update"] }
