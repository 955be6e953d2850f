---
breaking_changes:
  - >-
    export_config, configure - the export and pruning fail if a policy of the token may have shortened a list, with
    ``pagination_limit`` or ``list_scan_response_keys_filter_path``. ``status`` and the checks before an upgrade
    report that as a failure too. Use a token without that limit on those paths.
  - >-
    configure, export_config - on holdfast and OpenBao, pruning and the export need
    to read the token's own policies. Give a narrow token
    ``read`` on ``auth/token/lookup-self``, and on ``sys/policies/acl/NAME`` for each of its policies, including
    ``default``.
  - >-
    cluster inventory - a member whose node ID, address or version looks like a template is refused, because
    ansible-core before 2.19 would evaluate it. Give that server another node ID.
security_fixes:
  - >-
    export_config - no text of the server is evaluated when an export is applied, and every string comes back
    unchanged. Export again, or search earlier exports for ``#jinja2:`` and the characters U+0085, U+2028 and U+2029
    before you apply them.
  - >-
    modules, node - a response that is cut off or garbled is called incomplete, and no error quotes it. Replace any
    secret that follows ``closed the connection unexpectedly`` in the log of a job.
bugfixes:
  - >-
    adopt - every string comes back unchanged from the inventory and its file of secrets.
