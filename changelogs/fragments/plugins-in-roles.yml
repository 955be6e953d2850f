---
minor_changes:
  - holdfast_node - a server without data restarts at once for other plugins, so that it joins with the right ones.
breaking_changes:
  - >-
    holdfast_node - the role and the module refuse to replace a plugin with another version, which left its mounts and
    logins dead. Use the playbook ``upgrade``, or set ``holdfast_override=mount_types``.
