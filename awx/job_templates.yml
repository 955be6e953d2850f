# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/awx_jobs.py.
---
# In the form of infra.aap_configuration (controller_templates); the keys are options of awx.awx.job_template.
# A job is never sliced, since it reads the whole cluster.
# AWX keeps apart only the jobs of one template (allow_simultaneous).
controller_templates:
  - name: holdfast - build
    description: Build the cluster of the inventory, or bring it to the state that the inventory
      describes.
    playbook: build.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/build.json'') | from_json }}'
  - name: holdfast - plan
    description: Show what a build would change, without changing it.
    playbook: build.yml
    project: holdfast
    inventory: holdfast
    job_type: check
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/build.json'') | from_json }}'
  - name: holdfast - configure
    description: Apply the mounts, policies, roles and users of holdfast_config.
    playbook: apply_config.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/configure.json'') | from_json
      }}'
  - name: holdfast - unseal
    description: Unseal the servers that a reboot has left sealed.
    playbook: unseal.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1500
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/unseal.json'') | from_json }}'
  - name: holdfast - grow
    description: Let the new hosts of the inventory join.
    playbook: grow.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/grow.json'') | from_json }}'
  - name: holdfast - shrink
    description: Remove servers, including the leader if necessary, one safe step at a time.
    playbook: shrink.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/shrink.json'') | from_json }}'
  - name: holdfast - rolling restart
    description: Restart all servers, or reboot their hosts, one by one and the leader last.
    playbook: rolling_restart.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 7200
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/rolling_restart.json'') | from_json
      }}'
  - name: holdfast - upgrade
    description: Save a snapshot, and bring all servers to the version of the collection, one
      by one.
    playbook: upgrade.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 3600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/upgrade.json'') | from_json
      }}'
  - name: holdfast - snapshot
    description: Save a snapshot.
    playbook: snapshot.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/snapshot.json'') | from_json
      }}'
  - name: holdfast - snapshot schedule
    description: Install the timers of holdfast_snapshot_schedule, and replace their tokens
      if necessary.
    playbook: snapshot_schedule.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/snapshot_schedule.json'') |
      from_json }}'
  - name: holdfast - drill
    description: Restore the newest snapshot in a sandbox, read every secret, and rehearse a
      pending upgrade.
    playbook: drill.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 3600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/drill.json'') | from_json }}'
  - name: holdfast - recover secrets
    description: Copy deleted secrets, KV mounts or policies from a snapshot into the running
      cluster.
    playbook: recover_secrets.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 7200
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/recover_secrets.json'') | from_json
      }}'
  - name: holdfast - compare secrets
    description: Show what recover secrets would copy, without changing anything.
    playbook: recover_secrets.yml
    project: holdfast
    inventory: holdfast
    job_type: check
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 7200
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/recover_secrets.json'') | from_json
      }}'
  - name: holdfast - restore
    description: Replace the cluster's data with that of a snapshot.
    playbook: restore.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 3600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/restore.json'') | from_json
      }}'
  - name: holdfast - rebuild
    description: Rebuild a lost cluster on empty hosts, from its saved keys and a snapshot.
    playbook: rebuild.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 7200
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/rebuild.json'') | from_json
      }}'
  - name: holdfast - recover quorum
    description: Recover from quorum loss with the data of one surviving server.
    playbook: recover_quorum.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 3600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/recover_quorum.json'') | from_json
      }}'
  - name: holdfast - recovery plan
    description: Show the survivors of a quorum loss, without changing anything.
    playbook: recover_quorum.yml
    project: holdfast
    inventory: holdfast
    job_type: check
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/recover_quorum.json'') | from_json
      }}'
  - name: holdfast - migrate
    description: Move another cluster's data into this empty one, and stop the other cluster.
    playbook: migrate.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 7200
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/migrate.json'') | from_json
      }}'
  - name: holdfast - migration plan
    description: Show what a migration would move, without changing anything.
    playbook: migrate.yml
    project: holdfast
    inventory: holdfast
    job_type: check
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/migrate.json'') | from_json
      }}'
  - name: holdfast - adopt
    description: Write the inventory of servers that another tool has installed, take them over,
      or give them back.
    playbook: adopt.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 3600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/adopt.json'') | from_json }}'
  - name: holdfast - adoption plan
    description: Show the settings that an adoption would change, without changing anything.
    playbook: adopt.yml
    project: holdfast
    inventory: holdfast
    job_type: check
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/adopt.json'') | from_json }}'
  - name: holdfast - seal
    description: Seal all servers at once, after a break-in. Nobody can read their data until
      they are unsealed.
    playbook: seal.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 600
    survey_enabled: false
    survey_spec: {}
  - name: holdfast - rekey
    description: Replace the unseal keys and the data key, for example after a key holder has
      left.
    playbook: rekey.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/rekey.json'') | from_json }}'
  - name: holdfast - renew certificates
    description: Renew the certificates that expire soon, and change nothing else.
    playbook: renew_certificates.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/renew_certificates.json'') |
      from_json }}'
  - name: holdfast - rotate certificates
    description: Replace all TLS keys and certificates, or take one step of replacing their
      CA. Also applies pending changes to the servers.
    playbook: rotate_certificates.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/rotate_certificates.json'')
      | from_json }}'
  - name: holdfast - policies
    description: Write an ACL policy for each kind of job, so that jobs need no root token.
    playbook: policies.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/policies.json'') | from_json
      }}'
  - name: holdfast - export config
    description: Write the cluster's mounts, policies, roles and groups to a file, as holdfast_config.
    playbook: export_config.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 600
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/export_config.json'') | from_json
      }}'
  - name: holdfast - decommission
    description: Save a last snapshot with its keys, and remove the cluster permanently.
    playbook: decommission.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: false
    timeout: 1800
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/decommission.json'') | from_json
      }}'
  - name: holdfast - status
    description: Show the cluster.
    playbook: status.yml
    project: holdfast
    inventory: holdfast
    job_type: run
    credentials:
      - holdfast hosts
      - holdfast cluster
    become_enabled: false
    diff_mode: true
    verbosity: 0
    allow_simultaneous: false
    job_slice_count: 1
    ask_limit_on_launch: true
    timeout: 600
    survey_enabled: false
    survey_spec: {}
