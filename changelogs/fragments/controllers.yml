# SPDX-License-Identifier: GPL-3.0-or-later
---
bugfixes:
  - holdfast_node - a controller with Python 3.10 can build holdfast's archive.
  - recover_secrets - on a controller with Python 3.10, ``holdfast_items_before`` accepts times such as
    ``20260301T143000Z`` and fractions of a second.
  - playbooks - two runs on a macOS controller wait for each other. A run whose lock is unavailable warns.
  - playbooks - two controllers with the same host name, user ID and home no longer share the restart lock, and neither
    do runs that one task starts at the same time, or runs whose lock is unavailable.
  - playbooks - an AWX job does not follow a symbolic link named ``.lock``, and removes the lock file that it has
    created in a git repository.
  - playbooks - on macOS, keys are flushed from the drive's cache when they are stored.
  - holdfast_node - downloading a release no longer kills Ansible's worker on macOS.
  - holdfast_node - a Mac is refused as a server's host with a clear message, also in a local cluster.
  - migrate, restore - a controller that cannot run the converter says that it needs Linux and Python 3.11.
