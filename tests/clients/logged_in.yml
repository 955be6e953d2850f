# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Each module and each lookup logs in by itself
  module_defaults:
    group/community.hashi_vault.vault:
      auth_method: "{{ method.login.auth_method }}"
      role_id: "{{ method.login.role_id | default(omit) }}"
      secret_id: "{{ method.login.secret_id | default(omit) }}"
      username: "{{ method.login.username | default(omit) }}"
      password: "{{ method.login.password | default(omit) }}"
  vars:
    key: "{{ team }}/by-{{ method.login.auth_method }}"
  block:
    - name: Log in
      community.hashi_vault.vault_login:
      register: login

    - name: Get a certificate
      community.hashi_vault.vault_pki_generate_certificate:
        engine_mount_point: "{{ team }}"
        role_name: web
        common_name: www.example.com
        alt_names: [a.example.com, b.example.com]
        ip_sans: [192.0.2.1]
        ttl: 1h
      register: issued

    - name: It comes with its key
      ansible.builtin.assert:
        that:
          - "'BEGIN CERTIFICATE' in issued.data.data.certificate"
          - "'PRIVATE KEY' in issued.data.data.private_key"
          - issued.data.warnings is none

    - name: Write a secret
      community.hashi_vault.vault_kv2_write:
        path: "{{ key }}"
        data: {a: b}
        cas: 0
      register: written

    - name: Read a secret
      community.hashi_vault.vault_kv2_get:
        path: "{{ team }}/db"
      register: read

    - name: List the secrets
      community.hashi_vault.vault_list:
        path: secret/metadata/{{ team }}
      register: listed

    - name: Delete a secret
      community.hashi_vault.vault_kv2_delete:
        path: "{{ key }}"

    - name: Make a wrapped token
      community.hashi_vault.vault_token_create:
        ttl: 5m
        wrap_ttl: 2m
      register: child

    - name: Read a secret of others
      community.hashi_vault.vault_kv2_get:
        path: app
      register: foreign
      ignore_errors: true

    - name: Use the lookups
      ansible.builtin.set_fact:
        looked_up:
          login: "{{ lookup('community.hashi_vault.vault_login', **method.login) }}"
          hashi_vault: >-
            {{ lookup('community.hashi_vault.hashi_vault', 'secret/data/' ~ team ~ '/db:password', **method.login) }}
          kv2: "{{ lookup('community.hashi_vault.vault_kv2_get', team ~ '/db', **method.login) }}"
          read: "{{ lookup('community.hashi_vault.vault_read', 'secret/metadata/' ~ key, **method.login) }}"
          list: "{{ lookup('community.hashi_vault.vault_list', 'secret/metadata/' ~ team, **method.login) }}"
          token: "{{ lookup('community.hashi_vault.vault_token_create', ttl='5m', wrap_ttl='3m', **method.login) }}"
          wrap: >-
            {{ lookup('community.hashi_vault.vault_write', 'sys/wrapping/wrap', data={'a': 'b'}, wrap_ttl='1m',
            **method.login) }}

    - name: Unwrap what is wrapped
      community.hashi_vault.vault_write:
        path: sys/wrapping/unwrap
        data: {token: "{{ item.wrap_info.token }}"}
      loop: ["{{ child.login }}", "{{ looked_up.token }}", "{{ looked_up.wrap }}"]
      register: opened

    - name: Log in with something wrong
      community.hashi_vault.vault_login:
        secret_id: "{{ method.wrong.secret_id | default(omit) }}"
        password: "{{ method.wrong.password | default(omit) }}"
      register: wrong
      ignore_errors: true

    - name: All is as expected
      ansible.builtin.assert:
        that:
          - login.login.auth.lease_duration == method.ttl
          - login.login.auth.policies | length == 2
          - method.refusal in wrong.msg
          - "'Permission Denied' in foreign.msg"
          - written is changed
          - "read.secret == {'password': 'planted'}"
          - key | basename in listed.data.data['keys']
          - child.login.auth is none and child.login.wrap_info.ttl == 120
          - looked_up.login.auth.policies == ['default', team]
          - looked_up.hashi_vault == 'planted'
          - looked_up.kv2.secret == read.secret
          - looked_up.read.data.versions['1'].deletion_time != ''
          - looked_up.list.data == listed.data.data
          - looked_up.token.wrap_info.ttl == 180
          - opened.results[0].data.auth.accessor == child.login.wrap_info.wrapped_accessor
          - opened.results[1].data.auth.lease_duration == 300
          - "opened.results[2].data.data == {'a': 'b'}"
          - lookup('community.hashi_vault.vault_kv2_get', team ~ '/db', token=token).secret == read.secret
      vars:
        token: "{{ login | community.hashi_vault.vault_login_token }}"
