# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    playbooks - ``build``, ``grow`` and ``recover_quorum`` check that the hosts reach each other's ports before a server joins. A failure
    names both hosts, the port and the command that opens it. ``holdfast_force=true`` turns it into a warning.
  - >-
    playbooks - a new cluster gets its rules in an active firewalld or ufw, and ``grow``, ``shrink``, ``recover_quorum`` and ``clean``
    update them. An existing cluster gets a warning until ``holdfast_firewall`` is set.
