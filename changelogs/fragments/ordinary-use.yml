# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - holdfast_node role - a server can listen on a port below 1024, such as 443. Only then does its systemd unit get
    ``CAP_NET_BIND_SERVICE``. A server that uses such a port already is not restarted.
  - brief callback - use the public attributes of task results where ansible-core has them.
  - raft_drill - with ansible-core 2.23 or later, check mode no longer returns ``skipped``, which that version
    deprecates.
bugfixes:
  - drill, recover_secrets, migrate, raft_drill - ``ansible_become_exe=sudo su -`` now also works with a sudo password
    or ``requiretty``.
breaking_changes:
  - build - the file ``env`` put the server's private Python first on the shell's path. It now adds only the command
    ``holdfast``. Run ``build`` or ``make cluster`` to update it, and open a new shell.
