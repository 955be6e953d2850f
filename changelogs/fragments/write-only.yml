---
breaking_changes:
  - configure, api_objects - an existing object whose ``write_only`` value has no hash is refused. Name it once in
    ``holdfast_config_resend_only``, or move the value to ``create_only``. ``rebuild`` only warns.
  - configure, api_objects - ``write_only`` is refused in a KV secret, and in an entry that generates a key. Use
    ``create_only``, or ``data`` for a KV secret that follows the inventory.
  - configure, api_objects - the hashes of secrets move to ``holdfast-config/secret-hashes``. Give the writing token
    ``create``, ``read`` and ``update`` there. A dry run without ``read`` names what it has not compared.
  - configure, api_objects - a run fails if another one has sent the same ``write_only`` values meanwhile, and the next
    run sends them again.
minor_changes:
  - configure, api_objects - the report names the entries whose secrets were sent.
security_fixes:
  - api_objects, holdfast_node - a nested list is refused without showing its secrets.
