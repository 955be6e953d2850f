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
there is no transit engine:
  - IntegrationTest.test_write_with_response
there are no leases, and no pki engine:
  - TestSystemBackend.test_read_lease
there is no mount type generic, the former name of kv:
  - TestMount.test_secret_backend_manipulation
