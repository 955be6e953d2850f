# SPDX-License-Identifier: GPL-3.0-or-later
# Any branch gets these rights, so they reach no credential. Add no rule for secrets, role IDs or identity/entity.
path "sys/mounts"         { capabilities = ["read"] }
path "sys/auth"           { capabilities = ["read"] }
path "sys/policies/acl/*" { capabilities = ["read", "list"] }
path "auth/ci/config"     { capabilities = ["read"] }
path "auth/+/role/+"      { capabilities = ["read"] }
path "pki/issuer/+"       { capabilities = ["read"] }
path "pki/issuers"        { capabilities = ["list"] }
path "pki/roles/+"        { capabilities = ["read"] }

path "holdfast-config/record" { capabilities = ["read"] }
