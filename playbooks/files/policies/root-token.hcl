# SPDX-License-Identifier: GPL-3.0-or-later
# To make another root token, together with the unseal keys: bao operator generate-root.

path "sys/generate-root-token/attempt" {
  capabilities = ["read", "update", "delete"]
}

path "sys/generate-root-token/update" {
  capabilities = ["update"]
}

# The same for Vault 2.
path "sys/generate-root/attempt" {
  capabilities = ["read", "update", "delete"]
}

path "sys/generate-root/update" {
  capabilities = ["update"]
}
