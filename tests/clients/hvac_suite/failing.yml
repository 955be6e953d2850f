# SPDX-License-Identifier: GPL-3.0-or-later
# hvac's tests that fail, by the reason. Any other that fails, and any of these that passes, fails the gate.
---
auth methods of GitHub and GCP, which OpenBao does not have either:
  - IntegrationTest.test_auth_gcp_alternate_mount_point_with_no_client_token_exception
  - TestAuth.test_auth_backend_manipulation
  - TestSystemBackend.test_auth_backend_manipulation
a policy is read with its version and more, as at OpenBao:
  - TestPolicies.test_create_acl_policy
  - TestPolicies.test_read_acl_policy
  - TestPolicies.test_update_acl_policy
the one-time password has the length of Vault's tokens, which OpenBao refuses too:
  - TestKey.test_start_generate_root_then_cancel
  - TestKey.test_start_generate_root_with_completion
  - TestSystemBackend.test_start_generate_root_then_cancel
  - TestSystemBackend.test_start_generate_root_with_completion
it expects a text of an earlier version of requests, and asks no server:
  - IntegrationTest.test_illegal_token
SSH has no one-time passwords:
  - TestSsh.test_configure_zeroaddress_roles_0_success
  - TestSsh.test_create_role_0_success
  - TestSsh.test_delete_role_0_success
  - TestSsh.test_delete_zeroaddress_roles_0_success
  - TestSsh.test_generate_ssh_credentials_0_success
  - TestSsh.test_list_roles_0_success
  - TestSsh.test_list_roles_by_ip_0_success
  - TestSsh.test_list_zeroaddress_roles_0_success
  - TestSsh.test_read_role_0_success
  - TestSsh.test_verify_ssh_otp_0_success
its SSH role allows no principal, which OpenBao refuses too:
  - TestSsh.test_sign_ssh_key_0_success
certificates have no leases (generate_lease):
  - TestSystemBackend.test_read_lease
there is no mount type generic, the former name of kv:
  - TestMount.test_secret_backend_manipulation
entities cannot be merged:
  - TestIdentity.test_merge_entities_0_merge_success
  - TestIdentity.test_merge_entities_1_merge_failure
  - TestIdentity.test_merge_entities_conflicting_0_merge_success
  - TestIdentity.test_merge_entities_conflicting_1_merge_failure
there are no identity tokens:
  - TestIdentity.test_configure_tokens_backend_0_empty_issuer
  - TestIdentity.test_configure_tokens_backend_1_issuer_set
  - TestIdentity.test_create_named_key_0_name_set
  - TestIdentity.test_create_or_update_role_0_success
  - TestIdentity.test_delete_named_key_0_success
  - TestIdentity.test_delete_role_0_success
  - TestIdentity.test_generate_signed_id_token_0_success
  - TestIdentity.test_introspect_signed_id_token_0_success
  - TestIdentity.test_list_named_keys_0_success
  - TestIdentity.test_list_roles_0_success
  - TestIdentity.test_read_active_public_keys_0_success
  - TestIdentity.test_read_named_key_0_success
  - TestIdentity.test_read_role_0_success
  - TestIdentity.test_read_tokens_backend_configuration_0_empty_issuer
  - TestIdentity.test_read_tokens_backend_configuration_1_issuer_set
  - TestIdentity.test_read_well_known_configurations_0_issuer_set
  - TestIdentity.test_rotate_named_key_0_lower_ttl_than_at_create_time
  - TestJWT.test_configure_0_configure_using_vault_identity_OIDC
  - TestJWT.test_jwt_login_0_success
  - TestJWT.test_read_config_0_configure_using_vault_identity_OIDC
  - TestOIDC.test_configure_0_configure_using_vault_identity_OIDC
  - TestOIDC.test_oidc_authorization_url_request_0_success
  - TestOIDC.test_read_config_0_configure_using_vault_identity_OIDC
