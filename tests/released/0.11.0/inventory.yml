# SPDX-License-Identifier: GPL-3.0-or-later
---
# An inventory for version 0.11.0. The check adds the hosts.
holdfast:
  vars:
    holdfast_cluster_name: shop
    holdfast_secret_shares: 3
    holdfast_secret_threshold: 2
    holdfast_wait_timeout: 180
    holdfast_snapshot_keep: 14
    holdfast_node_settings: {ui: true, log_level: info, default_lease_ttl: 12h}
    holdfast_audit:
      - {type: file, options: {file_path: stdout}}
    shop_password: only-for-tests
    holdfast_config_prune: [auth/approle/role]
    holdfast_config_drift_ignore: [sys/auth/ldap, sys/policies/acl/team-*]
    holdfast_config:
      - {path: sys/mounts/apps, data: {type: kv-v2, description: Secrets of applications}}
      - {path: apps/config, data: {max_versions: 20}}
      - {path: apps/data/web, create_only: {data: {password: "{{ shop_password }}"}}}
      - {path: apps/metadata/web, data: {custom_metadata: {team: web}}}
      - {path: sys/policies/acl/web, data: {policy: 'path "apps/data/web" { capabilities = ["read"] }'}}
      - path: sys/policies/acl/personal
        data:
          policy: !unsafe 'path "apps/data/people/{{identity.entity.name}}/*" { capabilities = ["create", "read"] }'
      - {path: sys/policies/acl/retired, state: absent}
      - {path: sys/auth/approle, data: {type: approle, config: {max_lease_ttl: 8h}}}
      - {path: auth/approle/role/web, data: {token_policies: [web], token_ttl: 20m, token_bound_cidrs: [192.0.2.0/24]}}
      - {path: auth/token/roles/ci, data: {allowed_policies: web, orphan: true, token_period: 1h}}
      - {path: sys/auth/userpass, data: {type: userpass}}
      - {path: sys/auth/userpass/tune, data: {listing_visibility: unauth}}
      - {path: auth/userpass/users/ann, data: {token_ttl: 8h}, write_only: {password: "{{ shop_password }}"}}
      - {path: identity/entity/name/ann, data: {policies: [personal], aliases: {userpass: ann}}}
      - {path: identity/group/name/web, data: {policies: [web], member_entities: [ann]}}
      - {path: sys/auth/kubernetes, data: {type: kubernetes}}
      - {path: sys/auth/kubernetes/tune, data: {case_sensitive_alias: false}}
      - path: auth/kubernetes/role/web
        data: {bound_service_account_names: web, bound_service_account_namespaces: shop, audience: shop, policies: web}
      - {path: auth/approle/role/batch, data: {role_name: batch, bound_cidr_list: 192.0.2.0/24}}
      - {path: sys/config/auditing/request-headers/x-request-id, data: {hmac: false}}
      - {path: sys/mounts/pki, data: {type: pki, config: {max_lease_ttl: 87600h}}}
      - {path: pki/root/generate/internal, data: {common_name: Shop, issuer_name: root, key_type: ec, ttl: 87600h}}
      - {path: pki/roles/web, data: {allowed_domains: shop.test, allow_subdomains: true, max_ttl: 72h}}
      - {path: sys/mounts/ssh, data: {type: ssh}}
      - {path: ssh/config/ca, data: {generate_signing_key: true, key_type: ed25519}}
      - {path: ssh/roles/ops, data: {key_type: ca, allow_user_certificates: true, allowed_users: ops, max_ttl: 8h}}
      - {path: sys/mounts/transit, data: {type: transit}}
      - {path: transit/keys/orders, data: {type: aes256-gcm96}}
      - {path: transit/keys/orders/config, data: {auto_rotate_period: 720h}}
      - {path: pki/config/urls, data: {ocsp_servers: ["https://shop.test/v1/pki/ocsp"]}}
      - {path: pki/roles/jobs, data: {allowed_domains: jobs.test, allow_subdomains: true, generate_lease: false}}
      - {path: sys/auth/cert, data: {type: cert}}
      - path: auth/cert/certs/web
        data:
          allowed_common_names: ["*.shop.test"]
          token_policies: [web]
          certificate: |
            -----BEGIN CERTIFICATE-----
            MIIBfDCCASGgAwIBAgIUdm5Dm0pYkfskJo32A0KYmc2AanEwCgYIKoZIzj0EAwIw
            EjEQMA4GA1UEAwwHQ2xpZW50czAgFw0yNjEyMzExODU2MjFaGA8yMTI2MTIwNzE4
            NTYyMVowEjEQMA4GA1UEAwwHQ2xpZW50czBZMBMGByqGSM49AgEGCCqGSM49AwEH
            A0IABKZc5ggivYO8OTGxSw7bfgXHEQxGS78OxXeN2xo2w/lz6/mHRUdTAInDopaP
            68akisJmrvaZbRJHZHOqhCalWUqjUzBRMB0GA1UdDgQWBBQw+U9QugbTGoWHIkHh
            1lE1CVyFKzAfBgNVHSMEGDAWgBQw+U9QugbTGoWHIkHh1lE1CVyFKzAPBgNVHRMB
            Af8EBTADAQH/MAoGCCqGSM49BAMCA0kAMEYCIQDPdvc7VEaNBMNQ/5kazdnBxIWX
            tqluC+LK6nzTzgTd/gIhANN24ki4OvRQzDW6O0zXWYoEbJkO5gPJb+fCwPxxD7OS
            -----END CERTIFICATE-----
      - {path: auth/token/roles/jobs, data: {token_type: batch, orphan: true, renewable: false}}
      - {path: auth/approle/role/jobs, data: {token_policies: [web], token_ttl: 5m, token_type: batch}}
      - {path: sys/auth/jobs, data: {type: userpass, config: {token_type: default-batch}}}
      - {path: auth/jobs/users/bob, data: {token_ttl: 1h}, create_only: {password: "{{ shop_password }}"}}
    holdfast_override: [closed_ports]
    holdfast_firewall: false
    holdfast_zone: east
    holdfast_active_zone: east
