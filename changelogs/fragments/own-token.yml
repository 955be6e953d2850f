---
breaking_changes:
  - playbooks, modules - a run renews any renewable token, such as a login's, within that token's limits. To keep a
    token from being extended, create it with ``renewable=false``, or set its maximum TTL.
  - restore, raft_snapshot - a token that would have expired in the snapshot is refused also if its period comes from a
    token role. Use an older token, or ``holdfast_override=newer_token``.
bugfixes:
  - status - ``token_expiring`` is given only in the last quarter of a token's lifetime, so a new login gets no warning.
  - playbooks, modules - a token that has expired or is used up is reported as such, and not as lacking a policy.
  - grow - a batch token, or one with limited uses, is found to be unable to create a snapshot job's token beforehand.
