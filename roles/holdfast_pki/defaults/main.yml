# SPDX-License-Identifier: GPL-3.0-or-later
---
holdfast_pki_dir: ~/.holdfast/pki
# make generate writes the lines below, for each option of the module that has no line above.
holdfast_pki_ca_common_name: holdfast API CA
holdfast_pki_ca_valid_days: 3650
holdfast_pki_valid_days: 365
holdfast_pki_renew_before_days: 30
holdfast_pki_client_names: []
holdfast_pki_new_keys: false
holdfast_pki_allow_ephemeral: false
