# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - restore, drill, recover_secrets - ``latest`` and a cluster ID gave a running cluster the snapshot of a rebuilt copy,
    such as a rehearsal's. They now mean its own history. To get another, name that history or the file.
  - restore, rebuild, drill, recover_secrets - ``latest`` is refused if another history has a newer snapshot, and no
    record explains that.
bugfixes:
  - snapshot - after a ``.from-`` file was deleted, new snapshots ranked below old ones, and ``rebuild`` took old data.
    The history is now also in ``cluster.json``. If that is damaged, no snapshot is deleted.
  - snapshot - a cluster without a schedule continued the history of a rehearsal in the same directory. The ``.from-``
    files now name their servers, and a history of other servers is not continued.
minor_changes:
  - restore, rebuild, drill, recover_secrets - a warning names the snapshot of another side, and how to use it.
  - status - the warning ``later_history`` names the snapshots of a recovered or rebuilt copy of the cluster.
