---
breaking_changes:
  - configure, api_objects - the drift report also names policies, roles, users, groups and settings without an entry,
    altered built-in and shipped policies, and paths that it cannot read. Store the printed policies again, and list
    what other tools manage in ``holdfast_config_drift_ignore``.
bugfixes:
  - configure, export_config - drift and the export include the tuned headers of built-in mounts. Drift includes a
    certificate role's ``display_name``, and leaves out the members that logins add to an external group.
