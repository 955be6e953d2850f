# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - restore - the snapshot's keys are stored as soon as one server has accepted them, also if the run then fails.
  - raft_snapshot - a follower of OpenBao or Vault that another cluster's snapshot has left behind, and a Vault that hangs after the upload,
    are named with their remedy, without waiting for the whole timeout.
  - restore - such a follower is restarted or joined again, if its host can be reached. A timeout quotes the errors in the servers' logs.
  - migrate - OpenBao and Vault get the snapshot on one server, and the others join after the proof, so no follower is left behind.
