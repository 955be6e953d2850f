---
breaking_changes:
  - playbooks - a variable that does not work in the ``vars`` of an import, such as ``holdfast_node_non_voter``, stops
    all playbooks but ``status``, ``seal``, ``unseal`` and ``snapshot``. Move it to the inventory.
  - playbooks - they do not begin an upgrade from OpenBao 2.5 to 2.6 while ``cleanup_dead_servers`` would remove
    servers. Turn it off until the upgrade is finished.
  - playbooks - OpenBao gets a new audit device only if the token may read ``sys/audit``, because a conflict prevents
    elections. Run ``policies`` to update ``holdfast-members``.
  - playbooks, holdfast_node - an installed release whose checksum is not ``holdfast_release_checksum`` fails the run.
    Correct the checksum, or install the other build under a new version such as ``2.6.2+2``.
  - migrate - it refuses to lock out clients that need TLS 1.2. Set ``holdfast_node_tls_min_version`` for the new
    cluster, to ``tls12`` if you have such clients and to ``tls13`` if not.
  - policies - it refuses to give access to a secret of your own at ``holdfast/snapshot``. Move that secret.
  - configure, build, api_objects - a CA that differs from its entry fails the run. Declare the values that the error
    names, or make a new CA with ``holdfast_config_resend_only``.
  - configure, build, api_objects - an absent entry whose mount neither exists nor has an entry fails the run. Correct
    its spelling, or remove it.
  - configure, build, api_objects - a policy is refused if a rule that denies has a template with an unknown accessor.
    Name the auth method by its path.
  - configure, build, api_objects - policies are pruned only if the token may read ``auth/token/lookup-self``, so that
    its own are spared. Give it the policy ``default``.
