# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the cluster's data with the snapshot holdfast_snapshot_file. In an AWX workflow, the default is the file that
# an earlier job saved. With holdfast_restore_from, the snapshot comes from the target of holdfast_snapshot_schedule
# instead.
# The current state is saved first in holdfast_snapshot_dir, unless holdfast_backup=false.
# To get single secrets back and keep all later writes, use the playbook recover_secrets instead.
#
# For a snapshot with other keys, give its key file as holdfast_restore_shares_file. These keys are tried on the
# snapshot before anything is sent, and they become the cluster's keys. The replaced keys are saved in
# holdfast_old_keys_dir. With holdfast_override=missing_keys and holdfast_leave_sealed, no keys are needed and all
# servers stay sealed.
#
# OpenBao and Vault act on other systems: after restoring another cluster's snapshot, they revoke its leases and rotate
# its passwords in the real databases. That needs holdfast_take_over=true, which is safe if that cluster is gone or
# these servers can reach neither it nor those systems.
#
# Another product's snapshot is converted with holdfast_convert=true, or with the names in holdfast_leave_behind.
#
# The snapshot's mounts move to the versions of the plugins that the servers have. If they have none for a mount, the
# restore needs holdfast_override=missing_plugins.
#
# OpenBao's standbys are resealed or restarted afterwards. If that is impossible, the run fails at its end.
#
# A restore also removes all tokens that were created after the snapshot. The run then asks holdfast_token_command
# again, or stops with the command to run after a new login. A token that is from no login needs
# holdfast_override=newer_token.
#
# With holdfast_storage=postgresql, the file is a dump of both tables. The current state is always saved first, and
# every server is sealed while the tables are replaced. Another cluster's dump can only go into an empty database; build
# the servers afterwards.
#
# Decisions: plugins/plugin_utils/_features/restore/, starting with playbooks.py
# Keys of holdfast_plan: plan.py there, and the types that it extends
- name: Check the restore
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true)) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the inventory
      holdfast.raft.cluster_plan:
        playbook: restore
      register: holdfast_plan
      run_once: true

- name: Restore a snapshot
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  vars:
    _hf_restore_failed: "{{ _hf_restored.msg is defined }}"
    # It has failed after a server accepted the snapshot's keys. Only those are valid now, so they must be stored.
    _hf_failed_with_new_keys: "{{ _hf_restored.opened is defined }}"
  tasks:
    - name: Find a token that the cluster accepts
      holdfast.raft.cluster_plan:
        playbook: restore
        step: plan
      register: holdfast_plan

    - name: Fetch the snapshot from the target of the schedule
      ansible.builtin.import_tasks: tasks/restore/fetch.yml
      when: holdfast_plan.source.snapshot | length > 0

    - name: Prepare the controller
      ansible.builtin.import_tasks: tasks/restore/prepare.yml

    - name: Name the backup, and look for an unfinished restore
      holdfast.raft.cluster_plan:
        playbook: restore
        step: begin_restore
      register: _hf_begun

    - name: Show where the state before the restore will be saved
      ansible.builtin.debug:
        msg: "{{ _hf_begun.summary }}"
      when: _hf_begun.summary | length > 0

    - name: Finish the unsealing of an interrupted restore
      holdfast.raft.raft_unseal:
        shares_file: "{{ holdfast_plan.other_shares }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      when:
        - not holdfast_plan.in_database
        - holdfast_plan.unsealing

    - name: Check that the standbys can load the restored data
      ansible.builtin.include_tasks: tasks/restore/check_standbys.yml
      run_once: false
      when: holdfast_plan.checks_standbys

    - name: Send the snapshot or the dump
      block:
        # Ansible shows a task's warnings only at its end, and never if it is interrupted.
        - name: Warn of what the restore will undo, and of the servers that will miss it
          holdfast.raft.raft_snapshot: &restore
            token: "{{ holdfast_api.token or omit }}"
            token_file: "{{ holdfast_plan.restore_token.token_file }}"
            token_command: "{{ holdfast_plan.restore_token.token_command }}"
            path: "{{ _hf_fetched.path | default(holdfast_plan.restored_file) }}"
            state: restored
            force: "{{ holdfast_plan.allows_other_keys }}"
            allow_newer_token: "{{ holdfast_plan.allows_newer_token }}"
            allow_missing_plugins: "{{ 'missing_plugins' in holdfast_plan.overrides }}"
            allow_older_version: "{{ 'older_version' in holdfast_plan.overrides }}"
            confirms_mounts_later: true  # A mount that lacks its plugin fails the run at its end.
            new_login: "{{ holdfast_plan.new_login | default('nobody') }}"
            leave_sealed: "{{ holdfast_leave_sealed | default('') | holdfast.raft.flag(false) }}"
            take_over: "{{ _hf_take_over }}"
            convert: "{{ holdfast_convert | default('') | holdfast.raft.flag(false) }}"
            leave_behind: "{{ holdfast_leave_behind | default([], true) | holdfast.raft.names }}"
            seal: "{{ holdfast_seal | default(omit, true) }}"
            backup: "{{ holdfast_plan.backup }}"
            backup_dir: "{{ holdfast_plan.snapshots }}"
            backup_name: "{{ _hf_begun.backup_name }}"
            first_backup: "{{ _hf_begun.first_backup }}"
            keys_were_stored: "{{ _hf_has_temporary_keys }}"
            sets_roles_later: true  # If the restore removes this token, the snapshot's own is used below.
            allow_ephemeral: "{{ _hf_allow_ephemeral }}"
            shares_file: "{{ holdfast_plan.other_shares }}"
            seal_key_file: "{{ holdfast_plan.stored_seal_key or omit }}"
            # As a string, it is masked as a whole. Ansible would mask each value of a list, even in the messages.
            audit_devices: "{{ omit if holdfast_plan.service else holdfast_audit | default([], true) | to_json }}"
            cluster_shares_file: "{{ holdfast_plan.api.shares_file or omit }}"
            reseal_standbys: false  # That follows once the snapshot's keys are stored.
            key_dirs: ["{{ holdfast_plan.old_keys }}", "{{ holdfast_plan.snapshots }}"]
            wait_timeout: "{{ _hf_restore_timeout }}"
          check_mode: true
          diff: false
          changed_when: false
          failed_when: false  # The next task makes the same checks.
          when:
            - not holdfast_plan.in_database
            - not ansible_check_mode
            - not _hf_has_temporary_keys  # The empty cluster of a rebuild has nothing to lose.

        - name: Restore
          holdfast.raft.raft_snapshot: *restore
          register: _hf_restored
          # The tasks below report a failure after the upload.
          failed_when: _hf_restored is failed and _hf_restored is not changed
          when: not holdfast_plan.in_database

        - name: Fail, unless there are new keys to store first
          ansible.builtin.include_tasks: tasks/fail.yml
          run_once: false
          vars:
            _hf_error: "{{ _hf_restored.msg }}"
          when:
            - _hf_restore_failed
            - not _hf_failed_with_new_keys

        - name: Warn of what the restore of the tables will undo
          holdfast.raft.raft_dump: &restore_tables
            url: "{{ holdfast_plan.api.url }}"
            ca_cert: "{{ holdfast_plan.dump_api.ca_cert }}"
            shares_file: "{{ holdfast_plan.dump_api.shares_file }}"
            shares_command: "{{ holdfast_plan.dump_api.shares_command }}"
            connection_url: "{{ _hf_database_url }}"
            table: "{{ _hf_database_table }}"
            path: "{{ holdfast_plan.restored_file }}"
            state: restored
            force: "{{ holdfast_plan.allows_newer_token }}"
            backup_dir: "{{ holdfast_plan.dump_backup_dir or omit }}"
            backup_name: "{{ _hf_begun.backup_name }}"
            allow_ephemeral: "{{ _hf_allow_ephemeral }}"
            wait_timeout: "{{ _hf_restore_timeout }}"
          check_mode: true
          diff: false
          changed_when: false
          failed_when: false  # The next task makes the same checks.
          when:
            - holdfast_plan.in_database
            - not ansible_check_mode

        - name: Restore both tables of the database
          holdfast.raft.raft_dump: *restore_tables
          register: _hf_loaded
          when: holdfast_plan.in_database
      always:
        - name: Forget an attempt that has changed nothing
          holdfast.raft.cluster_plan:
            playbook: restore
            step: forget_attempt
            result:
              backup_name: "{{ _hf_begun.backup_name }}"
              was_unfinished: "{{ _hf_begun.was_unfinished }}"
          when: "[_hf_restored, _hf_loaded | default({})] | select('failed') | reject('changed') | list | length > 0"

    - name: Read the outcome
      holdfast.raft.cluster_plan:
        playbook: restore
        step: report_restore
        result: "{{ _hf_loaded if holdfast_plan.in_database else _hf_restored }}"
      register: _hf_outcome

    - name: Show where the state before the restore was saved
      ansible.builtin.debug:
        msg: "{{ _hf_outcome.summary }}"
      when: _hf_outcome.backup_file | length > 0

    - name: Replace the stored keys with those of the snapshot
      ansible.builtin.import_tasks: tasks/restore/replace_keys.yml
      when:
        - holdfast_plan.other_shares | length > 0
        - not ansible_check_mode

    - name: Plan the repair of followers that were left behind, or fail
      # If imported, its skipped result would replace the plan.
      ansible.builtin.include_tasks: tasks/restore/plan_repair.yml
      run_once: false
      when: _hf_failed_with_new_keys

- name: Repair the followers that were left behind
  ansible.builtin.import_playbook: steps/rejoin.yml

- name: Check the restored cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Show what the conversion has moved
      ansible.builtin.debug:
        msg: "{{ _hf_restored.conversion }}"
      when: _hf_restored.conversion | default([]) | length > 0

    - name: Warn that another product's settings were not compared
      ansible.builtin.debug:
        msg: "{{ _hf_warning | holdfast.raft.warning }}"
      when: _hf_restored.other_product | default(false)
      vars:
        _hf_warning: >-
          the snapshot is from another product, and restore does not compare its settings with the original.
          Settings can be dropped or read differently without a message, such as a limit on a login or the schedule of a
          password rotation. If the old cluster still runs, use the playbook holdfast.raft.migrate instead, which checks
          this first

    - name: Find a token that the restored cluster accepts
      holdfast.raft.cluster_plan:
        playbook: restore
        step: plan_report
        result:
          stale_standbys: "{{ _hf_restored.stale_standbys | default([]) }}"
      register: holdfast_plan

    - name: Keep the history of the snapshots, or start a new one for another cluster's data
      holdfast.raft.cluster_plan:
        playbook: restore
        step: keep_history
        result: "{{ _hf_begun.history }}"
      register: _hf_kept

    # The restore keeps the roles itself, unless it has removed its own token or left followers behind.
    - name: Give the members the roles that the restore could not set
      holdfast.raft.raft_peer:
        node_ids: "{{ _hf_restored.unset_roles.voter }}"
        non_voters: "{{ _hf_restored.unset_roles.non_voter }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      register: _hf_roles
      failed_when: false  # The data is restored, and the remaining tasks must run.
      when: _hf_restored.unset_roles | default({}) | length > 0

    - name: Warn that the members have the snapshot's roles
      ansible.builtin.debug:
        msg: "{{ _hf_warning | holdfast.raft.warning }}"
      when: _hf_roles_failed
      vars:
        _hf_warning: >-
          the snapshot has other non-voters than this cluster. Run the playbook status, because the roles were
          not set: {{ _hf_roles.msg }}
        _hf_roles_failed: "{{ _hf_roles.msg is defined }}"

- name: Load the restored data on the standbys
  ansible.builtin.import_playbook: steps/reload_standbys.yml

- name: Inspect the restored cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  run_once: true
  vars_files: [vars/plan.yml]
  tasks:
    - name: Report the result
      ansible.builtin.import_tasks: tasks/restore/report.yml

# The restored data may lack the jobs' tokens, and may need other keys than the newest stored snapshot.
- name: Store a snapshot of the restored cluster
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='scheduled') }}"
  strategy: linear
  gather_facts: false
  ignore_unreachable: true  # The report names such a host.
  vars_files: [vars/plan.yml]
  tasks:
    - name: Run the snapshot job, and leave a failure to the end of the run
      block:
        - name: Run the snapshot job
          ansible.builtin.import_tasks: tasks/schedule.yml
          vars:
            _hf_snapshot_now: true
            _hf_history: "{{ _hf_kept.history }}"
      rescue:
        - name: Fail now, if the closing check belongs to another playbook
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.msg | default('see the error above') }}"
          when: not _hf_has_closing_check

- name: Check the standbys
  ansible.builtin.import_playbook: steps/check_standbys.yml

- name: Check the result
  ansible.builtin.import_playbook: steps/check_result.yml
  vars:
    _hf_closing_warnings: "{{ _hf_begun.choice_warnings | default([]) }}"
