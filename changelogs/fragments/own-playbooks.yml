# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - holdfast_node role - warn of a change that waits for a restart, show it with ``--diff``, and set the variable
    ``holdfast_node_restart_pending``.
  - modules - a playbook made of the roles and modules passes check mode on new hosts. A warning names what could not be
    checked.
  - modules - a certificate that cannot be verified without a CA gives an error that names ``ca_cert``.
  - holdfast_node - when a server rejects ``yes`` or ``no`` as a boolean, name the setting, and drop colour codes.
breaking_changes:
  - modules - a module that fails after a change now returns ``changed=true``, and its message lists what was done. For
    example, ``raft_join`` with ``replace`` reported no change after it had removed the old member.
  - raft_join - check mode with ``replace`` now fails if the real run could not remove the old member.
bugfixes:
  - modules - the examples now name the CA with ``ca_cert`` and ``leader_ca_cert_file``.
  - holdfast_node role - warn of misspelt variables in every state, and also after an imported playbook.
  - roles - the examples use ``inventory_dir`` for certificates and keys.
