# SPDX-License-Identifier: GPL-3.0-or-later
# One of each resource that docs/use/terraform.md lists, apart from those in that page's example.
resource "vault_mount" "plain" {
  path    = "plain"
  type    = "kv"
  options = { version = "1" }
}

resource "vault_kv_secret" "plain" {
  path      = "${vault_mount.plain.path}/a"
  data_json = jsonencode({ colour = "green" })
}

resource "vault_generic_secret" "plain" {
  path      = "${vault_mount.plain.path}/b"
  data_json = jsonencode({ colour = "red" })
}

resource "vault_mount" "versioned" {
  path    = "versioned"
  type    = "kv"
  options = { version = "2" }
}

resource "vault_kv_secret_backend_v2" "versioned" {
  mount        = vault_mount.versioned.path
  max_versions = 5
}

resource "vault_kv_secret_v2" "versioned" {
  mount     = vault_mount.versioned.path
  name      = "app/db"
  data_json = jsonencode({ password = "planted" })
}

resource "vault_approle_auth_backend_role_secret_id" "app" {
  backend   = vault_auth_backend.machines.path
  role_name = vault_approle_auth_backend_role.app.role_name
}

resource "vault_auth_backend" "tuned" {
  type = "userpass"
  path = "tuned"
  tune {
    max_lease_ttl      = "2h"
    listing_visibility = "unauth"
  }
}

resource "vault_generic_endpoint" "user" {
  path                 = "auth/${vault_auth_backend.tuned.path}/users/bob"
  ignore_absent_fields = true
  data_json            = jsonencode({ password = "planted", token_policies = ["app"] })
}

resource "vault_token_auth_backend_role" "ci" {
  role_name              = "ci"
  allowed_policies       = [vault_policy.app.name]
  disallowed_policies    = ["admin"]
  allowed_entity_aliases = ["runner"]
  orphan                 = true
  path_suffix            = "first"
  token_period           = 3600
  token_bound_cidrs      = ["127.0.0.0/8"]
}

resource "vault_token" "ci" {
  role_name = vault_token_auth_backend_role.ci.role_name
  policies  = [vault_policy.app.name]
}

resource "vault_raft_autopilot" "cluster" {
  cleanup_dead_servers = true
  min_quorum           = 3
}

# The test changes these two, and writes their data itself.
variable "suffix" { default = "old" }
variable "kv_version" { default = "1" }

resource "vault_mount" "moved" {
  path    = "kv-${var.suffix}"
  type    = "kv"
  options = { version = var.kv_version }
}

resource "vault_auth_backend" "moved" {
  type = "userpass"
  path = "people-${var.suffix}"
}

# The test runs an OpenID provider on loopback.
variable "issuer" {}

resource "vault_jwt_auth_backend" "ci" {
  path         = "ci"
  jwks_url     = "${var.issuer}/jwks"
  bound_issuer = var.issuer
}

resource "vault_jwt_auth_backend_role" "deploy" {
  backend           = vault_jwt_auth_backend.ci.path
  role_name         = "deploy"
  role_type         = "jwt"
  user_claim        = "sub"
  groups_claim      = "groups"
  bound_audiences   = ["holdfast"]
  bound_claims_type = "glob"
  bound_claims      = { ref = "main,release-*" }
  claim_mappings    = { ref = "branch" }
  token_ttl         = 600
}

resource "vault_jwt_auth_backend" "staff" {
  path               = "staff"
  type               = "oidc"
  oidc_discovery_url = var.issuer
  oidc_client_id     = "holdfast"
  oidc_client_secret = "planted"
  default_role       = "staff"
  tune {
    listing_visibility = "unauth"
  }
}

resource "vault_jwt_auth_backend_role" "staff" {
  backend               = vault_jwt_auth_backend.staff.path
  role_name             = "staff"
  user_claim            = "sub"
  oidc_scopes           = ["groups"]
  allowed_redirect_uris = ["http://localhost:8250/oidc/callback"]
}

resource "vault_auth_backend" "pods" {
  type = "kubernetes"
  path = "pods"
}

resource "vault_kubernetes_auth_backend_config" "pods" {
  backend         = vault_auth_backend.pods.path
  kubernetes_host = "https://127.0.0.1:6443"
}

resource "vault_kubernetes_auth_backend_role" "web" {
  for_each                         = { web = "holdfast", any = null }
  backend                          = vault_auth_backend.pods.path
  role_name                        = each.key
  audience                         = each.value
  bound_service_account_names      = ["web"]
  bound_service_account_namespaces = ["shop"]
}

resource "vault_identity_entity" "ann" {
  name     = "ann"
  policies = ["person"]
  metadata = { team = "web" }
}

resource "vault_identity_entity_alias" "ann" {
  name            = "ann"
  mount_accessor  = vault_jwt_auth_backend.ci.accessor
  canonical_id    = vault_identity_entity.ann.id
  custom_metadata = { desk = "7" }
}

resource "vault_identity_group" "web" {
  name     = "web"
  type     = "external"
  policies = ["web"]
}

resource "vault_identity_group_alias" "web" {
  name           = "web-team"
  mount_accessor = vault_jwt_auth_backend.ci.accessor
  canonical_id   = vault_identity_group.web.id
}

resource "vault_identity_group" "all" {
  name              = "all"
  policies          = ["all"]
  member_entity_ids = [vault_identity_entity.ann.id]
  member_group_ids  = [vault_identity_group.web.id]
}
