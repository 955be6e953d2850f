# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - status - the warning ``login_crl_outdated`` names a CRL for certificate logins that is past its next update. Run
    ``policies``, so that ``holdfast-status`` may read these CRLs on OpenBao and Vault.
  - server - the metric ``holdfast_login_crl_next_update_timestamp_seconds`` and the alert ``HoldfastLoginCrlOutdated``
    report such a CRL too. Write a CRL without a URL again, so that the server stores that time.
  - server - ``auth/cert/crls`` accepts DER in base64, and downloads a CRL shortly before its next update. The errors
    for DER and PKCS 7 name the command that converts the file.
  - server - as in OpenBao, transit's ``sign`` and ``verify`` take a missing ``input`` as an empty message, and a null
    ``input`` or single ``plaintext`` counts as empty.
security_fixes:
  - server - the download of a CRL for certificate logins follows redirects, except from HTTPS to HTTP. After a move
    from OpenBao or Vault, a CRL behind a redirect was never updated, so revoked certificates could log in.
  - server - ``auth/cert/crls`` refuses a text in which one of several CRLs is damaged. That CRL was skipped, so write
    such texts again.
breaking_changes:
  - migrate - a move to holdfast asks for ``crl-download`` or ``crl-url`` if a CRL for certificate logins has a URL,
    because a download that needs a proxy, for example, stops working.
bugfixes:
  - server - a client certificate with a common name such as ``user.name`` can log in below a CA with name constraints.
  - modules - whitespace around a single value, such as the line break that YAML's ``>`` leaves, is ignored. Secrets,
    commands, policies, the contents of files, the names of certificates, clusters, instances and tables, and the
    spaces in a ``node_id`` stay as they are.
  - An encrypted key file with a byte order mark, or from ``ansible-vault encrypt_string``, is decrypted. One with
    conflict markers gets an error that says so. They were read as plain keys.
