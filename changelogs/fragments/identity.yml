# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    node - adds entities, aliases, internal and external groups, and identity templates in policies, as docs/identity.md describes. Every login
    gets an entity once the upgrade is finished. Audit entries name it, and ``vault_identity_entity_count`` counts them.
  - >-
    api_objects - an entry for an entity or group can give ``aliases``, ``member_entities`` and ``member_groups`` by name, also in
    ``holdfast_config``.
security_fixes:
  - >-
    node - stored policy rules with an identity template, which earlier versions ignored, now begin to count for tokens with an entity. They grant
    as well as deny, so review every policy with a template before you finish the upgrade. Review rules such as ``path "*"`` too, because writing
    below ``identity/`` now grants policies.
