# SPDX-License-Identifier: GPL-3.0-or-later
# Any branch gets these rights, so they reach no secret.
path "sys/mounts"         { capabilities = ["read"] }
path "sys/auth"           { capabilities = ["read"] }
path "sys/policies/acl/*" { capabilities = ["read", "list"] }
path "auth/ci/config"     { capabilities = ["read"] }
path "auth/+/role/+"      { capabilities = ["read"] }
path "pki/issuer/+"       { capabilities = ["read"] }
path "pki/issuers"        { capabilities = ["list"] }
path "pki/roles/+"        { capabilities = ["read"] }

path "holdfast-config/record" { capabilities = ["read"] }

# The drift report. A mount that you add needs such rules too.
path "auth/approle/role/"                 { capabilities = ["list"] }
path "auth/ci/role/"                      { capabilities = ["list"] }
path "auth/ci/cel/role/"                  { capabilities = ["list"] }
path "auth/token/roles/"                  { capabilities = ["list"] }
path "auth/token/roles/holdfast-snapshot" { capabilities = ["read"] }
path "apps/config"                        { capabilities = ["read"] }
path "pki/roles/"                         { capabilities = ["list"] }
path "pki/cel/roles/"                     { capabilities = ["list"] }
path "pki/config/+"                       { capabilities = ["read"] }

# An entity shows the role IDs with which it has logged in. Those give no token without a secret ID.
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
path "sys/policies/password/"                   { capabilities = ["list"] }
path "sys/quotas/config"                        { capabilities = ["read"] }
path "sys/quotas/rate-limit/"                   { capabilities = ["list"] }
path "sys/rotate/config"                        { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
