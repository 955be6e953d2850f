---
breaking_changes:
  - >-
    node - since 0.4.0, hvac's ``create_or_update_group`` and ``update_group`` empty a group unless you pass its
    members, as with OpenBao, because they send ``null`` for them. Pass both ``member_entity_ids`` and
    ``member_group_ids``, or use ``create_or_update_group_by_name``, which keeps the members.
  - >-
    node - a login, token, secret ID, KV write or mount with an unknown limit, such as ``max_ttl``, succeeds again as in
    0.3.0 and OpenBao, where 0.4.0 responded with 400. The limit has no effect, and a warning names the field that
    works. Roles, users, groups and policies still refuse a restriction that they would ignore.
  - >-
    node - writing back a policy, entity, group, alias, mount or KV metadata as it was read gets 204 again, where 0.4.0
    responded with 200 and a warning.
bugfixes:
  - node - an unknown field with the value ``"0"``, ``"0s"`` or ``"false"``, as the command line sends it, counts as
    empty.
  - >-
    api_objects, build, configure - a limit without effect that the cluster has already, such as ``max_versions`` in a
    mount's ``options``, gets a warning instead of stopping the run. A new one is still refused.
  - upgrade - ``holdfast_config`` is no longer validated, because this playbook does not apply it.
