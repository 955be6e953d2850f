# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Apply holdfast_config
  holdfast.raft.api_objects:
    namespace: ""
    objects: "{{ holdfast_config | default([], true) }}"
    prune: "{{ holdfast_config_prune | default([], true) | holdfast.raft.names }}"
    resend: "{{ holdfast_config_resend_only | default([], true) | holdfast.raft.names }}"
    resend_write_only: "{{ holdfast_config_resend | default('') | holdfast.raft.flag(false) }}"
    # The confirmation of a rebuild or a switchover does not cover the removal of a mount.
    allow_unmount: >-
      {{ holdfast_confirm | default('', true) | string == holdfast_plan.name
         and not (_hf_rebuilt | default(false) or holdfast_plan.switchover | default('') | length > 0) }}
    show_drift: "{{ holdfast_config_show_drift | default('') | holdfast.raft.flag(false) }}"
    drift_ignore: "{{ holdfast_config_drift_ignore | default([], true) | holdfast.raft.names }}"
    show_policies: "{{ holdfast_config_show_policies | default('') | holdfast.raft.flag(false) }}"
    wait_timeout: "{{ _hf_wait_timeout }}"
  register: _hf_configured
  # A snapshot may be older than the hashes of secrets. The report of a rebuild then warns.
  failed_when: >-
    _hf_configured is failed
    and not (_hf_rebuilt | default(false) and _hf_configured.secrets_refused | default(false))
  run_once: true

- name: Show what was configured
  ansible.builtin.debug:
    msg: "{{ _hf_configured.summary | default(_hf_configured.msg) }}"
  run_once: true
