# SPDX-License-Identifier: GPL-3.0-or-later
# Written by tools/generate/awx_jobs.py.
---
controller_workflows:
  - name: holdfast - upgrade with approval
    description: Save a snapshot, rehearse the upgrade in a drill, wait for approval, upgrade
      all servers, and show the status.
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/upgrade_workflow.json'') | from_json
      }}'
    workflow_nodes:
      - identifier: snapshot
        unified_job_template:
          name: holdfast - snapshot
          type: job_template
        related:
          success_nodes:
            - identifier: drill
      - identifier: drill
        unified_job_template:
          name: holdfast - drill
          type: job_template
        related:
          success_nodes:
            - identifier: approval
      - identifier: approval
        unified_job_template:
          name: Upgrade the cluster?
          type: workflow_approval
          timeout: 86400
        related:
          success_nodes:
            - identifier: upgrade
      - identifier: upgrade
        unified_job_template:
          name: holdfast - upgrade
          type: job_template
        related:
          success_nodes:
            - identifier: status
      - identifier: status
        unified_job_template:
          name: holdfast - status
          type: job_template
  - name: holdfast - recover quorum with approval
    description: Show the survivors of a quorum loss, wait for approval, and recover the cluster.
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/recover_quorum_workflow.json'')
      | from_json }}'
    workflow_nodes:
      - identifier: survivors
        unified_job_template:
          name: holdfast - recovery plan
          type: job_template
        related:
          success_nodes:
            - identifier: decision
      - identifier: decision
        unified_job_template:
          name: Recover the cluster from this survivor?
          type: workflow_approval
          timeout: 86400
        related:
          success_nodes:
            - identifier: recovery
      - identifier: recovery
        unified_job_template:
          name: holdfast - recover quorum
          type: job_template
  - name: holdfast - migrate with approval
    description: Show what moves and what stays behind, wait for approval, and migrate.
    survey_enabled: true
    survey_spec: '{{ lookup(''ansible.builtin.file'', ''surveys/migrate_workflow.json'') | from_json
      }}'
    workflow_nodes:
      - identifier: report
        unified_job_template:
          name: holdfast - migration plan
          type: job_template
        related:
          success_nodes:
            - identifier: consent
      - identifier: consent
        unified_job_template:
          name: Stop the old cluster and move its data?
          type: workflow_approval
          timeout: 86400
        related:
          success_nodes:
            - identifier: migration
      - identifier: migration
        unified_job_template:
          name: holdfast - migrate
          type: job_template
controller_schedules:
  - name: holdfast - a snapshot every night
    unified_job_template: holdfast - snapshot
    extra_data:
      holdfast_snapshot_keep: 30
    rrule: DTSTART;TZID=UTC:20260101T020000 RRULE:FREQ=DAILY;INTERVAL=1
  - name: holdfast - a drill every night
    unified_job_template: holdfast - drill
    rrule: DTSTART;TZID=UTC:20260101T030000 RRULE:FREQ=DAILY;INTERVAL=1
  - name: holdfast - renew certificates every week
    unified_job_template: holdfast - renew certificates
    rrule: DTSTART;TZID=UTC:20260105T050000 RRULE:FREQ=WEEKLY;INTERVAL=1;BYDAY=MO
  - name: holdfast - status every hour
    unified_job_template: holdfast - status
    rrule: DTSTART;TZID=UTC:20260101T003000 RRULE:FREQ=HOURLY;INTERVAL=1
  - name: holdfast - status every week
    unified_job_template: holdfast - status
    rrule: DTSTART;TZID=UTC:20260105T060000 RRULE:FREQ=WEEKLY;INTERVAL=1;BYDAY=MO
