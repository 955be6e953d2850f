---
minor_changes:
  - configure, build, api_objects - a dry run needs only permissions to read, and no confirmation. Its diff shows what a
    deletion would remove. ``holdfast_config_show_policies`` prints the reading and the writing policy for the entries.
  - configure, build, api_objects - ``holdfast_config_show_drift`` lists the mounts without an entry, and the undeclared
    fields that are not at their defaults.
  - configure, build, api_objects - an entry confirms the removal of its own mount with ``delete_data``.
bugfixes:
  - configure, api_objects - they renew a token that has no other permissions than those for its entries.
