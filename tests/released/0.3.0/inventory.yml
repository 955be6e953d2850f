# SPDX-License-Identifier: GPL-3.0-or-later
---
# An inventory for version 0.3.0. The check adds the hosts.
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
    holdfast_config:
      - {path: sys/mounts/apps, data: {type: kv-v2, description: Secrets of applications}}
      - {path: apps/config, data: {max_versions: 20}}
      - {path: apps/data/web, write_only: {data: {password: "{{ shop_password }}"}}}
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
      - path: auth/kubernetes/role/web
        data: {bound_service_account_names: web, bound_service_account_namespaces: shop, audience: shop, policies: web}
      # This version accepted these limits, although they have no effect.
      - {path: sys/mounts/team, data: {type: kv, options: {version: 2, max_versions: 20}}}
      - {path: sys/mounts/legacy, data: {type: kv, options: {version: 1, default_lease_ttl: 1h}}}
      - {path: team/data/settings, data: {data: {colour: blue}, options: {max_versions: 3}}}
      - {path: auth/approle/role/batch, data: {token_policies: [web], max_ttl: "0"}}
