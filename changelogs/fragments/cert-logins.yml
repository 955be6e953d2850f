# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - node - clients can log in with TLS certificates (``auth/cert``, ``holdfast login -method=cert``) at a listener that
    has ``tls_cert_logins`` and ``tls_client_ca_file``. The upgrade must be finished first.
breaking_changes:
  - migrate, node - a certificate auth method now moves to and from holdfast, with its roles, CRLs and tokens. Accept
    ``cert-listener`` for it. Its path in ``holdfast_leave_behind`` still counts as consent, but no longer keeps it
    behind.
bugfixes:
  - config_export - the CRL of a certificate auth method is exported with its URL, or else listed as left out. It used
    to become an entry without fields, which no server accepts.
