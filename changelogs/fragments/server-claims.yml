---
breaking_changes:
  - >-
    node - a login is refused if one of its groups differs only in case from an alias, because it would lack that
    group's denials. Before the upgrade, spell each group's alias as its provider does, or tune the mount to
    ``case_sensitive_alias=false``.
  - node - a rule whose template has an empty value keeps its denials, and hides wider rules.
  - node - a ``DELETE`` with a final slash is refused outside ``sys/`` and ``auth/``. Leave the slash out.
  - node - for a path with a final slash, ``sys/capabilities`` names no capability that its request would be denied.
bugfixes:
  - node - a sealed server or a non-voter stops reporting a leader that has gone silent.
  - node - a policy with a very long template does not stall the leader.
  - >-
    node - after a conflict, the web UI's editor shows the merged secret. It notices a rollback of an unconfirmed save
    and, in KV version 1, a save that was overwritten at once.
  - node - "What may I do?" in the web UI names only capabilities with which a request succeeds.
  - node - the web UI's cluster page repeats no refused request, and does not call a stopped server sealed.
