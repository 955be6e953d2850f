# SPDX-License-Identifier: GPL-3.0-or-later
---
security_fixes:
  - >-
    adopt - every file in a configuration directory counted as a configuration, and every setting as public unless it
    was named like a secret. Saved output of ``operator init`` thus put the unseal or recovery keys into the plain
    inventory, and them and the root token into the new configuration. Now only known settings are public, and other
    files are named and left out. If you used an earlier version, look for keys and other secrets in
    ``holdfast_node_settings``, ``holdfast_node_listener_settings``, ``holdfast_node_storage_settings`` and
    ``holdfast_audit``, and in ``holdfast_node_hcl`` and ``holdfast_environment`` in the file of secrets. Remove what is
    no setting, and run ``build``. If keys were there, run ``rekey`` and revoke that root token, because git, job logs
    and the hosts may keep copies. Replace any other secret that was in the inventory.
  - >-
    adopt - the old inventory's templates were evaluated and its Ansible Vault values decrypted, so passwords and tokens
    were written to ``NAME.secrets.yml`` in plain text. They are now copied as written, or named for you to copy. If you
    used an earlier version, put your own expressions back for ``ansible_become_password``, ``holdfast_token``,
    ``holdfast_home`` and the like, and delete their values from both files. Replace each password or token that was
    committed or shared.
breaking_changes:
  - adopt - the new inventory has your templates and ``!vault`` values instead of their results. Copy the variables that
    the run names, such as those that the templates use and those from encrypted files.
  - holdfast_node - for OpenBao and Vault, ``--diff`` shows only the values of known settings. It no longer shows the
    commands in ``unit_settings``. The module's arguments no longer appear with ``-vvv`` or in the host's log.
bugfixes:
  - adopt - a policy in the configuration directory no longer stops the run, and the error about a repeated setting
    names the files.
