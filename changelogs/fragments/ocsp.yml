---
breaking_changes:
  - >-
    node - a ``max_path_length`` that is empty or ``null`` gives a new CA the path length 0 with a warning, as in
    OpenBao. It used to set no limit. For that, leave the field out or send ``-1``. Existing CAs do not change.
minor_changes:
  - >-
    node - PKI mounts have an OCSP responder that needs no token. ``ocsp_disable`` in ``config/crl`` switches it off.
  - >-
    node - PKI mounts have ``sign-self-issued`` and ``certs/detailed``, and ``pki health-check`` works.
  - >-
    node - once the upgrade is finished, PKI mounts accept ``ocsp_servers``, and ``generate_lease`` with a warning
    that no lease is made. Mounts with these settings now move. ``generate_lease`` needs the consent
    ``certificate-leases``.
bugfixes:
  - >-
    config_export - an ``ocsp_expiry`` of one hour is exported from OpenBao and Vault. It was taken for the default.
  - >-
    node - ``revoke`` and ``revoke-with-key`` accept a large ``pem_bundle`` that the mount has issued.
security_fixes:
  - >-
    node - slow clients without a token could use up the memory, because each held a copy of a CRL in PEM or JSON.
    Large responses to such clients now share their memory, and have a limit together.
