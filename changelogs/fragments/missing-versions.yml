# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - drill, raft_drill - a drill or an upgrade rehearsal that used to pass now fails if a version of a KV secret is missing before its
    deletion time. This concerns mounts and secrets with ``delete_version_after``. The message names the secret. If only the rehearsal
    fails, do not upgrade.
bugfixes:
  - drill, raft_drill - a missing version of a KV secret is accepted only if its deletion time has passed. A rehearsal used to pass even
    if the new version could not read any secret of a mount with ``delete_version_after``.
