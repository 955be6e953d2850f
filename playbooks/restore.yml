# SPDX-License-Identifier: GPL-3.0-or-later
---
# Replaces the cluster's data with that of holdfast_snapshot_file; in a workflow that names none, with what a job before has saved. For a
# snapshot of another cluster, give that cluster's unseal shares and root token (what its build kept) as holdfast_restore_shares_file: they
# are this cluster's from then on. They are tried on the snapshot before anything is sent. The present state is saved before every restore,
# in holdfast_snapshot_dir, unless holdfast_backup=false. Replaced keys are saved in holdfast_old_keys_dir. With holdfast_force and
# holdfast_leave_sealed no shares are needed, and all servers stay sealed.
#
# Servers of OpenBao and Vault act on other systems: with the snapshot of another cluster they revoke its leases and change its passwords in
# the real databases. That needs holdfast_take_over=true. It is right when that cluster is gone, or these servers reach no such system.
#
# Tokens are data, too: those that were made since the snapshot are gone with it. A restore after which the present one would be gone needs
# holdfast_force=true, and one that leaves no token here fails at its end.
#
# With holdfast_storage=postgresql the file is a dump of both tables. The present state is always saved first, every server is sealed while
# the tables are replaced, and a dump of another cluster goes only into a database that has none: build the servers after it.
- name: Refuse what cannot be restored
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

# From here on no other run on this machine changes the cluster.
- name: Restore a snapshot
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='wanted', lock=true) }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [vars/plan.yml]
  vars:
    _hf_backup_file: "{{ ((_hf_loaded if holdfast_plan.in_database else _hf_restored) | default({})).backup_file | default('', true) }}"
    _hf_old_keys_file: >-
      {{ holdfast_plan.old_keys }}/{{ _hf_backup_file | basename if _hf_backup_file and not holdfast_plan.resumed
      else now(utc=true, fmt='before-restore-%Y%m%dT%H%M%SZ') }}.keys.json
    _hf_allow_ephemeral: "{{ holdfast_allow_ephemeral | default('') | holdfast.raft.flag(false) }}"
  tasks:
    - name: Find a token that the cluster takes
      holdfast.raft.cluster_plan: &plan
        playbook: restore
        step: plan
      register: holdfast_plan
      run_once: true

    - name: Talk to the API, from the controller
      delegate_to: localhost
      become: false
      run_once: true
      vars:
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_become: false
      block:
        - name: Make the directory for the present state
          ansible.builtin.file:
            path: "{{ holdfast_plan.snapshots }}"
            state: directory
            mode: "0700"
          register: _hf_directory
          when:
            - holdfast_plan.backup or holdfast_plan.in_database
            - not holdfast_plan.snapshots is directory

        - name: Make the directory for the keys that others will take the place of
          ansible.builtin.file:
            path: "{{ holdfast_plan.old_keys }}"
            state: directory
            mode: "0700"
          when:
            - holdfast_plan.other_shares | length > 0
            - not holdfast_plan.old_keys is directory

        # Before anything is sent: where they cannot be read, they would be lost.
        - name: Read the keys that others will take the place of
          ansible.builtin.command:
            argv: "{{ holdfast_plan.api.shares_command + ['read'] }}"
          register: _hf_read_keys
          check_mode: false
          changed_when: false
          no_log: true
          when:
            - holdfast_plan.other_shares | length > 0
            - holdfast_plan.api.shares_command | length > 0

        - name: Say that another token is used
          ansible.builtin.debug:
            msg: >-
              the cluster does not know the token that was given (holdfast_token and the like), so the one is used that is kept with the unseal
              shares
          when: holdfast_plan.kept_token

        - name: Restore a snapshot by the API
          when: not holdfast_plan.in_database
          block:
            - name: Finish an interrupted restore's unsealing
              holdfast.raft.raft_unseal:
                shares_file: "{{ holdfast_plan.other_shares }}"
                wait_timeout: "{{ _hf_wait_timeout }}"
              when: holdfast_plan.unsealing

            - name: Restore
              holdfast.raft.raft_snapshot:
                token: "{{ holdfast_api.token or omit }}"
                token_file: "{{ holdfast_plan.other_shares if holdfast_plan.resumed else holdfast_plan.api.token_file }}"
                token_command: "{{ [] if holdfast_plan.resumed else holdfast_plan.api.token_command }}"
                path: "{{ holdfast_plan.restored_file }}"
                state: restored
                force: "{{ holdfast_plan.forced }}"
                leave_sealed: "{{ holdfast_leave_sealed | default('') | holdfast.raft.flag(false) }}"
                take_over: "{{ holdfast_take_over | default('') | holdfast.raft.flag(false) }}"
                backup: "{{ holdfast_plan.backup and not (ansible_check_mode and _hf_directory is changed) }}"
                backup_dir: "{{ holdfast_plan.snapshots }}"
                allow_ephemeral: "{{ _hf_allow_ephemeral }}"
                shares_file: "{{ holdfast_plan.other_shares }}"
                seal_key_file: "{{ holdfast_plan.seal_key if holdfast_plan.seal_key is file else omit }}"
                key_dirs: ["{{ holdfast_plan.old_keys }}", "{{ holdfast_plan.snapshots }}"]
                wait_timeout: "{{ holdfast_restore_timeout | default(600, true) | int }}"
              register: _hf_restored

        - name: Restore both tables of the database
          holdfast.raft.raft_dump:
            url: "{{ holdfast_plan.api.url }}"
            ca_cert: "{{ holdfast_plan.api.ca_cert if holdfast_plan.api.ca_cert is file else '' }}"
            shares_file: "{{ holdfast_plan.other_shares or holdfast_plan.api.shares_file }}"
            shares_command: "{{ [] if holdfast_plan.other_shares else holdfast_plan.api.shares_command }}"
            connection_url: "{{ _hf_database_url }}"
            table: "{{ _hf_database_table }}"
            path: "{{ holdfast_plan.restored_file }}"
            state: restored
            force: "{{ holdfast_plan.forced }}"
            backup_dir: "{{ omit if ansible_check_mode and _hf_directory is changed else holdfast_plan.snapshots }}"
            allow_ephemeral: "{{ _hf_allow_ephemeral }}"
            wait_timeout: "{{ holdfast_restore_timeout | default(600, true) | int }}"
          register: _hf_loaded
          when: holdfast_plan.in_database

        # It is copied as it is, so that one encrypted with Ansible Vault stays encrypted.
        - name: Save the key file that another one takes the place of
          ansible.builtin.copy:
            src: "{{ holdfast_plan.api.shares_file }}"
            dest: "{{ _hf_old_keys_file }}"
            decrypt: false
            mode: "0600"
          diff: false
          register: _hf_file_saved
          when:
            - holdfast_plan.replaces_keys
            - not ansible_check_mode

        - name: Save the program's keys that others take the place of
          ansible.builtin.copy:
            content: "{{ _hf_read_keys.stdout | string }}"
            dest: "{{ _hf_old_keys_file }}"
            mode: "0600"
          diff: false
          no_log: true
          register: _hf_keys_saved
          when:
            - _hf_read_keys is not skipped
            - not ansible_check_mode
            - _hf_read_keys.stdout | trim | length > 0
            - _hf_read_keys.stdout != lookup('ansible.builtin.file', holdfast_plan.other_shares)

        - name: Make the directory for the keys
          ansible.builtin.file:
            path: "{{ holdfast_plan.api.shares_file | dirname }}"
            state: directory
            mode: "0700"
          when:
            - holdfast_plan.other_shares | length > 0
            - holdfast_plan.api.shares_file | length > 0
            - not (holdfast_plan.api.shares_file | dirname) is directory

        - name: Keep the keys that are valid from now on, in the file
          ansible.builtin.copy:
            src: "{{ holdfast_plan.other_shares }}"
            dest: "{{ holdfast_plan.api.shares_file }}"
            decrypt: false
            follow: true
            mode: "0600"
          diff: false
          when:
            - holdfast_plan.other_shares | length > 0
            - holdfast_plan.api.shares_file | length > 0
            - not ansible_check_mode

        - name: Keep the keys that are valid from now on, with the program
          ansible.builtin.command:
            argv: "{{ holdfast_plan.api.shares_command + ['store'] }}"
            stdin: "{{ lookup('ansible.builtin.file', holdfast_plan.other_shares) | string }}"
          changed_when: true
          no_log: true
          when:
            - holdfast_plan.other_shares | length > 0
            - holdfast_plan.api.shares_command | length > 0
            - not ansible_check_mode

        - name: Show where the state before the restore was saved
          ansible.builtin.debug:
            msg: "the state before the restore is in {{ _hf_backup_file }}"
          when: _hf_backup_file | length > 0

        - name: Show where the keys are that open it
          ansible.builtin.debug:
            msg: >-
              the unseal shares and the token that were kept here before (mode 0600) are in {{ _hf_saved_in }}.
              To go back, give this file as holdfast_restore_shares_file; remove it when you will not
          when: _hf_saved_in | length > 0
          vars:
            _hf_saved_in: "{{ _hf_file_saved.dest | default('') or _hf_keys_saved.dest | default('') }}"

    - name: Find a token that the restored data know
      holdfast.raft.cluster_plan: *plan
      register: holdfast_plan
      run_once: true

    - name: Say that the token of this run is gone
      ansible.builtin.debug:
        msg: >-
          WARNING: the restored data do not know the token that was given (holdfast_token and the like). From here on the one is used that is
          kept with the unseal shares; make another one, and put it where the old one came from (in AWX, the credential of the type
          holdfast cluster)
      run_once: true
      when: holdfast_plan.replaced_token

    - name: Say what to do with a database that no server uses yet
      ansible.builtin.debug:
        msg: The database holds the restored data, and no server uses it yet. Build the cluster next, with the playbook holdfast.raft.build.
      run_once: true
      when:
        - not ansible_check_mode
        - _hf_loaded.unsealed is defined
        - _hf_loaded.unsealed | length == 0

    - name: Show the cluster
      ansible.builtin.import_tasks: tasks/show.yml

    - name: Say that retired keys are valid again
      ansible.builtin.debug:
        msg: >-
          WARNING: the snapshot is from before a rekey, so the keys that were retired then are valid again. To retire them, run the playbook
          holdfast.raft.rekey
      run_once: true
      when:
        - not ansible_check_mode
        - _hf_restored.retired_keys | default(false)

    - name: Fail when nobody here has a token any more
      ansible.builtin.assert:
        that: not holdfast_plan.lost_token
        fail_msg: >-
          The data are restored, and they know no token that is here: those that were made since the snapshot are gone. Give an older one with
          holdfast_token_file, also to go back{{ ' (to ' ~ _hf_backup_file ~ ')' if _hf_backup_file else '' }}. If there is none, see "The root
          token" in docs/tokens-and-policies.md
        quiet: true
      run_once: true
