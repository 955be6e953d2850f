# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - the auth methods C(approle) and C(userpass), with OpenBao's lockout after failed logins (C(sys/locked-users), C(user_lockout) blocks),
    and tokens that are bound to addresses. An upgrade has to be finished first.
  - node - auth methods can be tuned, and tokens get the lease times of their mount, also those of C(auth/token).
  - node - response wrapping with C(X-Vault-Wrap-TTL) and C(sys/wrapping), and C(min_wrapping_ttl) and C(max_wrapping_ttl) in policies.
    The policy C(default) of a cluster that is upgraded does not get the rules for C(sys/wrapping) by itself.
  - node - C(?help=1) explains the paths of mounts.
  - node - the commands C(auth enable), C(auth tune), C(auth disable), C(login -method=userpass) and C(unwrap); C(-wrap-ttl) has an effect.
