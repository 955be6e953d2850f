# SPDX-License-Identifier: GPL-3.0-or-later
---
# Makes all that is described here in an AWX or Automation Controller: project, inventory, credential type, job templates, workflow and
# schedules. It needs the collection awx.awx, and CONTROLLER_HOST with CONTROLLER_OAUTH_TOKEN (or user name and password) in the environment.
#
#   ansible-playbook awx/configure.yml -e holdfast_awx_repository=https://git.example/holdfast-awx.git
#
# holdfast_awx_repository is a repository with the content of this directory; its file holdfast_awx_inventory (inventory.yml) is the inventory.
# The credential "holdfast hosts" for SSH is yours to make before. "holdfast cluster" is made of holdfast_awx_token and holdfast_awx_ca (a
# file), which may come with a later run, and change with each run that names them. holdfast_awx_notify names notification templates of yours
# that are told when a job or the workflow fails.
#
# All names begin with "holdfast", in another organization than Default with "holdfast ORGANIZATION", since AWX finds many things by their
# names alone. holdfast_awx_name is another beginning, for a second cluster.
- name: Configure AWX
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [credential_types.yml, job_templates.yml, workflows.yml]
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_become: false
    organization: "{{ holdfast_awx_organization | default('Default', true) }}"
    called: "{{ holdfast_awx_name | default('holdfast' ~ ('' if organization == 'Default' else ' ' ~ organization), true) }}"
    token: "{{ holdfast_awx_token | default('', true) }}"
    ca: "{{ lookup('ansible.builtin.file', holdfast_awx_ca) if holdfast_awx_ca | default('', true) else '' }}"
  tasks:
    - name: Look at what was given
      ansible.builtin.assert:
        that: holdfast_awx_repository | default('', true) | length > 0
        fail_msg: Give the repository with the content of this directory, with -e holdfast_awx_repository=https://…; nothing was changed
        quiet: true

    # AWX replaces what a credential holds as a whole, and shows no token that could be sent again.
    - name: Refuse half a credential
      ansible.builtin.assert:
        that: (holdfast_awx_ca is defined) if token else (not ca)
        fail_msg: Give holdfast_awx_token and holdfast_awx_ca (empty when the system's CAs do) together, or neither; nothing was changed
        quiet: true

    - name: Keep the project
      awx.awx.project:
        name: "{{ called }}"
        organization: "{{ organization }}"
        scm_type: git
        scm_url: "{{ holdfast_awx_repository }}"
        scm_update_on_launch: true

    - name: Keep the inventory
      awx.awx.inventory:
        name: "{{ called }}"
        organization: "{{ organization }}"

    - name: Keep its source
      awx.awx.inventory_source:
        name: "{{ called }}"
        inventory: "{{ called }}"
        organization: "{{ organization }}"
        source: scm
        source_project: "{{ called }}"
        source_path: "{{ holdfast_awx_inventory | default('inventory.yml') }}"
        update_on_launch: true
        overwrite: true

    - name: Keep the credential type
      awx.awx.credential_type:
        name: "{{ item.name }}"
        description: "{{ item.description }}"
        kind: "{{ item.kind }}"
        inputs: "{{ item.inputs }}"
        injectors: "{{ item.injectors }}"
      loop: "{{ controller_credential_types }}"
      loop_control:
        label: "{{ item.name }}"

    # AWX never shows a token again, so one that is given is sent whenever it is. Without one the jobs find theirs beside the unseal keys.
    - name: Keep the credential for the cluster
      awx.awx.credential:
        name: "{{ called }} cluster"
        organization: "{{ organization }}"
        credential_type: holdfast cluster
        inputs: "{{ {'token': token, 'ca': ca} | dict2items | selectattr('value') | items2dict }}"
        state: "{{ 'present' if token or ca else 'exists' }}"
      no_log: true

    - name: Keep the job templates
      awx.awx.job_template:
        name: "{{ item.name | regex_replace('^holdfast', called) }}"
        description: "{{ item.description }}"
        organization: "{{ organization }}"
        project: "{{ called }}"
        playbook: "{{ item.playbook }}"
        inventory: "{{ called }}"
        job_type: "{{ item.job_type }}"
        credentials: "{{ item.credentials | map('regex_replace', '^holdfast', called) }}"
        become_enabled: "{{ item.become_enabled }}"
        diff_mode: "{{ item.diff_mode }}"
        verbosity: "{{ item.verbosity }}"
        allow_simultaneous: "{{ item.allow_simultaneous }}"
        job_slice_count: "{{ item.job_slice_count }}"
        ask_limit_on_launch: "{{ item.ask_limit_on_launch }}"
        timeout: "{{ item.timeout }}"
        survey_enabled: "{{ item.survey_enabled }}"
        survey_spec: "{{ item.survey_spec if item.survey_enabled else omit }}"
        notification_templates_error: "{{ holdfast_awx_notify | default(omit) }}"
      loop: "{{ controller_templates }}"
      loop_control:
        label: "{{ item.name }}"

    - name: Keep the workflows
      awx.awx.workflow_job_template:
        name: "{{ item.name | regex_replace('^holdfast', called) }}"
        description: "{{ item.description }}"
        organization: "{{ organization }}"
        survey_enabled: "{{ item.survey_enabled | default(omit) }}"
        survey_spec: "{{ item.survey_spec | default(omit) }}"
        notification_templates_error: "{{ holdfast_awx_notify | default(omit) }}"
        notification_templates_approvals: "{{ holdfast_awx_notify | default(omit) }}"
      loop: "{{ controller_workflows }}"
      loop_control:
        label: "{{ item.name }}"

    # One by one, since workflow_job_template reports a change for each approval whenever it runs; and linked apart, since an approval cannot
    # be made and linked at once.
    - name: Keep their steps
      awx.awx.workflow_job_template_node:
        workflow_job_template: "{{ item.0.name | regex_replace('^holdfast', called) }}"
        organization: "{{ organization }}"
        identifier: "{{ item.1.identifier }}"
        unified_job_template: "{{ omit if asked else item.1.unified_job_template.name | regex_replace('^holdfast', called) }}"
        approval_node: "{{ {'name': item.1.unified_job_template.name, 'timeout': item.1.unified_job_template.timeout} if asked else omit }}"
      vars:
        asked: "{{ item.1.unified_job_template.type == 'workflow_approval' }}"
      loop: "{{ controller_workflows | subelements('workflow_nodes') }}"
      loop_control:
        label: "{{ item.0.name }}: {{ item.1.identifier }}"

    - name: Link the steps
      awx.awx.workflow_job_template_node:
        workflow_job_template: "{{ item.0.name | regex_replace('^holdfast', called) }}"
        organization: "{{ organization }}"
        identifier: "{{ item.1.identifier }}"
        success_nodes: "{{ item.1.related.success_nodes | map(attribute='identifier') }}"
      loop: "{{ controller_workflows | subelements('workflow_nodes') | selectattr('1.related', 'defined') }}"
      loop_control:
        label: "{{ item.0.name }}: {{ item.1.identifier }}"

    - name: Keep the schedules
      awx.awx.schedule:
        name: "{{ item.name | regex_replace('^holdfast', called) }}"
        unified_job_template: "{{ item.unified_job_template | regex_replace('^holdfast', called) }}"
        rrule: "{{ item.rrule }}"
        extra_data: "{{ item.extra_data | default(omit) }}"
      loop: "{{ controller_schedules }}"
      loop_control:
        label: "{{ item.name }}"
