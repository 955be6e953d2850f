# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - node - a rekey, a seal migration and a new seal key each bring a new data key, and saved snapshots no longer lead from an old key to a new
    one. Run one more rekey to shut out keys that 0.2.0 replaced.
  - node - a token ends at once with its parent and with its auth method. A rewrapped response ends with its mount.
  - node - C(allowed_parameters) and C(denied_parameters) read lists, comma-separated texts, case, numbers and older names as the path does.
    A request that used to get past a rule in that way gets 403.
  - node - C(create) never overwrites in a race, and C(update) never creates.
  - node - the audit log hashes a credential of any JSON type, also on a path that does not exist.
  - node - a static seal key that looks like a path is refused for uninitialised storage.
minor_changes:
  - node - the last request of a rekey can be repeated for a day, to get new shares whose response was lost. A sealed server has them at
    C(sys/rotate/last-response).
  - node - a restore that changes the valid unseal keys or recovery keys returns a warning, and so does a policy with an identity template.
    Both answer 200 then, not 204.
  - node - an unsealed server tests its seal every 30 seconds. See C(sys/health), the metric C(vault_seal_unreachable_time) and the alert
    C(HoldfastSealFails). The playbook C(status) reports a dead seal, and C(rolling_restart) refuses to run with one.
  - node - C(seal "transit") works without a token, over a Unix socket, with C(tls_ca_path) and with RSA keys. Calls to a key service are retried.
  - node - expiry and revocation work in batches, and lists of accessors cost one page at a time.
  - node - the audit entry of a login names the user in C(auth), and a failed one has the error C(invalid credentials).
bugfixes:
  - node - a failing audit device no longer withholds new shares that are valid, and a cancelled rekey keeps the backup of the valid ones.
  - node - a login whose client has gone costs no hash and makes no token.
  - node - the log no longer claims a restore after a rekey, and an unsealed server no longer says that it stays sealed.
  - node - the configuration takes C(mode = 0640) in an audit block, C(2.0) as a whole number, and C(tls_skip_verify) beside an C(http) address.
