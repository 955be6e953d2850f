# SPDX-License-Identifier: GPL-3.0-or-later
---
minor_changes:
  - export_config playbook - writes a running cluster's mounts, policies, roles and groups as ``holdfast_config``, without secrets.
  - >-
    api_objects - an entry settles although the server renames, completes, masks or normalises a value. Such values are noted in the secret
    ``holdfast-config/record``.
  - >-
    api_objects - entries can declare secrets in mounts with ``cas_required``, audited headers, settings that cannot be read, and objects in
    namespaces. A policy can name an auth method by its path.
  - api_objects - ``resend`` (``holdfast_config_resend_only``) sends named entries again.
  - api_objects - a 403 names the path and the capability, and the server's warnings are shown for mounts and identities too.
breaking_changes:
  - >-
    api_objects - ``resend_write_only`` (``holdfast_config_resend``) skips an entry that would replace a generated key, and a change of such an
    entry's ``data`` is refused. To replace the key, name the entry in ``resend``.
  - >-
    api_objects - a limit that the server would store or ignore without enforcing it is refused, such as ``max_lease_ttl`` among a mount's
    ``options``. Move it to the place that the error names.
security_fixes:
  - api_objects - stars in a path or a diff no longer show that a password equals a name.
