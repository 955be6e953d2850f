# SPDX-License-Identifier: GPL-3.0-or-later
# The resources for PKI, SSH and transit that docs/use/terraform.md lists.
resource "vault_mount" "engine" {
  for_each              = { root = "pki", pki = "pki", ssh = "ssh", transit = "transit" }
  path                  = each.key
  type                  = each.value
  max_lease_ttl_seconds = 315360000
}

resource "vault_pki_secret_backend_root_cert" "root" {
  backend     = vault_mount.engine["root"].path
  type        = "internal"
  common_name = "Example Root"
  issuer_name = "root"
  ttl         = "87600h"
}

resource "vault_pki_secret_backend_intermediate_cert_request" "servers" {
  backend     = vault_mount.engine["pki"].path
  type        = "internal"
  common_name = "Example Servers"
  key_type    = "ec"
  key_bits    = 256
}

resource "vault_pki_secret_backend_root_sign_intermediate" "servers" {
  backend     = vault_pki_secret_backend_root_cert.root.backend
  csr         = vault_pki_secret_backend_intermediate_cert_request.servers.csr
  common_name = "Example Servers"
  ttl         = "43800h"
  revoke      = true

  # The provider silently leaves these out for a server that reports an older version.
  excluded_dns_domains = ["secret.example.com"]
  permitted_ip_ranges  = ["10.0.0.0/8"]
  key_usage            = ["DigitalSignature"]
}

resource "vault_pki_secret_backend_intermediate_set_signed" "servers" {
  backend     = vault_mount.engine["pki"].path
  certificate = vault_pki_secret_backend_root_sign_intermediate.servers.certificate_bundle
}

resource "vault_pki_secret_backend_issuer" "servers" {
  backend     = vault_mount.engine["pki"].path
  issuer_ref  = vault_pki_secret_backend_intermediate_set_signed.servers.imported_issuers[0]
  issuer_name = "servers"
}

resource "vault_pki_secret_backend_config_urls" "servers" {
  backend                 = vault_mount.engine["pki"].path
  issuing_certificates    = ["http://pki.example.com/v1/pki/ca"]
  crl_distribution_points = ["http://pki.example.com/v1/pki/crl"]
}

resource "vault_pki_secret_backend_crl_config" "servers" {
  backend = vault_mount.engine["pki"].path
  expiry  = "48h"
}

resource "vault_pki_secret_backend_role" "web" {
  backend          = vault_pki_secret_backend_config_urls.servers.backend
  name             = "web"
  issuer_ref       = vault_pki_secret_backend_issuer.servers.issuer_name
  allowed_domains  = ["example.com"]
  allow_subdomains = true
  max_ttl          = 2592000

  serial_number_source = "json"
}

resource "vault_pki_secret_backend_cert" "www" {
  backend     = vault_pki_secret_backend_role.web.backend
  name        = vault_pki_secret_backend_role.web.name
  common_name = "www.example.com"
  alt_names   = ["shop.example.com"]
  revoke      = true
}

resource "vault_ssh_secret_backend_ca" "users" {
  backend              = vault_mount.engine["ssh"].path
  generate_signing_key = true
  key_type             = "ed25519"
}

resource "vault_ssh_secret_backend_role" "deploy" {
  backend                 = vault_ssh_secret_backend_ca.users.backend
  name                    = "deploy"
  key_type                = "ca"
  allow_user_certificates = true
  allowed_users           = "deploy"
  default_extensions      = { permit-pty = "" }
  max_ttl                 = 28800

  allowed_user_key_config {
    type    = "rsa"
    lengths = [3072, 4096]
  }
}

resource "vault_transit_secret_backend_key" "orders" {
  for_each           = toset(["aes256-gcm96", "ed25519"])
  backend            = vault_mount.engine["transit"].path
  name               = each.key
  type               = each.key
  deletion_allowed   = true
  auto_rotate_period = 86400
}
