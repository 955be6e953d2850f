# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - playbooks, holdfast_node - a version that lacks the type of a mount or of the seal is refused before the first
    restart, as OpenBao 2.7 is with LDAP, Kerberos or RADIUS. Give it the plugins,
    as ``docs/start/releases.md`` describes, or
    set ``holdfast_force=true``. Run ``policies`` again, so that ``holdfast-upgrade`` may list the mounts. Until then,
    its tokens get a warning.
  - raft_drill - the drill fails if a mount serves nothing or returns an unexpected error, or if no server starts with
    a supported seal. It used to succeed. Give the servers the missing plugin, or disable the mount.
bugfixes:
  - raft_drill - the sandbox of ``drill``, ``recover_secrets`` and ``migrate`` gets the server's plugins.
  - migration_check - ``migrate`` asks the new OpenBao cluster for its types and passes them in the new option
    ``types``, instead of assuming those of 2.6.
