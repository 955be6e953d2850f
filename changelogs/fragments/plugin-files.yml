---
bugfixes:
  - rebuild - a snapshot from before a plugin got a checksum, or from before its block became an entry, can be used.
  - drill - with a key service as the seal, the copy gets no earlier plugin files, which a rebuild would lack.
  - upgrade, build - a new plugin no longer reloads the mounts of the others, and the report names a plugin's versions.
breaking_changes:
  - drill - the copy gets no plugin that holdfast_plugins lacks, because a rebuild would lack it too.
  - >-
    holdfast_node - the file of a plugin has the same name with any checksum, so the next build restarts the servers
    once if an entry of holdfast_plugins has one.
  - >-
    holdfast_node - another build of a plugin's installed version is refused, and so is a plugin_directory without the
    registered file of a version that stays declared. Use a new version, or keep the directory.
