---
breaking_changes:
  - configure, build, api_objects - a limit in a place where it has no effect, such as ``max_versions`` in a mount's
    ``options``, is refused also if the cluster has stored it. Move it to the place that the error names.
