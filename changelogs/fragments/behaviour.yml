# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - migration_check, node - ``migrate`` and conversions ask for consent to changes of behaviour that they used to miss,
    also from Vault to OpenBao and between versions of one product. If the data is affected, change it, or add
    ``parameter-values``, ``list-rules``, ``strict-matching``, ``lease-paths``, ``template-values``, ``role-templates``,
    ``any-key-type``, ``rsa-padding``, ``cert-renewal`` or ``request-limits`` to ``holdfast_leave_behind``. After an
    earlier move, check the cluster against the table in ``docs/compatibility.md``.
  - playbooks - ``migrate`` from Vault to OpenBao sets ``not_before_bound=forbid`` in PKI roles, so that clients still
    cannot backdate certificates. Add it to the roles in ``holdfast_config``, or accept ``not-before`` to go without it.
security_fixes:
  - playbooks - ``migrate`` from Vault 1.21 or later to OpenBao did not say that ``denied_parameters`` no longer applies
    to the items of a list.
  - node - a conversion out of holdfast did not say that clients can avoid a rule for an entity or group by writing its
    name in capitals.
minor_changes:
  - migration_check, node - the option ``to_version``, and ``--to-version`` of ``snapshot convert``, name the version of
    the new cluster.
  - node - RSA keys of the transit engine sign and verify with ``hash_algorithm=none``.
bugfixes:
  - playbooks, node - the report of a move no longer calls objects "left behind" that move and behave differently.
