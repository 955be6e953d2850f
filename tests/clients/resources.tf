# SPDX-License-Identifier: GPL-3.0-or-later
# One of each resource that docs/terraform.md lists, apart from those in that page's example.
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
