---
breaking_changes:
  - configure, build, api_objects - a changed ``write_only`` value is sent, and an unchanged one is not, unless its path
    would lose it. The first run sends nothing, so name each entry whose value you changed earlier in
    ``holdfast_config_resend_only`` once. Move initial passwords and generated values, such as the ``role_id`` of the
    manual's first cluster, to ``create_only``.
  - configure, build, api_objects - ``write_only`` values outside KV secrets need ``create``, ``read`` and ``update`` on
    ``holdfast-config/record``, and once ``update`` on ``sys/mounts/holdfast-config``. Add those to a restricted token's
    policy, or use ``create_only``.
  - configure, build, api_objects - a change to the ``data`` of a KV secret keeps the stored values of its
    ``write_only`` keys. To replace them, name the secret in ``holdfast_config_resend_only``.
  - configure, build, api_objects - PKI and SSH roles keep the fields that their entries do not declare. To reset one,
    declare its default. A token whose policy limits the parameters must be allowed to send the stored fields.
  - configure, build, api_objects - a run fails instead of warning if a write would erase an undeclared
    ``oidc_client_secret`` or ``token_reviewer_jwt``, or resets another undeclared field. Declare that field, with an
    empty value if you want it gone.
security_fixes:
  - configure, build, api_objects - diffs and messages hide the secrets in ``data``, such as role IDs, AppRole aliases,
    private keys and TOTP URLs. Replace such credentials if the logs of earlier runs with ``--diff`` have them.
minor_changes:
  - configure, build, api_objects - an entry's ``create_only`` has values that are sent only to create its object.
