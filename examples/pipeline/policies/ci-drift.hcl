# SPDX-License-Identifier: GPL-3.0-or-later
# What the drift report needs beside ci-read. It shows role IDs, so only the protected branch gets these rights.
# A mount that you add needs such rules too.
path "auth/approle/role/"                 { capabilities = ["list"] }
path "auth/ci/role/"                      { capabilities = ["list"] }
path "auth/ci/cel/role/"                  { capabilities = ["list"] }
path "auth/token/roles/"                  { capabilities = ["list"] }
path "auth/token/roles/holdfast-snapshot" { capabilities = ["read"] }
path "apps/config"                        { capabilities = ["read"] }
path "pki/roles/"                         { capabilities = ["list"] }
path "pki/cel/roles/"                     { capabilities = ["list"] }
path "pki/config/+"                       { capabilities = ["read"] }

# An entity shows the role IDs with which it has logged in. For a role with bind_secret_id=false, that is a credential.
path "identity/entity/id/"  { capabilities = ["list"] }
path "identity/entity/id/+" { capabilities = ["read"] }
path "identity/group/id/"   { capabilities = ["list"] }
path "identity/group/id/+"  { capabilities = ["read"] }
path "identity/oidc/config" { capabilities = ["read"] }
path "identity/oidc/key/"   { capabilities = ["list"] }
path "identity/oidc/role/"  { capabilities = ["list"] }
path "identity/oidc/scope/" { capabilities = ["list"] }

path "sys/config/auditing/request-headers"      { capabilities = ["read", "sudo"] }
path "sys/config/cors"                          { capabilities = ["read", "sudo"] }
path "sys/namespaces/"                          { capabilities = ["list"] }
path "sys/policies/password/"                   { capabilities = ["list"] }
path "sys/quotas/config"                        { capabilities = ["read"] }
path "sys/quotas/rate-limit/"                   { capabilities = ["list"] }
path "sys/rotate/config"                        { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
