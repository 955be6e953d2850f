# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - adopt - drop-in files are read together with the unit, set aside at the switch, and restored by a rollback.
  - adopt - directives that systemd ignores and keys of ``retry_join`` that the server ignores are named and left out.
    The secrets of Azure, Linode, OpenStack, Packet, SoftLayer and vSphere move from ``auto_join`` into the environment.
  - adopt - the run that writes the inventory warns of everything that the next one would refuse. For that, it also
    inspects the hosts and proves the keys.
  - adopt - ``--diff`` shows the settings that differ instead of the new files.
breaking_changes:
  - adopt - hardening of the old unit that is stricter than ours, such as a narrower ``SystemCallFilter``, was lost
    silently. It is now kept in ``holdfast_node_unit_settings``. If an earlier version has written your inventory, and
    the servers are not adopted yet, write it again or accept the difference.
bugfixes:
  - adopt - a version with a distribution's suffix, such as ``2.6.2-1.el9``, gave an inventory that could not be used.
    ``holdfast_release`` now takes it for the published version, and neither ``status`` nor a rollback counts it
    as another one.
  - holdfast_node - with ``VAULT_ENABLE_FILE_PERMISSIONS_CHECK``, the server did not start, because root owned its
    configuration and a new plugin directory.
  - holdfast_node - the error about a secret in ``auto_join`` named a variable of AWS for other providers too, and
    ``credentials_file`` of the provider ``gce`` counted as a secret.
