# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - node - a rekey, a seal migration and a seal key rotation now also replace the data key, and saved snapshots no longer let an old key
    recover a new one. Run one more rekey to lock out keys that 0.2.0 replaced.
  - node - a token stops working as soon as its parent expires or is revoked, or its auth method is disabled. A rewrapped response is
    revoked with its mount.
  - node - ``allowed_parameters`` and ``denied_parameters`` interpret lists, comma-separated strings, case, numbers and older parameter
    names as the endpoint does. Requests that used to bypass a rule in these ways now get 403.
  - node - a token with only ``create`` can no longer overwrite an entry in a race, and one with only ``update`` can no longer create one.
  - node - the audit log hashes credentials of any JSON type, also on paths that do not exist.
  - node - a static seal key that looks like a file path is rejected on uninitialised storage.
minor_changes:
  - node - if the response to the last request of a rekey is lost, you can repeat that request for one day to get the new keys. A sealed
    server returns them at ``sys/rotate/last-response``.
  - node - a restore that changes the valid unseal keys or recovery keys returns a warning, and so does writing a policy with an identity
    template. The status is then 200 instead of 204.
  - node - an unsealed server tests its seal every 30 seconds. Failures appear in ``sys/health``, the metric
    ``vault_seal_unreachable_time`` and the alert ``HoldfastSealFails``. The ``status`` playbook reports them, and ``rolling_restart``
    refuses to run.
  - node - ``seal "transit"`` works without a token, over a Unix socket, with ``tls_ca_path`` and with RSA keys. Failed calls to a key
    service are retried.
  - node - tokens are expired and revoked in batches, and the cost of listing accessors depends only on the page size.
  - node - the audit entry for a login names the user in ``auth``. A failed login has the error ``invalid credentials``.
bugfixes:
  - node - a failing audit device no longer withholds new key shares that are already valid. A cancelled rekey keeps the backup of the
    valid shares.
  - node - a login is dropped without hashing the password or issuing a token if its client has disconnected.
  - node - the log no longer reports a restore after a rekey, and an unsealed server no longer warns that it stays sealed.
  - node - the configuration accepts ``mode = 0640`` in an audit block, ``2.0`` as an integer, and ``tls_skip_verify`` with an ``http``
    address.
  - node - with PostgreSQL storage, enabling or tuning an auth method takes effect immediately instead of after a restart.
