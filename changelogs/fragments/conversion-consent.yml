# SPDX-License-Identifier: GPL-3.0-or-later
---
breaking_changes:
  - snapshot conversion - a conversion, and so ``migrate`` and ``restore``, now needs consent if a setting would allow a login or request that is
    refused today, or refuse one that works. The report names the objects. Add the name that it gives, such as ``jwt-issuer`` or
    ``parameter-values``, to ``--leave-behind`` or ``holdfast_leave_behind``. A move into holdfast may now also need ``strict-matching``.
    ``docs/compatibility.md`` lists all names.
minor_changes:
  - snapshot conversion - the report counts keys, issuers, certificates, roles and connections, and says what their loss means.
  - snapshot conversion - data that the converter does not know can be left behind by name. It used to prevent the conversion.
  - snapshot conversion - the report no longer lists the empty mount ``agent-registry/`` of Vault 2. Naming it is still allowed.
bugfixes:
  - snapshot conversion - a snapshot of Vault 2 could not be converted once its PKI had issued a certificate.
  - snapshot conversion - after a move out of holdfast, a JWT mount with ``oidc_discovery_url`` accepted tokens of any issuer. The conversion now
    sets ``bound_issuer``. It also keeps the behaviour of a Kubernetes mount without ``issuer``, and of ``token_strictly_bind_ip`` and
    ``token_no_default_policy`` where the old product ignored them. The JSON report lists these settings in ``changed_settings``.
