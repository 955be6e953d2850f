# SPDX-License-Identifier: GPL-3.0-or-later
---
repository: "{{ inventory_dir | holdfast.raft.repository }}"
holdfast_cluster_name: production
holdfast_home: "{{ repository }}/clusters/production"
# A job that changes the version saves a snapshot for the rollback, in a directory that outlasts the job.
holdfast_snapshot_dir: "{{ lookup('ansible.builtin.env', 'SNAPSHOT_DIR') }}"
holdfast_persistent_paths: "{{ lookup('ansible.builtin.env', 'SNAPSHOT_DIR') }}"

# For GitLab. Put in your server and the ID of your project.
ci_issuer: {oidc_discovery_url: "https://gitlab.example"}
ci_project_claim: project_id
ci_any_branch: {project_id: "22"}
ci_main_branch:
  project_id: "22"
  ref_type: branch
  ref: main
  ref_protected: "true"
  pipeline_source: [push, schedule, web]  # A merge request from a fork's main has none of these.

# For GitHub. Put in the ID of your repository, because its name can pass to another one.
# ci_issuer: {oidc_discovery_url: "https://token.actions.githubusercontent.com"}
# ci_project_claim: repository_id
# ci_any_branch: {repository_id: "74"}
# ci_main_branch: {repository_id: "74", ref: refs/heads/main, environment: production, event_name: [push, schedule]}

holdfast_config:
  # The logins of the jobs
  - {path: sys/auth/ci, data: {type: jwt}}
  - {path: auth/ci/config, data: "{{ ci_issuer }}"}
  - path: sys/policies/acl/ci-read
    data: {policy: "{{ lookup('ansible.builtin.file', repository ~ '/policies/ci-read.hcl') }}"}
  - path: sys/policies/acl/ci-drift
    data: {policy: "{{ lookup('ansible.builtin.file', repository ~ '/policies/ci-drift.hcl') }}"}
  - path: sys/policies/acl/ci-write
    data: {policy: "{{ lookup('ansible.builtin.file', repository ~ '/policies/ci-write.hcl') }}"}
  - path: auth/ci/role/check
    data:
      role_type: jwt
      user_claim: "{{ ci_project_claim }}"  # All branches share one entity, which is not that of the jobs below.
      bound_audiences: [production]
      bound_claims: "{{ ci_any_branch }}"
      token_policies: [ci-read, holdfast-status]
      token_ttl: 10m
      token_max_ttl: 1h
  - path: auth/ci/role/nightly
    data:
      role_type: jwt
      user_claim: sub
      bound_audiences: [production]
      bound_claims: "{{ ci_main_branch }}"
      token_policies: [ci-read, ci-drift, holdfast-status]
      token_ttl: 10m
      token_max_ttl: 1h
  - path: auth/ci/role/apply
    data:
      role_type: jwt
      user_claim: sub
      bound_audiences: [production]
      bound_claims: "{{ ci_main_branch }}"
      token_policies: [ci-read, ci-drift, ci-write, holdfast-members, holdfast-upgrade]
      token_ttl: 10m
      token_max_ttl: 4h

  # The administrator's login of ci/emergency.py
  - {path: sys/auth/approle, data: {type: approle}}
  - path: sys/policies/acl/emergency
    data:
      policy: |
        path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }
  - {path: auth/approle/role/emergency, data: {token_policies: [emergency], token_ttl: 1h, token_max_ttl: 8h}}

  # What applications.yml needs
  - {path: sys/mounts/apps, data: {type: kv-v2}}
  - path: sys/policies/acl/web
    data:
      policy: |
        path "apps/data/web/*" { capabilities = ["read"] }
  - {path: auth/approle/role/web, data: {token_policies: [web], token_ttl: 1h, secret_id_ttl: 720h}}
  - {path: sys/mounts/pki, data: {type: pki, config: {max_lease_ttl: 87600h}}}
  - {path: pki/root/generate/internal, data: {common_name: Applications, issuer_name: applications, ttl: 87600h}}
  - {path: pki/roles/web, data: {allowed_domains: [example], allow_subdomains: true, ttl: 720h, max_ttl: 720h}}
