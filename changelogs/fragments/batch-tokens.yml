# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - >-
    node - batch tokens work for ``auth/token/create``, token roles and every auth method, also with ``default-batch``.
    They need data format 7, so finish the upgrade first.
  - >-
    migrate - a ``token_type`` that asks for batch tokens keeps its effect on holdfast, and needs no consent. The report
    notes that existing batch tokens stop working.
major_changes:
  - >-
    node - a mount, user or role that came from OpenBao or Vault with the ``token_type`` ``batch`` or ``default-batch``
    issued service tokens. It issues batch tokens once the upgrade is finished. To keep service tokens, set its
    ``token_type`` to ``service``.
