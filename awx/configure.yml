# SPDX-License-Identifier: GPL-3.0-or-later
---
# Sets up this directory's jobs in AWX or Automation Controller. README.md describes the variables.
# It needs the collection awx.awx, and CONTROLLER_HOST with CONTROLLER_OAUTH_TOKEN (or user name and password) in the
# environment.
#
#   ansible-playbook configure.yml -e @settings.yml
#
# All names begin with the same prefix, which includes the organization, because awx.awx finds many objects by their
# names alone.
- name: Configure AWX
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [credential_types.yml, job_templates.yml, workflows.yml]
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_become: false
    organization: "{{ holdfast_awx_organization | default('Default', true) }}"
    called: >-
      {{ holdfast_awx_name | default('holdfast' ~ ('' if organization == 'Default' else ' ' ~ organization), true) }}
    token: "{{ holdfast_awx_token | default('', true) }}"
    ca: "{{ lookup('ansible.builtin.file', holdfast_awx_ca) if holdfast_awx_ca | default('', true) else '' }}"
    image: "{{ holdfast_awx_image | default('', true) }}"
    claim: "{{ holdfast_awx_volume_claim | default('', true) }}"
    fs_group: "{{ '' if holdfast_awx_fs_group | default(none) is none else holdfast_awx_fs_group }}"
    repository_credential: "{{ holdfast_awx_repository_credential | default('', true) }}"
    registry_credential: "{{ holdfast_awx_registry_credential | default('', true) }}"
    named_group: "{{ holdfast_awx_instance_group | default('', true) }}"
    instance_group: "{{ called if claim else named_group }}"
    # A list that is given with -e name=value arrives as a string with commas.
    notify_given: "{{ holdfast_awx_notify | default([], true) }}"
    notifications: "{{ notify_given.split(',') if notify_given is string else [notify_given] | flatten }}"
    on_failure: "{{ notifications if holdfast_awx_notify is defined else omit }}"
    credentials_given: "{{ holdfast_awx_credentials | default([], true) }}"
    further_credentials: "{{ credentials_given.split(',') if credentials_given is string else credentials_given }}"
    # The schedules that do not suit every cluster, by their job template.
    scheduled:
      holdfast - drill: "{{ holdfast_awx_drill | default(true) }}"
  tasks:
    - name: Require the repository
      ansible.builtin.assert:
        that: holdfast_awx_repository | default('', true) | length > 0
        fail_msg: Give the repository with the content of this directory, with -e holdfast_awx_repository=https://…;
          nothing was changed
        quiet: true

    # AWX replaces what a credential holds as a whole, and shows no token that could be sent again.
    - name: Refuse half a credential
      ansible.builtin.assert:
        that: (holdfast_awx_ca is defined) if token else (not ca)
        fail_msg: Give holdfast_awx_token and holdfast_awx_ca (empty when the system's CAs do) together, or neither;
          nothing was changed
        quiet: true

    - name: Refuse two places for the jobs
      ansible.builtin.assert:
        that: not (claim and named_group)
        fail_msg: Set only one of holdfast_awx_volume_claim and holdfast_awx_instance_group; nothing was changed
        quiet: true

    - name: Check the volume's group
      ansible.builtin.assert:
        that:
          - claim is truthy
          - fs_group | string is match('(auto|[0-9]+)$')
          - fs_group | int < 2 ** 31
        fail_msg: Set holdfast_awx_fs_group to a group ID or to auto, and only with holdfast_awx_volume_claim; nothing
          was changed
        quiet: true
      when: fs_group != ''

    - name: Require the image for a registry's credential
      ansible.builtin.assert:
        that: image is truthy
        fail_msg: holdfast_awx_registry_credential needs holdfast_awx_image. Set both; nothing was changed
        quiet: true
      when: registry_credential is truthy

    - name: Check the switches of the schedules
      ansible.builtin.assert:
        that: scheduled.values() | map('string') | map('lower') | difference(['true', 'false', 'yes', 'no']) | length ==
          0
        fail_msg: Set holdfast_awx_drill to true or false; nothing was changed
        quiet: true

    - name: Read the existing objects
      ansible.builtin.import_tasks: tasks/read.yml
      vars:
        requests:
          credentials: {path: credentials}
          notification_templates: {path: notification_templates}
          instance_groups: {path: instance_groups}
          execution_environments: {path: execution_environments, filter: {name: "{{ called }}"}}
          inventories: {path: inventories, filter: {name: "{{ called }}"}}
          job_templates: {path: job_templates, filter: {name__startswith: "{{ called }} - "}}

    - name: Require the objects that you create yourself
      ansible.builtin.assert:
        that: matches | int == 1
        fail_msg: >-
          AWX shows this user {{ matches }} {{ item.0.kind | replace('_', ' ') }} named "{{ item.1 }}", and exactly one
          is needed. Create or rename it, or correct the name; nothing was changed
        quiet: true
      vars:
        matches: >-
          {{ lookup('ansible.builtin.vars', 'found_' ~ item.0.kind) | selectattr('name', 'eq', item.1) | length }}
        needed:
          - {kind: credentials, names: "{{ [called ~ ' hosts'] + further_credentials }}"}
          - {kind: credentials, names: "{{ [repository_credential, registry_credential] | select }}"}
          - {kind: instance_groups, names: "{{ [named_group] | select }}"}
          # awx.awx also accepts IDs and named URLs, and checks those itself.
          - {kind: notification_templates,
             names: "{{ notifications | map('string') | reject('search', '^[0-9]+$|[+][+]') }}"}
      loop: "{{ needed | subelements('names') }}"
      loop_control:
        label: "{{ item.1 }}"

    - name: Check the types of the credentials for the repository and the registry
      ansible.builtin.assert:
        that: (found_credentials | selectattr('name', 'eq', item.name) | first).kind == item.kind
        fail_msg: >-
          The credential "{{ item.name }}" has the wrong type. Name one of the type {{ item.type }} in
          holdfast_awx_{{ item.purpose }}_credential; nothing was changed
        quiet: true
      loop:
        - {purpose: repository, name: "{{ repository_credential }}", kind: scm, type: Source Control}
        - {purpose: registry, name: "{{ registry_credential }}", kind: registry, type: Container Registry}
      loop_control:
        label: "{{ item.purpose }}"
      when: item.name is truthy

    - name: Refuse credentials that AWX does not give to jobs
      ansible.builtin.assert:
        that: item.kind not in places
        fail_msg: >-
          A job cannot have the credential "{{ item.name }}". It belongs in {{ places.get(item.kind) }}; nothing was
          changed
        quiet: true
      vars:
        places:
          scm: holdfast_awx_repository_credential
          registry: holdfast_awx_registry_credential
          galaxy_api_token: the organization's Galaxy credentials
      loop: "{{ found_credentials | selectattr('name', 'in', [called ~ ' hosts'] + further_credentials) }}"
      loop_control:
        label: "{{ item.name }}"

    - name: Connect the repository
      block:
        - name: Set up the project
          awx.awx.project:
            name: "{{ called }}"
            organization: "{{ organization }}"
            scm_type: git
            scm_url: "{{ holdfast_awx_repository }}"
            credential: "{{ repository_credential or omit }}"
            scm_update_on_launch: true
            notification_templates_error: "{{ on_failure }}"
          register: project

        # AWX refuses a job template whose playbook was not in the repository at the project's last update.
        - name: Update the project from the repository
          awx.awx.project_update:
            name: "{{ called }}"
            organization: "{{ organization }}"
          when: not ansible_check_mode
      rescue:
        - name: Explain the failure of the project
          ansible.builtin.fail:
            msg: >-
              AWX could not set up or update the project "{{ called }}". See the error above, and the project's last
              update in AWX. A private repository needs a Source Control credential that can read it, named in
              holdfast_awx_repository_credential; nothing but the project was changed

    - name: Read the project's playbooks
      ansible.builtin.import_tasks: tasks/read.yml
      vars:
        requests:
          playbooks: {path: "projects/{{ project.id }}/playbooks"}
      when: project.id is defined

    - name: List the jobs that an older copy of this directory lacks
      ansible.builtin.set_fact:
        lacking: >-
          {{ controller_templates | rejectattr('playbook', 'in', found_playbooks | flatten) | map(attribute='name')
             if found_playbooks is defined else [] }}

    - name: Require the playbooks in the repository
      ansible.builtin.assert:
        that: lacking | length < controller_templates | length
        fail_msg: >-
          The repository has none of the jobs' playbooks. Push the contents of this directory to its root, and run this
          again; only the project was set up
        quiet: true

    - name: Select the workflows whose jobs exist
      ansible.builtin.set_fact:
        workflows: "{{ controller_workflows | rejectattr('name', 'in', incomplete) }}"
      vars:
        incomplete: >-
          {{ controller_workflows | subelements('workflow_nodes')
             | selectattr('1.unified_job_template.name', 'in', lacking)
             | map(attribute='0.name') }}

    - name: Register the execution environment
      awx.awx.execution_environment:
        name: "{{ called }}"
        organization: "{{ organization }}"
        image: "{{ image }}"
        credential: "{{ registry_credential or omit }}"
        # The module's default would replace a policy that was chosen in AWX.
        pull: "{{ found_execution_environments[0].pull | default(omit, true) }}"
      when: image is truthy

    - name: Set up the container group
      ansible.builtin.import_tasks: tasks/container_group.yml
      when: claim is truthy

    - name: Set up the inventory
      awx.awx.inventory:
        name: "{{ called }}"
        organization: "{{ organization }}"

    - name: Set up the inventory source
      awx.awx.inventory_source:
        name: "{{ called }}"
        inventory: "{{ called }}"
        organization: "{{ organization }}"
        source: scm
        source_project: "{{ called }}"
        source_path: "{{ holdfast_awx_inventory | default('inventory.yml') }}"
        update_on_launch: true
        overwrite: true
        overwrite_vars: true
        execution_environment: "{{ called if image else omit }}"
        notification_templates_error: "{{ on_failure }}"

    - name: Set up the credential type
      awx.awx.credential_type:
        name: "{{ item.name }}"
        description: "{{ item.description }}"
        kind: "{{ item.kind }}"
        inputs: "{{ item.inputs }}"
        injectors: "{{ item.injectors }}"
      loop: "{{ controller_credential_types }}"
      loop_control:
        label: "{{ item.name }}"
      register: credential_types

    # AWX never shows a token again, so one that is given is sent whenever it is. Without one the jobs find theirs
    # beside the unseal keys.
    - name: Set up the credential for the cluster
      awx.awx.credential:
        name: "{{ called }} cluster"
        organization: "{{ organization }}"
        credential_type: holdfast cluster
        inputs: "{{ {'token': token, 'ca': ca} | dict2items | selectattr('value') | items2dict }}"
        state: "{{ 'present' if token or ca else 'exists' }}"
      no_log: true

    # The module detaches every credential that it is not given. AWX allows one credential per type, or per ID for
    # Ansible Vault.
    - name: List the attached credentials, and those that cannot stay beside the wanted ones
      ansible.builtin.set_fact:
        attached: >-
          {{ found_job_templates | map(attribute='name') | zip(found_job_templates
          | map(attribute='summary_fields.credentials')) }}
        displaced: >-
          {{ same_type | map(attribute='id') | zip(same_type | map(attribute='inputs.vault_id', default=''))
             | selectattr('1', 'in', vault_ids) | map('first') | list
             + same_type | rejectattr('kind', 'eq', 'vault') | map(attribute='id') | list }}
      vars:
        wanted: >-
          {{ found_credentials | selectattr('name', 'in', [called ~ ' hosts', called ~ ' cluster'] +
          further_credentials) }}
        types: >-
          {{ wanted | map(attribute='credential_type') | list + credential_types.results
          | map(attribute='id', default=0) | list }}
        same_type: "{{ found_credentials | selectattr('credential_type', 'in', types) }}"
        vault_ids: "{{ wanted | selectattr('kind', 'eq', 'vault') | map(attribute='inputs.vault_id', default='') }}"

    - name: Set up the job templates
      awx.awx.job_template:
        name: "{{ item.name | regex_replace('^holdfast', called) }}"
        description: "{{ item.description }}"
        organization: "{{ organization }}"
        project: "{{ called }}"
        playbook: "{{ item.playbook }}"
        inventory: "{{ called }}"
        job_type: "{{ item.job_type }}"
        credentials: >-
          {{ item.credentials | map('regex_replace', '^holdfast', called) | list + further_credentials + added_in_awx }}
        execution_environment: "{{ called if image else omit }}"
        instance_groups: "{{ [instance_group] if instance_group else omit }}"
        prevent_instance_group_fallback: "{{ true if instance_group else omit }}"
        become_enabled: "{{ item.become_enabled }}"
        diff_mode: "{{ item.diff_mode }}"
        verbosity: "{{ item.verbosity }}"
        allow_simultaneous: "{{ item.allow_simultaneous }}"
        job_slice_count: "{{ item.job_slice_count }}"
        ask_limit_on_launch: "{{ item.ask_limit_on_launch }}"
        timeout: "{{ item.timeout }}"
        survey_enabled: "{{ item.survey_enabled }}"
        survey_spec: "{{ item.survey_spec if item.survey_enabled else omit }}"
        notification_templates_error: "{{ on_failure }}"
      vars:
        added_in_awx: >-
          {{ attached | selectattr('0', 'eq', item.name | regex_replace('^holdfast', called)) | map('last') | flatten
             | map(attribute='id') | reject('in', displaced) | map('string') }}
      loop: "{{ controller_templates | rejectattr('name', 'in', lacking) }}"
      loop_control:
        label: "{{ item.name }}"

    - name: Set up the workflows
      awx.awx.workflow_job_template:
        name: "{{ item.name | regex_replace('^holdfast', called) }}"
        description: "{{ item.description }}"
        organization: "{{ organization }}"
        survey_enabled: "{{ item.survey_enabled | default(omit) }}"
        survey_spec: "{{ item.survey_spec | default(omit) }}"
        notification_templates_error: "{{ on_failure }}"
        notification_templates_approvals: "{{ on_failure }}"
      loop: "{{ workflows }}"
      loop_control:
        label: "{{ item.name }}"

    # One by one, since workflow_job_template reports a change for each approval whenever it runs; and linked apart,
    # since an approval cannot be made and linked at once.
    - name: Set up the workflows' steps
      awx.awx.workflow_job_template_node:
        workflow_job_template: "{{ item.0.name | regex_replace('^holdfast', called) }}"
        organization: "{{ organization }}"
        identifier: "{{ item.1.identifier }}"
        unified_job_template: >-
          {{ omit if asked else item.1.unified_job_template.name | regex_replace('^holdfast', called) }}
        approval_node: >-
          {{ {'name': item.1.unified_job_template.name, 'timeout': item.1.unified_job_template.timeout} if asked
          else omit }}
      vars:
        asked: "{{ item.1.unified_job_template.type == 'workflow_approval' }}"
      loop: "{{ workflows | subelements('workflow_nodes') }}"
      loop_control:
        label: "{{ item.0.name }}: {{ item.1.identifier }}"

    - name: Link the steps
      awx.awx.workflow_job_template_node:
        workflow_job_template: "{{ item.0.name | regex_replace('^holdfast', called) }}"
        organization: "{{ organization }}"
        identifier: "{{ item.1.identifier }}"
        success_nodes: "{{ item.1.related.success_nodes | map(attribute='identifier') }}"
      loop: "{{ workflows | subelements('workflow_nodes') | selectattr('1.related', 'defined') }}"
      loop_control:
        label: "{{ item.0.name }}: {{ item.1.identifier }}"

    - name: Set up the schedules
      awx.awx.schedule:
        name: "{{ item.name | regex_replace('^holdfast', called) }}"
        unified_job_template: "{{ item.unified_job_template | regex_replace('^holdfast', called) }}"
        rrule: "{{ item.rrule }}"
        extra_data: "{{ item.extra_data | default(omit) }}"
        state: "{{ 'present' if scheduled[item.unified_job_template] | default(true) | bool else 'absent' }}"
      loop: "{{ controller_schedules | rejectattr('unified_job_template', 'in', lacking) }}"
      loop_control:
        label: "{{ item.name }}"

    - name: Warn about an incomplete setup
      ansible.builtin.debug:
        msg: "WARNING: {{ item.text }}"
      vars:
        # Only the names are shown, because the values may be secrets.
        in_all: >-
          {{ found_inventories | map(attribute='variables') | join(' ') | regex_findall('(holdfast_[a-z0-9_]+)"? *:')
          | unique }}
        checks:
          - name: image
            applies: "{{ not image }}"
            text: >-
              holdfast_awx_image is not set. Jobs without an execution environment run in AWX's default image, which the
              collection does not support. Build execution-environment.yml, and set the variable to that image.
          - name: volume
            applies: "{{ not instance_group }}"
            text: >-
              Neither holdfast_awx_volume_claim nor holdfast_awx_instance_group is set. If you expose holdfast_home as a
              path on shared nodes, every job of every organization there can read the unseal keys. Set one of the two
              variables.
          - name: fs_group
            applies: "{{ claim is truthy and fs_group == '' and security_context.fsGroup is undefined }}"
            text: >-
              The container group's pod has no fsGroup, so jobs may be unable to write to a new volume. Set
              holdfast_awx_fs_group to 1000. Set it to auto on OpenShift, or if the jobs can already write.
          - name: notifications
            applies: "{{ not notifications }}"
            text: holdfast_awx_notify is empty, so a scheduled job may fail unnoticed. Set it to the names of your
              notification templates.
          - name: variables
            applies: "{{ in_all | length > 0 }}"
            text: >-
              The group all has {{ in_all | join(', ') }}. AWX keeps that group's variables after you delete them in
              git. Move them to the cluster's group, and delete them from the variables of the inventory "{{ called }}"
              in AWX.
          - name: playbooks
            applies: "{{ lacking | length > 0 }}"
            text: >-
              The repository lacks the playbooks of {{ lacking | join(', ') }}. These jobs, their schedules and their
              workflows were skipped. Push the current contents of this directory, and run this again.
      loop: "{{ checks | selectattr('applies') }}"
      loop_control:
        label: "{{ item.name }}"
